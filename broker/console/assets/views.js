// The operator's views.
import {chart} from './chart.js';
import {costNotes, costTile, costView} from './cost_view.js';
import {
  badge, byteHours, bytes, compact, count, dateTime, el, hours, link, meter, number, patch, plural, rate, seconds,
  text, tile,
} from './format.js';
import {canAct} from './session.js';
import {notes, tiles} from './summary.js';
import {get, table} from './table.js';
import {createTopicButton, members, resetButton} from './user_views.js';

/** @type {Column<{topic: string}>} */
const topic = ['topic', 'Topic', link('topic'), 'wrap'];
/** @type {Column<{group: string}>} */
const group = ['group', 'Group', link('group'), 'wrap'];
/** @type {Column<{state: string}>} */
const state = ['state', 'State', badge];
/** @type {Column<{partition: number}>} */
const partition = ['partition', 'Partition', text];
/** @type {Column<Traffic>[]} */
const traffic = [number('in', 'In', rate), number('out', 'Out', rate)];
const nodeLink = link('node');

// rowTiles describes the one row of a table that matches filter.
/**
 * @template {keyof Rows} Route
 * @param {Route} route
 * @param {Query} filter
 * @param {string} missing
 * @param {(row: Rows[Route]) => Tile[]} describe
 * @returns {Part}
 */
function rowTiles(route, filter, missing, describe) {
  const node = el('div', {class: 'tiles'});
  return {node, async load() {
    const [row] = /** @type {TablePage<Rows[Route]>} */ (await get(route, filter)).rows;
    patch(node, row ? describe(row).map(tile) : [el('p', {class: 'card empty'}, missing)]);
  }};
}

/** @returns {Part} */
function charts() {
  const all = [
    chart('Throughput', {in: 'Produced', out: 'Fetched'}, rate, {unit: 1024, least: 1024}),
    chart('Latency', {produceP99: 'Produce p99', produceP50: 'Produce p50', walP99: 'WAL commit p99'}, seconds, {least: 0.001}),
    chart('Upload backlog', {pending: 'Pending upload'}, bytes, {unit: 1024, least: 1024}),
    chart('Consumer lag', {lag: 'Records, all groups'}, compact),
  ];
  return {node: el('div', {class: 'charts'}, ...all.map(c => c.node)), show: s => all.forEach(c => c.show(s))};
}

/** @param {number} size */
const nodes = size => table('nodes', 'Nodes', [
  ['node', 'Node', nodeLink], state, ['roles', 'Roles', text], ['rack', 'Rack', text], number('partitions', 'Partitions'),
  ...traffic, number('utilization', 'Network', meter), number('wal', 'WAL', meter),
  number('pending', 'Backlog', bytes), number('produceP99', 'Produce p99', seconds),
], {sort: 'node', size, empty: 'No node has registered yet.'});

/** @param {Query} filter */
const listeners = filter => table('listeners', 'Client listeners', [
  ['node', 'Node', nodeLink], ['protocol', 'Protocol', text], ['address', 'Address', text],
  number('connections', 'Connections'), number('in', 'Messages in/s', compact), number('out', 'Messages out/s', compact),
], {sort: 'node', filter, size: 25, empty: 'No broker has reported its listeners.'});

/** @type {(filter: Query, first: Column<Rows['partitions']>[], empty: string) => Part} */
const partitions = (filter, first, empty) => table('partitions', 'Partitions', [
  ...first, state, number('epoch', 'Leader epoch'), number('start', 'Log start'), number('end', 'High watermark'),
  ...traffic, number('pin', 'Pinned to', nodeLink),
], {sort: first[0][0], filter, empty, size: 25});

/**
 * @param {Query} filter
 * @param {Column<Rows['offsets']>} first
 * @param {string} title
 * @param {string} empty
 * @param {Element[]} [actions]
 */
const offsets = (filter, first, title, empty, actions) => table('offsets', title, [
  first, partition, number('offset', 'Offset'), number('end', 'High watermark'), number('lag', 'Lag'),
], {sort: '-lag', filter, empty, size: 25, actions});

// groupMembers shows the user's table, which has the assignments, unless the user may not describe the group.
/**
 * @param {string} name
 * @returns {Part}
 */
function groupMembers(name) {
  const plain = table('members', 'Members', [
    ['client', 'Client id', text, 'wrap'], ['host', 'Host', text], ['member', 'Member id', text, 'wrap'],
  ], {sort: 'client', filter: {group: name}, size: 25, empty: 'The group has no members.'});
  if (!canAct()) return plain;
  const assigned = members(name, () => assigned.node.replaceWith(plain.node));
  return {...assigned, load: () => plain.node.isConnected && plain.load?.()};
}

/** @type {(filter: Query, size: number) => Part} */
const moves = (filter, size) => table('moves', 'Partition moves', [
  ['time', 'Time', dateTime], topic, partition, ['from', 'From', nodeLink], ['to', 'To', nodeLink],
  ['reason', 'Reason', text, 'wrap'],
], {sort: '-time', filter, size, empty: 'No moves to show. Manual moves are not listed.'});

/** @type {Record<string, View>} */
export const views = {
  '': {title: 'Overview', parts: () => [
    tiles(({totals, history, cost}) => [
      ['Brokers', `${totals.liveBrokers} of ${totals.brokers}`, 'responding'],
      ['Partitions', count(totals.partitions), `in ${plural(totals.topics, 'topic')}, ${count(totals.offline)} offline`],
      ['Produced', rate(history.at(-1)?.in), `${rate(history.at(-1)?.out)} fetched`],
      ['Consumer lag', compact(history.at(-1)?.lag), `records, in ${plural(totals.groups, 'group')}`],
      ['Stored', bytes(totals.stored), 'updated each minute'],
      costTile(cost),
    ]),
    charts(), nodes(10), costNotes(),
  ]},
  nodes: {title: 'Nodes', parts: () => [nodes(50), listeners({})]},
  node: {parent: 'nodes', parts: name => [
    rowTiles('nodes', {node: name}, 'The cluster has no node with this id.', n => [
      ['State', badge(n.state), n.roles], ['Clients', count(n.connections), n.address && `connected to ${n.address}`],
      ['Produced', rate(n.in), `${rate(n.out)} fetched`], ['Produce p99', seconds(n.produceP99)],
      ['Upload backlog', bytes(n.pending)],
    ]),
    partitions({node: name}, [topic, partition], 'This node leads no partition.'),
    listeners({node: name}),
  ]},
  topics: {title: 'Topics', parts: () => [table('topics', 'Topics', [
    topic, state, number('partitions', 'Partitions'), ...traffic, number('stored', 'Stored', bytes),
    number('groups', 'Groups'),
  ], {sort: 'topic', actions: canAct() ? [createTopicButton()] : [], empty: 'No topics yet.'})]},
  topic: {parent: 'topics', tabs: true, parts: name => [
    rowTiles('topics', {topic: name}, 'This topic does not exist.', t => [
      ['State', badge(t.state)], ['Partitions', count(t.partitions)], ['Produced', rate(t.in)], ['Fetched', rate(t.out)],
      ['Stored', bytes(t.stored)],
    ]),
    partitions({topic: name}, [partition, ['node', 'Leader', nodeLink]], 'No partitions.'),
    offsets({topic: name}, group, 'Group offsets', 'No group has an offset in this topic.'),
    table('configs', 'Configuration overrides', [['key', 'Key', text], ['value', 'Value', text, 'wrap']],
      {sort: 'key', filter: {topic: name}, empty: 'The topic uses the defaults.'}),
    moves({topic: name}, 10),
  ]},
  groups: {title: 'Groups', parts: () => [table('groups', 'Groups', [
    group, ['type', 'Type', text], state, number('members', 'Members'), number('partitions', 'Partitions'),
    number('lag', 'Lag'), number('node', 'Coordinator', nodeLink),
  ], {sort: '-lag', empty: 'No groups to show. A group appears when a consumer joins it or commits an offset.'})]},
  group: {parent: 'groups', parts: name => [
    rowTiles('groups', {group: name}, 'This group does not exist, or its coordinator is unavailable.', g => [
      ['State', badge(g.state)], ['Type', g.type], ['Members', count(g.members)], ['Lag', count(g.lag), 'records'],
      ['Coordinator', nodeLink(g.node)],
    ]),
    offsets({group: name}, topic, 'Offsets', 'The group has no offsets.', canAct() ? [resetButton(name)] : []),
    groupMembers(name),
  ]},
  moves: {title: 'Moves', parts: () => [
    notes('Status', s => [`Balancer: ${s.balancer}`, `Autoscaler: ${s.autoscaler}`]),
    moves({}, 25),
    table('scaling', 'Scaling decisions', [
      ['time', 'Time', dateTime], ['action', 'Action', text], ['reason', 'Reason', text, 'wrap'],
    ], {sort: '-time', size: 10, empty: 'No scaling decisions to show.'}),
  ]},
  tenants: {title: 'Tenants', parts: () => [
    table('tenants', 'Usage this month', [
      ['tenant', 'Tenant', text, 'wrap'], state, number('requests', 'Requests'), number('bytesIn', 'In', bytes),
      number('bytesOut', 'Out', bytes), number('connectionHours', 'Connected', hours),
      number('storedByteHours', 'Storage', byteHours), number('stored', 'Stored now', bytes),
    ], {sort: 'tenant', empty: 'No tenants yet, or their usage is being read. Create one with “weir tenant create”.'}),
    notes('Notes', () => [
      'The month is that of UTC. Traffic appears within about 10 seconds, and storage each minute.',
      'For prices or another period, run “weir bill”.',
    ]),
  ]},
  cost: costView,
};
