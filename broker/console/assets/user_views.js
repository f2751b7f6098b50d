// The views of a weir user, with the same form as the operator's.
import {
  badge, bytes, count, dateTime, duration, el, find, href, link, number, patch, plural, rate, sentence, text, tile,
} from './format.js';
import {announce, button, dialog, field, input, pairs, position, positionHint, textarea} from './forms.js';
import {exchangeTables, manageViews, purgeButton, redriveButton} from './manage_views.js';
import {recordList, recordPage} from './records.js';
import {alter, get, paced, table} from './table.js';

/** @type {Column<{state: string}>} */
const state = ['state', 'State', badge];
const unitsHint = 'Times and sizes can have units, such as 7d and 1GiB.';
/** @param {Attributes} attributes */
const partitionCount = attributes => input('partitions', {type: 'number', min: 1, max: 2 ** 31 - 1, ...attributes});

export const createTopicButton = () => button('Create topic', () => dialog('Create a topic', [
  field('Name', input('topic', {required: ''})),
  field('Partitions', partitionCount({placeholder: 'The cluster’s default'})),
  field('Settings', textarea('settings', {rows: 3, placeholder: 'retention.ms=7d'}), `One on each line. ${unitsHint}`),
], 'Create', async ({topic, partitions, settings}) => {
  const values = pairs(settings, 'setting').map(([key, value]) => [key, value.trim()]);
  await alter('user/create', {topic}, {partitions: Number(partitions), settings: Object.fromEntries(values)});
  location.hash = href('records', {name: topic});
}), {class: 'primary'});

/** @param {string} topic */
const growButton = topic => button('Add partitions', () => dialog(`Add partitions to ${topic}`, [
  field('New number of partitions', partitionCount({required: ''}), 'This cannot be undone, and keys will map to other partitions.'),
], 'Add partitions', ({partitions}) => alter('user/grow', {topic}, {partitions: Number(partitions)})));

/** @type {(topic: string, row: Rows['user/settings']) => Element} */
const editButton = (topic, {key, value, doc}) => button('Edit', () => dialog(key, [
  el('p', {class: 'muted'}, doc ?? ''),
  field('Value', input('value', {value}), `Leave it empty to return to the default. ${unitsHint}`),
], 'Save', v => alter('user/configure', {topic}, {settings: {[key]: v.value.trim() || null}})), {'aria-label': `Edit ${key}`});

/** @param {OffsetChange[]} changes */
function preview(changes) {
  const shownMax = 500;
  /** @type {(tag: 'th' | 'td', name: Child, ...cells: Child[]) => Element} */
  const row = (tag, name, ...cells) =>
    el('tr', {}, el(tag, {}, name), ...cells.map(cell => el(tag, {class: 'number'}, cell)));
  const rows = changes.slice(0, shownMax).map(c => row('td', text(c.topic), String(c.partition),
    count(c.previous < 0 ? null : c.previous), el('b', {}, count(c.offset))));
  return [
    el('div', {class: 'scroll'}, el('table', {'aria-label': 'Preview'},
      el('thead', {}, row('th', 'Topic', 'Partition', 'Offset now', 'New offset')), el('tbody', {}, ...rows))),
    ...changes.length > shownMax ? [el('p', {class: 'muted'}, `And ${count(changes.length - shownMax)} more.`)] : [],
  ];
}

// The dialog first shows what would change, and then commits exactly that.
/** @param {string} group */
export const resetButton = group => button('Reset offsets', () => {
  const shown = el('div', {hidden: ''});
  /** @type {ResetPlan | null} */
  let plan = null;
  let edits = 0;
  const node = dialog(`Reset the offsets of ${group}`, [
    field('To', input('to', {required: '', placeholder: 'start'}), `Enter ${positionHint}.`),
    field('Topic', input('topic', {placeholder: 'All that have offsets'})),
    field('Partitions', input('partition', {placeholder: 'All'})), shown,
  ], 'Preview', async (values, confirm) => {
    if (plan) {
      const changes = plan.changes.map(({previous, ...change}) => change);
      await alter('user/reset', {group}, {changes});
      announce(`The offsets of ${group} are reset in ${plural(changes.length, 'partition')}.`);
      return true;
    }
    const before = edits, planned = await get('user/reset', {group, ...values, to: position(values.to)});
    if (before !== edits) return false;
    plan = planned;
    shown.replaceChildren(...preview(plan.changes));
    shown.hidden = false;
    confirm.textContent = `Reset ${plural(plan.changes.length, 'partition')}`;
    return false;
  });
  node.oninput = () => {
    [plan, shown.hidden] = [null, true];
    edits++;
    find(node, '.primary').textContent = 'Preview';
  };
});

/** @type {(group: string, denied?: () => void) => Part} */
export const members = (group, denied) => table('user/members', 'Members', [
  ['client', 'Client id', text, 'wrap'], ['host', 'Host', text], ['member', 'Member id', text, 'wrap'],
  ['assignment', 'Assigned partitions', text, 'lines'],
], {sort: 'client', filter: {group}, size: 25, denied, empty: 'The group has no members.', absent: 'The group has no members.'});

/**
 * @param {string} group
 * @returns {Part}
 */
function groupTiles(group) {
  const node = el('div', {class: 'tiles'});
  return {node, poll: paced(async () => {
    const g = await get('user/group', {group});
    /** @type {Tile[]} */
    const tiles = [
      ['State', badge(g.state)], ['Type', g.type, g.protocol], ['Members', count(g.members)], ['Lag', count(g.lag), 'records'],
    ];
    patch(node, tiles.map(tile));
  }, error => patch(node, [el('p', {class: 'card empty'}, sentence(error.message))]))};
}

// settingValue adds the usual unit to a large time or size.
/**
 * @param {string} value
 * @param {Rows['user/settings']} row
 */
function settingValue(value, {key, source}) {
  const amount = Number(value);
  const usual = key.endsWith('.ms') ? duration(amount / 1000) : key.endsWith('.bytes') ? bytes(amount) : null;
  const unit = usual && amount >= 1024 && amount < 2 ** 53 ? [' ', el('small', {}, usual)] : [];
  return el(source === 'topic' ? 'b' : 'span', {}, text(value), ...unit);
}

/** @type {(format: Formatter<number>) => Formatter<number>} */
const unlessZero = format => value => format(value || null);
/** @type {<Field extends string>(name: Field, heading: string) => [Field, string, Formatter<number>, string]} */
const fixedNumber = (name, heading) => [name, heading, count, 'number fixed'];
/** @param {Query} params */
const recordsLink = params => el('a', {href: href('records', params)}, 'Records');
/** @type {(topic: string) => Cell<Rows['user/partitions'], 'partition'>} */
const partitionLink = topic => partition => el('a', {href: href('records', {name: topic, partition})}, String(partition));
/** @type {(topic: string) => Cell<Rows['user/settings'], 'readOnly'>} */
const settingAction = topic => (readOnly, row) => readOnly ? '' : editButton(topic, row);
/** @type {Cell<Rows['user/offsets'], 'offset'>} */
const unreadRecords = (offset, {topic, partition}) => recordsLink({name: topic, partition, from: offset ?? 'start'});
/** @param {string} name */
const queueRecords = name => recordsLink({name});
/** @param {string} name */
const queueActions = name => el('span', {}, redriveButton(name), ' ', purgeButton(name));

/** @type {Record<string, View>} */
export const userViews = {
  ...manageViews,
  topics: {title: 'Topics', parts: () => [table('user/topics', 'Topics', [
    ['topic', 'Topic', link('records'), 'wrap'], state, number('partitions', 'Partitions'), ['rights', 'You may', text],
  ], {sort: 'topic', actions: [createTopicButton()], empty: 'You can see no topics. Create one, or ask an operator for an ACL.'})]},
  topic: {parent: 'topics', tabs: true, parts: topic => [table('user/partitions', 'Partitions', [
    ['partition', 'Partition', partitionLink(topic)],
    state, ['leader', 'Leader', text], number('start', 'Log start'), number('stable', 'Last stable offset'),
    number('end', 'High watermark'),
  ], {sort: 'partition', filter: {topic}, size: 25})]},
  records: {parent: 'topics', tabs: true, parts: recordList},
  record: {parent: 'topics', tabs: true, tab: 'records', parts: topic => [recordPage(topic)]},
  settings: {parent: 'topics', tabs: true, parts: topic => [table('user/settings', 'Settings', [
    ['key', 'Key', text], ['value', 'Value', settingValue, 'wrap'], ['source', 'Set by', badge], ['doc', 'Meaning', text, 'doc fixed'],
    ['readOnly', '', settingAction(topic), 'number fixed'],
  ], {sort: '-source', filter: {topic}, size: 200, actions: [growButton(topic)]})]},
  groups: {title: 'Groups', parts: () => [table('user/groups', 'Groups', [
    ['group', 'Group', link('group'), 'wrap'], ['type', 'Type', text], state, number('lag', 'Lag'),
  ], {sort: 'group', empty: 'You can see no groups. A group appears when a consumer joins it or commits an offset.'})]},
  group: {parent: 'groups', parts: group => [
    groupTiles(group),
    table('user/offsets', 'Offsets', [
      ['topic', 'Topic', link('topic'), 'wrap'], ['partition', 'Partition', text], number('offset', 'Offset'),
      number('end', 'High watermark'), number('lag', 'Lag'),
      ['offset', '', unreadRecords, 'number fixed'],
    ], {sort: '-lag', filter: {group}, size: 25, actions: [resetButton(group)], empty: 'The group has no offsets.'}),
    members(group),
  ]},
  queues: {title: 'Queues', parts: () => [table('user/queues', 'Queues', [
    ['queue', 'Queue', text, 'wrap'], ['type', 'Type', text], fixedNumber('visible', 'Visible'),
    fixedNumber('inFlight', 'In flight'), fixedNumber('delayed', 'Delayed'), number('lease', 'Lease', unlessZero(duration)),
    number('delay', 'Delay', unlessZero(duration)), number('ttl', 'TTL', unlessZero(duration)),
    ['deadLetter', 'Dead letters', text, 'wrap'], ['topic', '', queueRecords, 'number fixed'],
    ['queue', '', queueActions, 'number fixed'],
  ], {sort: 'queue', size: 25, empty: 'You can see no queues. SQS, MNS and AMQP clients create them.'}), ...exchangeTables()]},
  transactions: {title: 'Transactions', parts: () => [table('user/transactions', 'Transactional IDs', [
    ['id', 'Transactional ID', text, 'wrap'], state, number('producer', 'Producer', text), number('epoch', 'Epoch'),
    ['started', 'Started', dateTime], number('timeout', 'Timeout', duration), ['partitions', 'Partitions', text, 'lines'],
  ], {sort: '-state', empty: 'You can see no transactions. An ID appears when a transactional producer starts.'})]},
  access: {title: 'Access', parts: () => [
    table('user/acls', 'ACLs', [
      ['principal', 'Principal', text, 'wrap'], ['permission', 'Permission', badge], ['operation', 'Operation', text],
      ['type', 'Resource', text], ['name', 'Name', text, 'wrap'], ['pattern', 'Pattern', text], ['host', 'Host', text],
    ], {sort: 'principal', size: 25, empty: 'No ACLs yet. Create one with “weir acl create”.'}),
    table('user/quotas', 'Quotas, on each broker', [
      ['user', 'User', text, 'wrap'], ['client', 'Client id', text, 'wrap'], number('produce', 'Produce', rate),
      number('fetch', 'Fetch', rate), number('requests', 'Requests, % of a core'),
    ], {sort: 'user', size: 25, empty: 'No quotas yet. Set one with “weir quota”.'}),
  ]},
};
