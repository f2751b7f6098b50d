// Connections, MQTT sessions, exchanges and a tenant's usage, and the actions on queues.
import {badge, bytes, count, dateTime, el, find, meter, number, plural, seconds, text} from './format.js';
import {button, dialog, field, input} from './forms.js';
import {alter, table} from './table.js';

// The label names the row, so that a table replaces a button whose row has changed.
/**
 * @param {string} label
 * @param {string} name
 * @param {string} warning
 * @param {'purge' | 'disconnect' | 'delete-session'} route
 * @param {{name: string, tenant?: string}} request
 */
const confirmed = (label, name, warning, route, request) => button(label, () =>
  dialog(`${label} ${name}?`, [el('p', {}, warning)], label, () => alter(`user/${route}`, {}, request)),
{'aria-label': `${label} ${name}`});

/** @param {string} name */
export const purgeButton = name => confirmed('Purge', name,
  'This deletes all its messages, including those delayed or in flight. It cannot be undone.', 'purge', {name});

// The page takes the steps of a move, so closing the dialog stops it after the current one.
/** @param {string} name */
export const redriveButton = name => button('Redrive', () => {
  const progress = el('p', {role: 'status'});
  const node = dialog(`Move the dead letters in ${name} back`, [
    field('Destination', input('to', {placeholder: 'The source of each message'})),
    field('Most messages', input('limit', {type: 'number', min: 1, max: 2 ** 31 - 1, placeholder: 'All'})), progress,
  ], 'Move', async ({to, limit}) => {
    /** @type {Redriven | undefined} */
    let step;
    let moved = 0, refusal;
    do {
      step = await alter('user/redrive', {}, {name, to, limit: limit ? Number(limit) - moved : 0, ends: step?.ends});
      moved += step.moved;
      refusal ??= step.refusal;
      progress.textContent = `Moved ${plural(moved, 'message')}${step.ends ? '…' : `; ${count(step.remaining)} remaining.`}`;
    } while (step.ends && node.open);
    find(node, '[type=button]').textContent = 'Close';
    dispatchEvent(new Event('changed'));
    if (refusal) throw new Error(refusal);
    return false;
  });
}, {'aria-label': `Redrive ${name}`});

/** @type {Cell<Rows['user/connections'], 'id'>} */
const disconnectButton = (id, {client, address}) => confirmed('Disconnect', client || address,
  'Its requests in progress get two seconds to finish. The client may connect again.', 'disconnect', {name: id});

/** @type {Cell<Rows['user/sessions'], 'client'>} */
const deleteButton = (name, {tenant}) => confirmed('Delete', name,
  'This disconnects the client, and deletes its subscriptions and undelivered messages. It cannot be undone.',
  'delete-session', {name, tenant});

/** @type {Cell<Rows['user/sessions'], 'filters'>} */
const filters = (list, {subscriptions}) =>
  text(list.join(', ') + (subscriptions > list.length ? ` and ${count(subscriptions - list.length)} more` : ''));
/** @param {boolean} value */
const yes = value => text(value ? 'yes' : '');
/** @type {Cell<Rows['user/usage'], 'used' | 'limit'>} */
const amount = (value, row) => (row.bytes ? bytes : count)(value);
/** @type {Record<string, string>} */
const causes = {client: 'Its own window', budget: 'The WAL budget', unread: 'The broker'};
/** @param {string | undefined} cause */
const heldBack = cause => text(cause && (causes[cause] ?? cause));
/** @type {Cell<Rows['user/usage'], 'used'>} */
const shareOfLimit = (used, {limit}) => meter(used != null && limit ? used / limit : null);
/** @type {Column<{tenant: string}>} */
const tenant = ['tenant', 'Tenant', text];

export const exchangeTables = () => [
  table('user/exchanges', 'Exchanges', [
    ['exchange', 'Exchange', text, 'wrap'], ['type', 'Type', text], ['autoDelete', 'Auto-delete', yes],
    ['internal', 'Internal', yes], number('bindings', 'Bindings'),
  ], {size: 10, empty: 'You can see no exchanges. AMQP and MNS clients create them.'}),
  table('user/bindings', 'Bindings', [
    ['exchange', 'Exchange', text, 'wrap'], ['routingKey', 'Routing key', text, 'wrap'],
    ['destination', 'Destination', text, 'wrap'], ['kind', 'Kind', text], ['subscription', 'MNS subscription', text, 'wrap'],
  ], {size: 25, empty: 'You can see no bindings.'}),
];

/** @type {Record<string, View>} */
export const manageViews = {
  clients: {title: 'Clients', parts: () => [
    table('user/connections', 'Held-back clients', [
      ['client', 'Client id', text, 'wrap'], ['protocol', 'Protocol', text], ['address', 'Address', text],
      ['heldBack', 'Held back by', heldBack], ['advice', 'What to change', text, 'wrap'],
    ], {id: 'held-back', filter: {heldBack: true}, size: 5, empty: 'No client that you can see is held back.'}),
    table('user/connections', 'Connections', [
      ['client', 'Client id', text, 'wrap'], ['protocol', 'Protocol', text], ['address', 'Address', text],
      ['zone', 'Zone', text], ['user', 'User', text, 'wrap'], tenant, ['broker', 'Broker', text],
      ['since', 'Since', dateTime], number('unreadSeconds', 'Not read for', seconds), number('id', '', disconnectButton),
    ], {size: 15, choice: ['protocol', 'Kafka', 'MQTT', 'AMQP', 'SQS', 'MNS', 'RocketMQ'], empty: 'You can see no connections.'}),
    table('user/sessions', 'MQTT sessions', [
      ['client', 'Client id', text, 'wrap'], tenant, ['state', 'State', badge], ['broker', 'Broker', text],
      ['since', 'Left', dateTime], ['expires', 'Expires', dateTime], ['filters', 'Subscriptions', filters, 'wrap'],
      number('inFlight', 'In flight'), number('client', '', deleteButton),
    ], {size: 25, choice: ['state', 'connected', 'disconnected'], empty: 'You can see no stored MQTT sessions.'}),
  ]},
  usage: {title: 'Usage', parts: name => [table('user/usage', 'Usage and limits', [
    ['resource', 'Resource', text], ['scope', 'Scope', text], number('used', 'Used', amount), number('limit', 'Limit', amount),
    number('used', 'Of the limit', shareOfLimit),
  ], {filter: {tenant: name}, whole: true})]},
};
