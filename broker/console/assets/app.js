import {clock, el, find, href, patch, text} from './format.js';
import {accountControls, canAct, loadSession, loginPart, seesCluster, session} from './session.js';
import {currentRoute, get, refreshing} from './table.js';
import {userViews} from './user_views.js';
import {views} from './views.js';

const sections = ['', 'nodes', 'topics', 'groups', 'queues', 'clients', 'transactions', 'access', 'moves', 'tenants', 'usage', 'cost'];
const topicTabs = {topic: 'Overview', records: 'Records', settings: 'Settings'};
const refreshMs = 2000, hiddenRefreshMs = 20e3, staleMs = 10e3;
/** @param {string} selector */
const $ = selector => find(document, selector);
/** @type {Part[]} */
let parts = [];
/** @type {Summary | null} */
let summary = null;
/** @type {string | undefined} */
let failure;
let timer = 0, latest = 0, started = false;

function showSummary() {
  for (const part of parts) {
    if (summary) part.show?.(summary);
  }
}

function showStatus() {
  const problems = [...summary?.problems ?? []];
  const stale = failure ?? (summary && summary.ageMs > staleMs ? 'the node is slow to collect data' : null);
  let status = problems.some(p => p.severity === 'critical') ? ['critical', 'Outage']
    : problems.length ? ['warning', 'Degraded'] : ['good', 'Healthy'];
  if (stale) {
    status = ['critical', 'Not live'];
    const shown = summary ? ` The data below is from ${clock(summary.time)}.` : '';
    problems.unshift({severity: 'critical', text: `Cannot refresh: ${stale}.${shown} Retrying.`});
  } else if (refreshing.paused) status = ['', summary ? `Paused at ${clock(summary.time)}` : 'Paused'];
  $('#status').hidden = !summary && !stale && !refreshing.paused;
  document.body.classList.toggle('stale', Boolean(stale));
  $('#status').className = `badge ${status[0]}`;
  patch($('#status'), [new Text(status[1])]);
  patch($('#problems'), problems.map(p => el('p', {class: `problem ${p.severity}`}, el('strong', {}, p.severity), p.text)));
  $('footer span').textContent =
    summary ? `Cluster ${summary.cluster} · seen from node ${summary.node} · updated ${clock(summary.time)}` : '';
}

// With force, the parts that show a user's data load although they are not due.
/** @param {boolean} [force] */
async function refresh(force) {
  const request = ++latest;
  clearTimeout(timer);
  const checked = loadSession(); // the operator's views must not wait for a broker
  try {
    parts.forEach(part => part.poll?.(force));
    const [fresh] = await Promise.all([seesCluster() ? get('summary') : null, ...parts.map(part => part.load?.())]);
    const error = seesCluster() ? null : await checked;
    if (request !== latest) return;
    [summary, failure] = [fresh, error?.message];
    showSummary();
  } catch (thrown) {
    const error = /** @type {Failure} */ (thrown);
    if (request !== latest) return;
    failure = error.name === 'Error' ? error.message : 'this node does not respond';
  }
  showStatus();
  if (!refreshing.paused) timer = setTimeout(refresh, document.hidden ? hiddenRefreshMs : refreshMs);
}

// findView prefers the operator's view of a name to the user's.
/**
 * @param {string} name
 * @returns {View | undefined}
 */
function findView(name) {
  if (seesCluster() && Object.hasOwn(views, name)) return views[name];
  if (!Object.hasOwn(userViews, name)) return undefined;
  return canAct() ? userViews[name] : {...userViews[name], parts: () => [loginPart()]};
}

/** @type {(label: string, target: string, current: boolean) => Element} */
const navLink = (label, target, current) => el('a', {href: target, ...current && {'aria-current': 'page'}}, label);

/** @param {string} section */
const titleOf = section => findView(section)?.title ?? '';

function navigate() {
  const route = currentRoute(), name = route.params.get('name') ?? '';
  if (!seesCluster() && !findView(route.view)) route.view = 'topics';
  const view = findView(route.view) ?? {title: 'Page not found', parts: () => []};
  const section = view.parent ?? route.view, locked = !seesCluster() && !canAct();
  const heading = view.parent ? [el('a', {href: `#/${section}`}, titleOf(section)), ' / ', text(name)] : [view.title ?? ''];
  /** @type {Record<string, boolean>} */
  const hidden = {access: !seesCluster() && !session.operator, usage: !session.tenant};
  const shown = sections.filter(s => !locked && findView(s) && !hidden[s]);
  const tabs = Object.entries(topicTabs).map(([tab, label]) => navLink(label, href(tab, {name}), tab === (view.tab ?? route.view)));
  document.title = `${locked ? 'Log in' : view.title ?? name} · weir`;
  document.querySelector('dialog')?.close();
  $('header nav').replaceChildren(...shown.map(s => navLink(titleOf(s), `#/${s}`, s === section)));
  $('#account').replaceChildren(...accountControls());
  $('#pause').hidden = locked;
  parts = view.parts(name);
  $('main').replaceChildren(...locked ? [] : [el('h1', {}, ...heading)],
    ...view.tabs && !locked ? [el('nav', {class: 'tabs', 'aria-label': 'Topic'}, ...tabs)] : [], ...parts.map(part => part.node));
  showSummary();
  refresh();
}

/** @param {string} theme */
function setTheme(theme) {
  document.documentElement.dataset.theme = theme;
  $('#theme').textContent = theme === 'dark' ? 'Light' : 'Dark';
  $('#theme').ariaLabel = `${$('#theme').textContent} theme`;
}

// A browser may deny storage; the theme then lasts until the next reload.
/** @returns {Storage | {theme?: string}} */
function storage() {
  try { return localStorage; } catch { return {}; }
}

setTheme(storage().theme ?? (matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light'));
$('#theme').onclick = () => {
  const theme = document.documentElement.dataset.theme === 'dark' ? 'light' : 'dark';
  storage().theme = theme;
  setTheme(theme);
};
$('#skip').onclick = () => $('main').focus();
$('#pause').onclick = () => {
  refreshing.paused = !refreshing.paused;
  $('#pause').textContent = refreshing.paused ? 'Resume' : 'Pause';
  refresh();
};
addEventListener('hashchange', () => {
  navigate();
  scrollTo(0, 0);
  $('main').focus({preventScroll: true});
});
addEventListener('keydown', event => {
  const focused = /** @type {Element} */ (event.target), search = document.querySelector('input');
  if (event.key !== '/' || focused.closest('input, dialog') || !search) return;
  event.preventDefault();
  search.focus();
});
document.addEventListener('visibilitychange', () => document.hidden || refreshing.paused || refresh());
addEventListener('changed', () => refresh(true));
addEventListener('session', () => started && navigate());
await Promise.race([loadSession(), new Promise(resolve => setTimeout(resolve, 400))]);
started = true;
navigate();
