import {count, el, patch} from './format.js';

// get fetches one JSON route. The URL is absolute because fetch refuses a base URL that holds a password.
export async function get(route, query = {}) {
  const url = new URL(`console/api/${route}?${new URLSearchParams(query)}`, location.origin + location.pathname);
  const response = await fetch(url, {signal: AbortSignal.timeout(8000)});
  if (!response.ok) throw new Error((await response.text()).trim().slice(0, 200) || `HTTP status ${response.status}`);
  return response.json();
}

export function currentRoute() {
  const [, view, query] = location.hash.match(/^#?\/?([^?]*)\??(.*)$/s);
  return {view, params: new URLSearchParams(query)};
}

// table shows one page of a JSON route; the server searches, sorts and pages. The state is kept in the URL.
// A column is [field, heading, formatter, CSS class]. A sort key that starts with "-" is descending.
export function table(route, title, columns, {sort, filter = {}, empty, size = 50}) {
  const state = key => currentRoute().params.get(`${route}.${key}`);
  const order = () => columns.some(([field]) => field === state('sort')?.replace(/^-/, '')) ? state('sort') : sort;
  const search = el('input', {type: 'search', placeholder: 'Search', 'aria-label': `Search ${title}`, maxlength: 200});
  const total = el('small'), body = el('tbody'), message = el('p', {class: 'empty'}, 'Loading…');
  const range = el('span', {class: 'muted'}), previous = el('button', {}, 'Previous'), next = el('button', {}, 'Next');
  const pager = el('div', {class: 'pager', hidden: ''}, range, previous, next);
  const heads = columns.map(([field, heading, , style = '']) => {
    const button = el('button', {}, heading), [first, second] = style === 'number' ? [`-${field}`, field] : [field, `-${field}`];
    button.onclick = () => change({sort: order() === first ? second : first, page: ''});
    return el('th', {scope: 'col', class: style}, button);
  });
  const grid = el('div', {class: 'scroll', hidden: ''},
    el('table', {'aria-label': title}, el('thead', {}, el('tr', {}, ...heads)), body));
  let latest = 0, shown;

  function change(values) {
    const {view, params} = currentRoute();
    for (const [key, value] of Object.entries(values)) {
      if (value) params.set(`${route}.${key}`, value);
      else params.delete(`${route}.${key}`);
    }
    history.replaceState(null, '', `#/${view}?${params}`);
    load().catch(error => { message.textContent = `Cannot load: ${error.message}`; message.hidden = false; });
  }

  async function load() {
    const request = ++latest, by = order(), q = state('q') ?? '';
    const wanted = Math.min(1e6, Math.max(1, parseInt(state('page')) || 1));
    const page = await get(route, {...filter, q, sort: by, page: wanted, size});
    if (request !== latest) return;
    shown = page;
    columns.forEach(([field], i) => {
      heads[i].ariaSort = by === field ? 'ascending' : by === `-${field}` ? 'descending' : null;
    });
    patch(body, page.rows.map(row => el('tr', {}, ...columns.map(([field, , format, style = '']) =>
      el('td', {class: style}, format(row[field], row))))));
    const first = (page.page - 1) * size;
    total.textContent = count(page.total);
    range.textContent = `${count(first + 1)}–${count(first + page.rows.length)} of ${count(page.total)}`;
    message.textContent = q ? 'Nothing matches this search.' : empty;
    grid.hidden = !page.total;
    message.hidden = page.total > 0;
    pager.hidden = page.pages < 2;
    previous.ariaDisabled = page.page === 1;
    next.ariaDisabled = page.page === page.pages;
  }

  search.value = state('q') ?? '';
  search.oninput = () => change({q: search.value, page: ''});
  previous.onclick = () => change({page: Math.max(1, shown.page - 1)});
  next.onclick = () => change({page: Math.min(shown.pages, shown.page + 1)});
  const bar = el('div', {class: 'bar'}, el('h2', {}, title, ' ', total), search);
  return {node: el('section', {class: 'card'}, bar, grid, message, pager), load};
}
