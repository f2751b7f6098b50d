// DOM and unit helpers. Data enters the page only as text nodes and attribute values.

/**
 * @template {Element} Filled
 * @param {Filled} node
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, String(value));
  node.append(...children);
  return node;
}

/** @type {<Name extends TagName>(tag: Name, attributes?: Attributes, ...children: Child[]) => Tag<Name>} */
export const el = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);
/** @type {(tag: keyof SVGElementTagNameMap, attributes?: Attributes, ...children: Child[]) => SVGElement} */
export const svg = (tag, attributes = {}, ...children) =>
  fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);

// find returns an element that the page is known to have.
/** @type {(parent: ParentNode, selector: string) => PageElement} */
export const find = (parent, selector) => /** @type {PageElement} */ (parent.querySelector(selector));

// patch makes nodes the children of parent. Unchanged children stay, and so do focus and selection.
/**
 * @param {ParentNode} parent
 * @param {Node[]} nodes
 */
export function patch(parent, nodes) {
  nodes.forEach((node, i) => {
    const old = parent.childNodes[i];
    if (!old) parent.append(node);
    else if (old.isEqualNode(node)) return;
    else if (old instanceof Element && old.cloneNode().isEqualNode(node.cloneNode())) {
      patch(old, [...node.childNodes]);
    } else old.replaceWith(node);
  });
  while (parent.childNodes.length > nodes.length) parent.lastChild?.remove();
}

// known wraps a formatter, so that a value that was not measured shows as a dash and never as zero.
/** @type {<Value, Shown>(format: (value: Value) => Shown) => Formatter<Value, Shown>} */
const known = format => value => value == null || value === '' ? '–' : format(value);
/** @param {number} value */
const short = value => value.toLocaleString('en', value < 100 ? {maximumSignificantDigits: 3} : {maximumFractionDigits: 0});

/** @type {Formatter<string | number, Element>} */
export const text = known(value => el('bdi', {}, String(value)));
/** @type {Formatter<number>} */
export const count = known(value => value.toLocaleString('en'));
/** @type {Formatter<number>} */
export const compact = known(value => value.toLocaleString('en', {notation: 'compact', maximumSignificantDigits: 3}));
/** @type {Formatter<number>} */
export const bytes = known(value => {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let unit = 0;
  for (; value >= 1024 && unit < units.length - 1; unit++) value /= 1024;
  return `${short(unit ? value : Math.round(value))} ${units[unit]}`;
});
/** @type {Formatter<number>} */
export const rate = known(value => `${bytes(value)}/s`);
/** @type {Formatter<number>} */
export const byteHours = known(value => `${bytes(value)}-h`);
/** @type {Formatter<number>} */
export const hours = known(value => value < 1 ? `${short(value * 3600)} s` : `${short(value)} h`);
/** @type {Formatter<number>} */
export const seconds = known(value => value < 1 ? `${short(value * 1000)} ms` : `${short(value)} s`);
/** @type {Formatter<number>} */
export const money = known(value => value.toLocaleString('en', {
  minimumFractionDigits: value < 100 ? 2 : 0, maximumFractionDigits: value < 100 ? 2 : 0,
}));
/** @type {Formatter<number>} */
export const clock = known(value => new Date(value).toLocaleTimeString('en-GB'));
/** @type {Formatter<number>} */
export const duration = known(value => {
  const units = /** @type {const} */ ([[86400, 'd'], [3600, 'h'], [60, 'min']]);
  const [size, unit] = units.find(([least]) => value >= least) ?? [];
  return size ? `${short(value / size)} ${unit}` : seconds(value);
});
/** @type {(n: number, noun: string) => string} */
export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? '' : 's'}`;
/** @param {string} message */
export const sentence = message => message[0].toUpperCase() + message.slice(1) + (message.endsWith('.') ? '' : '.');
/** @type {Formatter<number>} */
export const dateTime = known(value => new Date(value).toLocaleString('sv'));

/** @type {Formatter<number, Element>} */
export const meter = known(fraction => {
  const used = el('i');
  used.style.width = `${Math.min(100, Math.round(fraction * 100))}%`;
  const tone = fraction > 0.9 ? 'critical' : fraction > 0.75 ? 'warning' : '';
  return el('span', {}, `${Math.round(fraction * 100)}%`, el('span', {class: `meter ${tone}`}, used));
});

/** @type {Record<string, string[]>} */
const tones = {
  good: ['active', 'live', 'online', 'connected', 'Stable', 'Allow', 'committed', 'CompleteCommit'],
  warning: ['draining', 'moving', 'starting', 'unknown', 'PreparingRebalance', 'CompletingRebalance',
    'Assigning', 'Reconciling', 'NotReady', 'Ongoing', 'PrepareCommit', 'PrepareAbort', 'undecided', 'too large'],
  critical: ['unreachable', 'not ready', 'fenced', 'offline', 'damaged', 'Deny', 'aborted'],
};
/** @type {Formatter<string, Element>} */
export const badge = known(state =>
  el('span', {class: `badge ${Object.keys(tones).find(tone => tones[tone].includes(state)) ?? ''}`}, state));

/** @param {Query | URLSearchParams} query */
export const queryString = query => String(query instanceof URLSearchParams ? query
  : new URLSearchParams(Object.entries(query).map(([name, value]) => [name, String(value)])));
/** @type {(view: string, params: Query | URLSearchParams) => string} */
export const href = (view, params) => `#/${view}?${queryString(params)}`;
/** @type {(view: string) => Formatter<string | number, Element>} */
export const link = view => known(name => el('a', {href: href(view, {name})}, text(name)));

/** @param {Tile} tile */
export const tile = ([label, value, note = '']) =>
  el('div', {class: 'card tile'}, el('span', {class: 'muted'}, label), el('strong', {}, value), el('small', {}, note));

// number makes a column of a table.
/**
 * @template {string} Field
 * @template [Format=Formatter<number>]
 * @param {Field} field
 * @param {string} heading
 * @param {Format} [format]
 * @returns {[Field, string, NoInfer<Format>, string]}
 */
export const number = (field, heading, format = /** @type {Format} */ (count)) => [field, heading, format, 'number'];
