import {count, el, patch, queryString, sentence} from './format.js';
import {problem, select} from './forms.js';

// A route that begins with "user/" acts as the user who is logged in. The others are the operator's.
/** @param {string} route */
const ofUser = route => route.startsWith('user/');

// address is absolute because fetch refuses a base URL that holds a password.
/** @type {(route: string, query: Query) => URL} */
const address = (route, query) =>
  new URL(`console/${ofUser(route) ? '' : 'api/'}${route}?${queryString(query)}`, location.origin + location.pathname);

// A session has two halves: a cookie, and a secret that only this origin can read. A browser may deny storage.
let secret = '';
/** @param {string} value */
export function keepSecret(value) {
  secret = value;
  try { localStorage.secret = value; } catch { /* it lasts until the next reload */ }
}
/** @returns {string} */
function currentSecret() {
  try { return localStorage.secret ?? secret; } catch { return secret; }
}

// The referrer tells the node whether a proxy stands in front of it.
/**
 * @param {string} route
 * @param {Query} query
 * @param {string} [body]
 */
async function request(route, query, body, timeoutMs = ofUser(route) ? 35e3 : 8000) {
  let response;
  try {
    response = await fetch(address(route, query), {
      signal: AbortSignal.timeout(timeoutMs), referrerPolicy: 'same-origin', method: body ? 'POST' : 'GET', body,
      headers: {'X-Weir-Session': currentSecret(), ...body && {'Content-Type': 'application/json'}},
    });
  } catch {
    throw new Error('this node does not respond');
  }
  if (response.ok) return response;
  const error = new Error((await response.text()).trim().slice(0, 600) || `HTTP status ${response.status}`);
  throw Object.assign(error, {status: response.status});
}

/** @type {<Route extends keyof Reads>(route: Route, query?: Query) => Promise<Reads[Route]>} */
export const get = async (route, query = {}) => (await request(route, query)).json();
/** @type {<Route extends keyof Writes>(route: Route, query: Query, body: object) => Promise<Writes[Route]>} */
export const post = async (route, query, body) => (await request(route, query, JSON.stringify(body))).json();

// alter is post for a request that has an effect. If its response is lost, or a gateway gives up on it, the error says
// that the outcome is unknown, because a second attempt may repeat the effect.
/**
 * @template {keyof Writes} Route
 * @param {Route} route
 * @param {Query} query
 * @param {object} body
 */
export async function alter(route, query, body, doubt = 'the change may or may not have been made; check before you try again') {
  try {
    return await post(route, query, body);
  } catch (thrown) {
    const error = /** @type {Failure} */ (thrown);
    if (error.status && error.status !== 502 && error.status !== 504) throw error;
    const message = error.message.includes(doubt) ? error.message : `no response has arrived, so ${doubt}`;
    throw Object.assign(new Error(message), {unknownOutcome: true});
  }
}

/**
 * @param {string} route
 * @param {Query} query
 * @param {string} name
 */
export async function save(route, query, name) {
  const href = URL.createObjectURL(await (await request(route, query, undefined, 150e3)).blob());
  el('a', {href, download: name}).click();
  setTimeout(() => URL.revokeObjectURL(href), 60e3);
}

// paced makes the loader of a user's data, whose requests count towards quotas and bills. It loads every 10 s unless it
// is forced, and not again after a denial, which the broker would log each time. It hands errors to fail.
/**
 * @param {() => Promise<void>} load
 * @param {(error: Failure) => void} fail
 * @returns {(force?: boolean) => Promise<void>}
 */
export function paced(load, fail) {
  let due = 0;
  return async force => {
    if (!force && Date.now() < due) return;
    due = Infinity;
    try {
      await load();
    } catch (thrown) {
      const error = /** @type {Failure} */ (thrown);
      fail(error);
      if (error.status === 403) return;
    }
    due = Date.now() + 10e3;
  };
}

// The Pause button stops everything that changes the page by itself.
export const refreshing = {paused: false};

export function currentRoute() {
  const [, view = '', query] = location.hash.match(/^#?\/?([^?]*)\??(.*)$/s) ?? [];
  return {view, params: new URLSearchParams(query)};
}

// replace is patch for rows with buttons, whose handlers must not outlive their data.
/**
 * @param {Element} body
 * @param {Element[]} rows
 */
function replace(body, rows) {
  rows.forEach((row, i) => {
    const old = body.children[i];
    if (!old) body.append(row);
    else if (!old.isEqualNode(row)) old.replaceWith(row);
  });
  while (body.children.length > rows.length) body.lastChild?.remove();
}

// table shows one page of a JSON route; the server searches, sorts and pages. The state is kept in the URL.
/**
 * @template {keyof Rows} Route
 * @param {Route} route
 * @param {string} title
 * @param {Column<Rows[NoInfer<Route>]>[]} columns
 * @param {TableOptions<Rows[NoInfer<Route>]>} options
 * @returns {Part}
 */
export function table(route, title, columns, {
  id = route.replace('user/', ''), sort, filter = {}, empty = '', absent, denied, choice, whole, size = 50, actions = [],
}) {
  /** @param {string} key */
  const state = key => currentRoute().params.get(`${id}.${key}`);
  const order = () => columns.some(([field]) => field === state('sort')?.replace(/^-/, '')) ? state('sort') : sort;
  const search = el('input', {type: 'search', placeholder: 'Search', 'aria-label': `Search ${title}`, maxlength: 200});
  const total = el('small'), body = el('tbody'), message = el('p', {class: 'empty'}, 'Loading…');
  const range = el('span', {class: 'muted'}), previous = el('button', {}, 'Previous'), next = el('button', {}, 'Next');
  const pager = el('div', {class: 'pager', hidden: ''}, range, previous, next);
  const heads = columns.map(([field, heading, , style = '']) => {
    if (!sort || style.includes('fixed')) return el('th', {scope: 'col', class: style}, heading);
    const button = el('button', {}, heading), [first, second] = style === 'number' ? [`-${field}`, field] : [field, `-${field}`];
    button.onclick = () => change({sort: order() === first ? second : first, page: ''});
    return el('th', {scope: 'col', class: style}, button);
  });
  const grid = el('div', {class: 'scroll', hidden: ''},
    el('table', {class: 'rows', 'aria-label': title}, el('thead', {}, el('tr', {}, ...heads)), body));
  const warnings = el('div'), [chosen = '', ...choices] = choice ?? [];
  const cursors = ['']; // of the pages so far
  let latest = 0, shown = {page: 1, pages: 1};

  /** @param {Record<string, string | number>} values */
  function change(values) {
    const {view, params} = currentRoute();
    for (const [key, value] of Object.entries(values)) {
      if (value) params.set(`${id}.${key}`, String(value));
      else params.delete(`${id}.${key}`);
    }
    history.replaceState(null, '', `#/${view}?${params}`);
    load().catch(fail);
  }

  /** @param {Failure} error */
  function fail(error) {
    message.textContent = error.status === 404 && absent || sentence(error.message);
    message.hidden = false;
    grid.hidden = pager.hidden = true;
    total.textContent = '';
    if (error.status === 403) denied?.();
  }

  async function load() {
    const turn = ++latest, by = order(), q = state('q') ?? '';
    const wanted = Math.min(1e6, Math.max(1, parseInt(state('page') ?? '', 10) || 1));
    const at = Math.min(wanted, cursors.length), selected = state(chosen);
    /** @type {Query} */
    const place = by ? {sort: by, page: wanted} : {after: cursors[at - 1]};
    const query = {...filter, ...selected && {[chosen]: selected}, q, ...place, size};
    const response = /** @type {TablePage<Rows[Route]>} */ (await get(route, query));
    if (turn !== latest) return;
    if (!sort) {
      if (at > 1 && !response.rows.length) return change({page: at - 1});
      cursors.splice(at, Infinity, ...response.next ? [response.next] : []);
    }
    // Only a route that sorts numbers its pages.
    const page = {page: at, pages: cursors.length, total: response.rows.length, ...response};
    patch(warnings, (page.warnings ?? []).map(warning => problem('warning', `this table is incomplete: ${warning}`)));
    shown = page;
    columns.forEach(([field, , , style], i) => {
      if (style?.includes('fixed')) return; // it may have the field of a column that sorts
      heads[i].ariaSort = by === field ? 'ascending' : by === `-${field}` ? 'descending' : null;
    });
    (ofUser(route) ? replace : patch)(body, page.rows.map(row => el('tr', {}, ...columns.map(([field, heading, format, style = '']) =>
      el('td', {class: style, 'data-label': heading}, format(row[field], row))))));
    const first = (page.page - 1) * size;
    total.textContent = whole ? '' : count(page.total);
    range.textContent = `${count(first + 1)}–${count(first + page.rows.length)} of ${count(page.total)}`;
    message.textContent = q || selected ? 'Nothing matches this search.' : empty;
    grid.hidden = !page.total;
    message.hidden = page.total > 0;
    pager.hidden = page.pages < 2;
    previous.ariaDisabled = String(page.page === 1);
    next.ariaDisabled = String(page.page === page.pages);
  }

  search.value = state('q') ?? '';
  search.oninput = () => change({q: search.value, page: ''});
  previous.onclick = () => change({page: Math.max(1, shown.page - 1)});
  next.onclick = () => change({page: Math.min(shown.pages, shown.page + 1)});
  const bar = el('div', {class: 'bar'}, el('h2', {}, title, ' ', total), ...whole ? [] : [search], ...actions);
  if (choice) {
    const options = {'': `Any ${chosen}`, ...Object.fromEntries(choices.map(value => [value, value]))};
    const menu = bar.appendChild(select(chosen, options, state(chosen), {'aria-label': `Filter by ${chosen}`}));
    menu.oninput = () => change({[chosen]: menu.value, page: ''});
  }
  if (!sort && state('page')) queueMicrotask(() => change({page: ''})); // its cursor is gone
  return {node: el('section', {class: 'card'}, bar, warnings, grid, message, pager), ...ofUser(route) ? {poll: paced(load, fail)} : {load}};
}
