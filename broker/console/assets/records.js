// Browsing, tailing and producing records.
import {badge, count, dateTime, el, href, plural, sentence} from './format.js';
import {button, field, input, position, positionHint, problem, select, valuesOf} from './forms.js';
import {brief, payload} from './payload.js';
import {produce} from './produce.js';
import {currentRoute, get, post, refreshing, save} from './table.js';

const tailMs = 1000, tailBackoffMaxMs = 15e3, retryMs = 400, rowsMax = 1000;
// A search goes on by itself for so many pages that find nothing.
const emptyPagesMax = 5;

/** @param {number} ms */
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

/** @param {number} ms */
function timestamp(ms) {
  if (ms < 0) return '–';
  return Number.isNaN(new Date(ms).getTime()) ? `${ms} ms` : `${dateTime(ms)}.${String(ms % 1000).padStart(3, '0')}`;
}

/** @param {TopicRecord} r */
const isMarker = r => r.state.endsWith('marker');

/** @param {TopicRecord} r */
function headers(r) {
  const rows = r.headers.map(h => el('tr', {}, el('td', {}, brief(h.key)), el('td', {}, brief(h.value))));
  return el('section', {class: 'card payload'},
    el('div', {class: 'bar'}, el('h2', {}, 'Headers ', el('small', {}, count(r.headerCount)))),
    el('table', {class: 'mono', 'aria-label': 'Headers'}, el('tbody', {}, ...rows)),
    ...r.headerCount > rows.length ? [el('p', {}, `These are the first ${rows.length}. “weir consume --json” shows all.`)] : []);
}

/**
 * @param {string} topic
 * @param {TopicRecord} r
 */
function describe(topic, r) {
  if (r.state === 'too large') return [problem('warning', 'this batch is too large for the console; read it with “weir consume”')];
  /** @param {'key' | 'value'} part */
  const download = part => () => save('user/download', {topic, partition: r.partition, offset: r.offset, field: part},
    `${topic}-${r.partition}-${r.offset}-${part}.bin`).catch(error => alert(sentence(error.message)));
  const facts = [
    `Partition ${r.partition}`, `offset ${r.offset}`, `${r.appendTime ? 'appended' : 'created'} ${timestamp(r.timestamp)}`,
    ...r.codec === 'none' ? [] : [`compressed with ${r.codec}`], ...r.producerId === '-1' ? [] : [`producer ${r.producerId}`],
  ];
  return [
    el('p', {}, facts.join(' · '), ' ', r.state ? badge(r.state) : ''),
    ...isMarker(r) ? [] : [payload('Key', r.key, download('key')), payload('Value', r.value, download('value'))],
    ...r.headerCount ? [headers(r)] : [],
  ];
}

/**
 * @param {string} topic
 * @param {number | string} partition
 * @param {number | string} offset
 */
function detail(topic, partition, offset) {
  const node = el('div', {class: 'detail stack'}, el('p', {}, 'Loading…'));
  get('user/record', {topic, partition, offset}).then(r => node.replaceChildren(...describe(topic, r)))
    .catch(error => node.replaceChildren(problem('critical', error.message)));
  return node;
}

/**
 * @param {string} topic
 * @returns {Part}
 */
export function recordPage(topic) {
  const {params} = currentRoute(), partition = params.get('partition') ?? '', offset = params.get('offset') ?? '';
  const onward = el('a', {href: href('records', {name: topic, partition, from: offset})}, 'Browse from here');
  return {node: el('section', {class: 'card'}, el('div', {class: 'bar'}, el('h2', {}, 'Record'), onward), detail(topic, partition, offset))};
}

/**
 * @param {string} topic
 * @param {TopicRecord} r
 */
function row(topic, r) {
  const toggle = el('button', {'aria-expanded': false}, timestamp(r.timestamp)), plain = !isMarker(r) && r.state !== 'too large';
  const target = href('record', {name: topic, partition: r.partition, offset: r.offset});
  const node = el('tr', {class: 'record'}, el('td', {}, toggle), el('td', {class: 'number', 'data-label': 'Partition'}, String(r.partition)),
    el('td', {class: 'number', 'data-label': 'Offset'}, el('a', {href: target, title: 'Link to this record'}, String(r.offset))),
    el('td', {class: 'mono', 'data-label': 'Key'}, plain ? brief(r.key) : ''),
    el('td', {class: 'mono', 'data-label': 'Value'}, r.state && r.state !== 'committed' ? badge(r.state) : '',
      plain ? brief(r.value) : ''));
  node.onclick = event => {
    const clicked = /** @type {Element} */ (event.target);
    if (clicked.closest('a') || !clicked.closest('button') && !getSelection()?.isCollapsed) return;
    const open = toggle.ariaExpanded !== 'true';
    toggle.ariaExpanded = String(open);
    if (open) node.after(el('tr', {class: 'opened'}, el('td', {colspan: 5}, detail(topic, r.partition, r.offset))));
    else node.nextSibling?.remove();
  };
  return node;
}

// filterForm keeps its values in the URL.
/**
 * @param {string} topic
 * @param {URLSearchParams} params
 * @param {() => unknown} reload
 */
function filterForm(topic, params, reload) {
  /** @type {(name: string, placeholder: string, more?: Attributes) => Element} */
  const typed = (name, placeholder, more) => input(name, {value: params.get(name) ?? '', placeholder, maxlength: 1000, ...more});
  const node = el('form', {class: 'card filters'},
    field('From', typed('from', 'Newest first', {list: 'positions', title: positionHint})),
    field('Partitions', typed('partition', 'All')),
    field('Key', el('div', {class: 'row'}, typed('key', 'The whole key'),
      select('keyFormat', {'': 'Text', hex: 'Hex'}, params.get('keyFormat'), {'aria-label': 'Format of the key'}))),
    field('Contains (case-sensitive)', typed('contains', 'In key, value or header')),
    field('Transactions', select('uncommitted', {'': 'Committed only', true: 'Aborted and open too'}, params.get('uncommitted'))),
    el('button', {class: 'primary'}, 'Search'),
    el('datalist', {id: 'positions'}, ...Object.entries({
      start: 'the oldest record', 100: 'an offset', '15m': 'an age', [dateTime(Date.now()).slice(0, 16)]: 'a time',
    }).map(([value, label]) => el('option', {value}, label))));
  /** @param {Record<string, string>} changes */
  const target = changes => {
    const values = Object.entries({...valuesOf(node), ...changes}).filter(([, value]) => value);
    return href('records', {name: topic, ...Object.fromEntries(values)});
  };
  /** @param {Record<string, string>} changes */
  const go = changes => {
    const before = location.hash;
    location.hash = target(changes);
    if (location.hash === before) reload();
  };
  node.onsubmit = event => {
    event.preventDefault();
    go({});
  };
  return {node, go};
}

/**
 * @param {string} topic
 * @param {URLSearchParams} params
 * @returns {Record<string, string>}
 */
function queryOf(topic, params) {
  /** @type {Record<string, string>} */
  const query = {topic, [params.get('keyFormat') === 'hex' ? 'keyHex' : 'key']: params.get('key') ?? ''};
  for (const name of ['from', 'partition', 'contains', 'uncommitted']) query[name] = params.get(name) ?? '';
  return {...query, from: position(query.from)};
}

/** @param {RecordPage} page */
const warnings = page => [
  ...page.throttled ? ['your quota for fetching is used up; wait before you go on'] : [],
  ...page.failed ? [`${plural(page.failed, 'partition')} could not be read: ${page.failures.join('; ')}`] : [],
  ...page.unstable ? [`open transactions hold back ${plural(page.unstable, 'offset')}; choose “Aborted and open too” to see them`] : [],
  ...page.undecoded ? [`some records are shown and searched only as bytes, such as those of ${page.undecoded}`] : [],
];

/**
 * @param {string} topic
 * @returns {Part[]}
 */
export function recordList(topic) {
  const {params} = currentRoute(), query = queryOf(topic, params), live = params.has('tail') && !query.from;
  const filtered = Boolean(query.key || query.keyHex || query.contains), filters = filterForm(topic, params, restart);
  const body = el('tbody'), total = el('small'), notes = el('div'), sent = el('div'), status = el('span', {class: 'muted'});
  const message = el('p', {class: 'empty'}), more = button('', () => search.next ? load() : restart()), pager = el('div', {class: 'pager'}, status, more);
  const heads = ['Time', 'Partition', 'Offset', 'Key', 'Value'].map((name, i) =>
    el('th', {scope: 'col', class: i === 1 || i === 2 ? 'number' : ''}, name));
  const grid = el('div', {class: 'scroll'}, el('table', {'aria-label': 'Records'}, el('thead', {}, el('tr', {}, ...heads)), body));
  const tail = button('Tail', toggleTail, {'aria-pressed': live});
  const node = el('section', {class: 'card records'}, el('div', {class: 'bar'},
    el('h2', {}, query.from ? 'Records, oldest first ' : 'Records, newest first ', total), tail,
    button('Produce', () => produce(topic, produced))), sent, notes, grid, message, pager);
  /** @type {Search} */
  let search; // a response to an earlier one is dropped

  function toggleTail() {
    if (tail.ariaPressed === 'true') stopTail();
    else filters.go({from: '', tail: 'on'});
  }

  function stopTail() {
    tail.ariaPressed = 'false'; // the rows stay, to be read
    params.delete('tail');
    history.replaceState(null, '', href('records', params));
    show();
  }

  /** @param {Stored} stored */
  function produced({partition, offset}) {
    const target = el('a', {href: href('record', {name: topic, partition, offset})}, `offset ${offset} of partition ${partition}`);
    sent.replaceChildren(el('p', {class: 'problem good', role: 'status'}, 'The record is stored at ', target, '.'));
    if (tail.ariaPressed !== 'true') restart();
  }

  function emptyText() {
    if (search.busy) return filtered ? 'Searching…' : 'Loading…';
    if (search.next) return 'Nothing found so far.';
    if (tail.ariaPressed === 'true') return 'Waiting for records…';
    if (filtered) return 'No record matches. A search takes your text exactly, with its case and spaces, and a key must be whole.';
    return query.from ? 'There is no record from this position on.' : 'No records yet. Produce one, or tail the topic to wait for them.';
  }

  function show() {
    const rows = body.querySelectorAll('.record').length;
    total.textContent = rows ? count(rows) : '';
    grid.hidden = !rows;
    message.hidden = rows > 0 || Boolean(search.error);
    message.textContent = emptyText();
    notes.replaceChildren(...search.error ? [problem('critical', search.error)] : [], ...search.warnings.map(w => problem('warning', w)));
    status.textContent = [
      refreshing.paused && tail.ariaPressed === 'true' && 'the tail is paused',
      search.error && tail.ariaPressed === 'true' && 'the tail keeps trying',
      filtered && `searched about ${plural(search.scanned, 'record')}`, search.hidAborted && 'aborted records are hidden',
      search.exhausted && 'the read stopped at its limit, so other partitions may have more for this time',
      search.skipped && 'records arrived faster than they can be shown, and some were skipped',
      search.trimmed && `the list keeps ${count(rowsMax)} records`,
    ].flatMap(note => note ? [sentence(note)] : []).join(' ');
    more.textContent = (search.failed || search.error) && !rows ? 'Try again' : filtered ? 'Search further' : query.from ? 'Load newer' : 'Load older';
    more.hidden = !search.next && !(search.error && !rows);
    more.disabled = Boolean(search.busy);
    pager.hidden = more.hidden && !status.textContent;
  }

  // trim drops rows from the end that the latest ones were not added to.
  /** @param {boolean} atStart */
  function trim(atStart) {
    const rows = [...body.querySelectorAll('.record')], excess = rows.length - rowsMax;
    if (excess <= 0) return;
    for (const dropped of atStart ? rows.slice(0, excess) : rows.slice(-excess)) {
      if (dropped.nextElementSibling?.className === 'opened') dropped.nextElementSibling.remove();
      dropped.remove();
    }
    search.trimmed = true;
    if (!atStart) search.next = null;
  }

  // read returns null if the page is of no use.
  /**
   * @param {Search} s
   * @param {Partial<Pick<Search, 'next' | 'newer'>>} cursors
   */
  async function read(s, cursors) {
    try {
      const page = await post('user/records', query, cursors);
      Object.assign(s, {error: null, status: null, warnings: warnings(page), scanned: s.scanned + page.scanned});
      s.hidAborted ||= page.hidAborted;
      return s === search && node.isConnected ? page : null;
    } catch (thrown) {
      const error = /** @type {Failure} */ (thrown);
      Object.assign(s, {error: error.message, status: error.status});
      return null;
    }
  }

  async function load() {
    const s = search;
    s.busy = true;
    for (let pages = 0; pages < emptyPagesMax; pages++) {
      show();
      const page = await read(s, {next: s.next});
      if (!page) break;
      Object.assign(s, {next: page.next, newer: page.newer ?? s.newer, exhausted: page.exhausted, failed: page.failed});
      body.append(...page.records.map(r => row(topic, r)));
      trim(true);
      if (page.records.length || !page.next || page.throttled) break;
      if (page.failed) await sleep(retryMs); // as the partitions of a new topic do
    }
    s.busy = false;
    show();
  }

  /** @param {Search} s */
  async function loadNewer(s) {
    const page = await read(s, {newer: s.newer});
    if (!page || refreshing.paused) return; // the tail reads them again when it resumes
    s.newer = page.newer;
    s.skipped ||= page.unread;
    const rows = page.records.map(r => row(topic, r));
    rows.forEach(added => added.classList.add('fresh'));
    body.prepend(...rows);
    trim(false);
  }

  // follow outlasts every failure but a denial, which the broker would log each time.
  /** @param {Search} s */
  async function follow(s) {
    const following = () => s === search && node.isConnected && tail.ariaPressed === 'true';
    for (let waitMs = tailMs; following();) {
      if (s.status === 403) return stopTail();
      if (s.status === 409) return restart(); // the topic was created again
      await sleep(waitMs);
      if (!following() || document.hidden || s.busy) continue;
      if (!refreshing.paused) await (s.newer ? loadNewer(s) : load()); // the first page tells where the tail begins
      show();
      waitMs = s.error ? Math.min(2 * waitMs, tailBackoffMaxMs) : tailMs;
    }
  }

  async function restart() {
    const s = search = {next: null, scanned: 0, warnings: []};
    body.replaceChildren();
    await load();
    follow(s);
  }

  restart();
  return [filters, {node}];
}
