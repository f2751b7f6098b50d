// DOM and unit helpers. Data enters the page only as text nodes and attribute values.

function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children);
  return node;
}

export const el = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);
export const svg = (tag, attributes = {}, ...children) =>
  fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);

// patch makes nodes the children of parent. Unchanged children stay, and so do focus and selection.
export function patch(parent, nodes) {
  nodes.forEach((node, i) => {
    const old = parent.childNodes[i];
    if (!old) parent.append(node);
    else if (old.isEqualNode(node)) return;
    else if (old.nodeType === Node.ELEMENT_NODE && old.cloneNode().isEqualNode(node.cloneNode())) {
      patch(old, [...node.childNodes]);
    } else old.replaceWith(node);
  });
  while (parent.childNodes.length > nodes.length) parent.lastChild.remove();
}

// known wraps a formatter, so that a value that was not measured shows as a dash and never as zero.
const known = format => (value, ...rest) => value == null || value === '' ? '–' : format(value, ...rest);
const short = value => value.toLocaleString('en', value < 100 ? {maximumSignificantDigits: 3} : {maximumFractionDigits: 0});

export const text = known(value => el('bdi', {}, String(value)));
export const count = known(value => value.toLocaleString('en'));
export const compact = known(value => value.toLocaleString('en', {notation: 'compact', maximumSignificantDigits: 3}));
export const bytes = known(value => {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let unit = 0;
  for (; value >= 1024 && unit < units.length - 1; unit++) value /= 1024;
  return `${short(unit ? value : Math.round(value))} ${units[unit]}`;
});
export const rate = known(value => `${bytes(value)}/s`);
export const byteHours = known(value => `${bytes(value)}-h`);
export const hours = known(value => value < 1 ? `${short(value * 3600)} s` : `${short(value)} h`);
export const seconds = known(value => value < 1 ? `${short(value * 1000)} ms` : `${short(value)} s`);
export const money = known(value => value.toLocaleString('en', {
  minimumFractionDigits: value < 100 ? 2 : 0, maximumFractionDigits: value < 100 ? 2 : 0,
}));
export const clock = known(value => new Date(value).toLocaleTimeString('en-GB'));
export const duration = known(value => {
  const [size, unit] = [[86400, 'd'], [3600, 'h'], [60, 'min']].find(([size]) => value >= size) ?? [];
  return size ? `${short(value / size)} ${unit}` : seconds(value);
});
export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? '' : 's'}`;
export const sentence = message => message[0].toUpperCase() + message.slice(1) + (message.endsWith('.') ? '' : '.');
export const dateTime = known(value => new Date(value).toLocaleString('sv'));

export const meter = known(fraction => {
  const used = el('i');
  used.style.width = `${Math.min(100, Math.round(fraction * 100))}%`;
  const tone = fraction > 0.9 ? 'critical' : fraction > 0.75 ? 'warning' : '';
  return el('span', {}, `${Math.round(fraction * 100)}%`, el('span', {class: `meter ${tone}`}, used));
});

const tones = {
  good: ['active', 'live', 'online', 'connected', 'Stable', 'Allow', 'committed', 'CompleteCommit'],
  warning: ['draining', 'moving', 'starting', 'unknown', 'PreparingRebalance', 'CompletingRebalance',
    'Assigning', 'Reconciling', 'NotReady', 'Ongoing', 'PrepareCommit', 'PrepareAbort', 'undecided', 'too large'],
  critical: ['unreachable', 'not ready', 'fenced', 'offline', 'damaged', 'Deny', 'aborted'],
};
export const badge = known(state =>
  el('span', {class: `badge ${Object.keys(tones).find(tone => tones[tone].includes(state)) ?? ''}`}, state));

export const href = (view, params) => `#/${view}?${new URLSearchParams(params)}`;
export const link = view => known(name => el('a', {href: href(view, {name})}, text(name)));

export const tile = ([label, value, note = '']) =>
  el('div', {class: 'card tile'}, el('span', {class: 'muted'}, label), el('strong', {}, value), el('small', {}, note));

// number makes a column of a table.
export const number = (field, heading, format = count) => [field, heading, format, 'number'];
