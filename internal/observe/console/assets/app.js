import {clock, el, patch, text} from './format.js';
import {currentRoute, get} from './table.js';
import {views} from './views.js';

const refreshMs = 2000, hiddenRefreshMs = 20e3, staleMs = 10e3;
const $ = selector => document.querySelector(selector);
let parts = [], summary, failure, paused = false, timer, latest = 0;

function showStatus() {
  const problems = [...summary?.problems ?? []];
  const stale = failure ?? (summary?.ageMs > staleMs ? 'the node is slow to collect data' : null);
  let status = problems.some(p => p.severity === 'critical') ? ['critical', 'Outage']
    : problems.length ? ['warning', 'Degraded'] : ['good', 'Healthy'];
  if (stale) {
    status = ['critical', 'Not live'];
    const shown = summary ? ` The data below is from ${clock(summary.time)}.` : '';
    problems.unshift({severity: 'critical', text: `Cannot refresh: ${stale}.${shown} Retrying.`});
  } else if (paused) status = ['', `Paused at ${clock(summary?.time)}`];
  document.body.classList.toggle('stale', Boolean(stale));
  $('#status').className = `badge ${status[0]}`;
  patch($('#status'), [new Text(status[1])]);
  patch($('#problems'), problems.map(p => el('p', {class: `problem ${p.severity}`}, el('strong', {}, p.severity), p.text)));
  if (summary) {
    $('footer').textContent = `Cluster ${summary.cluster} · seen from node ${summary.node} · updated ${clock(summary.time)}`;
  }
}

async function refresh() {
  const request = ++latest;
  clearTimeout(timer);
  try {
    const [fresh] = await Promise.all([get('summary'), ...parts.map(part => part.load?.())]);
    if (request !== latest) return;
    [summary, failure] = [fresh, null];
    parts.forEach(part => part.show?.(summary));
  } catch (error) {
    if (request !== latest) return;
    failure = error.name === 'Error' ? error.message : 'this node does not respond';
  }
  showStatus();
  if (!paused) timer = setTimeout(refresh, document.hidden ? hiddenRefreshMs : refreshMs);
}

function navigate() {
  const route = currentRoute(), name = route.params.get('name') ?? '';
  const view = Object.hasOwn(views, route.view) ? views[route.view] : {title: 'Page not found', parts: () => []};
  const section = `#/${view.parent ?? route.view}`;
  const heading = view.parent ? [el('a', {href: section}, views[view.parent].title), ' / ', text(name)] : [view.title];
  document.title = `${view.title ?? name} · weir`;
  for (const a of document.querySelectorAll('nav a')) a.ariaCurrent = a.hash === section ? 'page' : null;
  parts = view.parts(name);
  $('main').replaceChildren(el('h1', {}, ...heading), ...parts.map(part => part.node));
  if (summary) parts.forEach(part => part.show?.(summary));
  refresh();
}

function setTheme(theme) {
  document.documentElement.dataset.theme = theme;
  $('#theme').textContent = theme === 'dark' ? 'Light' : 'Dark';
  $('#theme').ariaLabel = `${$('#theme').textContent} theme`;
}

// A browser may deny storage; the theme then lasts until the next reload.
function storage() {
  try { return localStorage; } catch { return {}; }
}

setTheme(storage().theme ?? (matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light'));
$('#theme').onclick = () => setTheme(storage().theme = document.documentElement.dataset.theme === 'dark' ? 'light' : 'dark');
$('#skip').onclick = () => $('main').focus();
$('#pause').onclick = () => {
  paused = !paused;
  $('#pause').textContent = paused ? 'Resume' : 'Pause';
  refresh();
};
addEventListener('hashchange', () => {
  navigate();
  scrollTo(0, 0);
  $('main').focus({preventScroll: true});
});
addEventListener('keydown', event => {
  if (event.key !== '/' || event.target.matches('input') || !$('input')) return;
  event.preventDefault();
  $('input').focus();
});
document.addEventListener('visibilitychange', () => document.hidden || paused || refresh());
navigate();
