// The cost page, and the overview's part of it.
import {bytes, el, link, money, number, patch, rate, seconds, text} from './format.js';
import {notes, tiles} from './summary.js';
import {table} from './table.js';

const notABill = 'The cost is an estimate, not a bill. It is what these nodes would cost on cloud instances, ' +
  'even if they are idle or run on your own machine.';

/** @type {(cost: Bill | null, detail?: string) => string} */
const perMonth = (cost, detail = '') => cost ? `${cost.currency} per month${detail}` : 'measuring…';

/** @param {Bill | null} cost */
const onMachine = cost => perMonth(cost, cost?.machine ? ` on ${cost.machine}` : ' in a cloud');

/** @type {(cost: Bill | null) => Tile} */
export const costTile = cost => ['Estimated cost', money(cost?.total.weir), onMachine(cost)];

export const costNotes = () => notes('About the estimated cost', ({cost}) => [
  notABill, ...cost?.assumptions ?? [], 'To use your own prices, start the servers with “--prices FILE”.',
]);

/** @param {Summary} summary @returns {Tile[]} */
const totals = ({cost}) => [
  ['weir, estimated', money(cost?.total.weir), onMachine(cost)],
  ['Kafka, estimated', money(cost?.total.kafka), perMonth(cost, ', run by yourself')],
  ['MSK, estimated', money(cost?.total.msk),
    cost && cost.total.msk === undefined ? 'not in the price table' : perMonth(cost, ', Amazon’s managed Kafka')],
  ['Measured for', seconds(cost && Math.round(cost.seconds)),
    cost?.missing.length || cost?.zoneWarnings.length ? 'incomplete; see below' : ''],
];

/** @returns {Part} */
function billTable() {
  const head = el('thead');
  const body = el('tbody');
  /** @type {(tag: 'th' | 'td', name: string, cells: string[]) => Element} */
  const row = (tag, name, cells) =>
    el('tr', {}, el(tag, {}, name), ...cells.map(cell => el(tag, {class: 'number'}, cell)));
  /** @param {BillLine} line */
  const amounts = line => [money(line.weir), money(line.kafka), money(line.msk)];
  return {
    node: el('section', {class: 'card'}, el('div', {class: 'bar'}, el('h2', {}, 'Estimated bill at equal durability')),
      el('div', {class: 'scroll'}, el('table', {}, head, body))),
    show({cost}) {
      patch(head, [row('th', perMonth(cost), ['weir', 'Kafka', 'MSK'])]);
      const items = cost?.lines.map(line => row('td', line.name, amounts(line))) ?? [];
      patch(body, cost ? [...items, row('th', 'Total', amounts(cost.total))] : []);
    },
  };
}

/** @type {Cell<Rows['costs'], 'topic'>} */
const costedTopic = (name, row) => row.partitions ? link('topic')(name) : text(name);

/** @type {Cell<Rows['costs'], 'weir'>} */
const topicCost = (amount, row) => `${money(amount)} ${row.currency}`;

const topicTable = () => table('costs', 'weir’s cost by topic', [
  ['topic', 'Topic', costedTopic, 'wrap'], number('stored', 'Stored', bytes), ['weir', 'Per month', topicCost, 'number'],
], {sort: '-weir', size: 25, empty: 'Measuring…'});

const zoneTraffic = () => table('nodes', 'Traffic between zones', [
  ['node', 'Node', link('node')], ['rack', 'Zone', text], number('crossZone', 'With other zones', rate),
  number('unknownZone', 'With unknown zones', rate), number('unknownZoneClients', 'Connections of unknown zones'),
], {sort: '-crossZone', size: 10, empty: 'No node has registered yet.'});

/** @type {View} */
export const costView = {title: 'Cost', parts: () => [
  tiles(totals),
  billTable(),
  notes('What is compared', ({cost}) => cost ? [cost.verdict, ...cost.conditions] : []),
  topicTable(),
  zoneTraffic(),
  notes('Assumptions', ({cost}) => [
    notABill,
    ...cost?.zoneWarnings.map(line => `Unknown zones: ${line}`) ?? [],
    ...cost?.missing.map(line => `Incomplete: ${line}`) ?? [], ...cost?.assumptions ?? [],
    'For other prices or a longer period, run “weir cost”. Its flag “--baselines” adds other setups of Kafka.',
  ]),
]};
