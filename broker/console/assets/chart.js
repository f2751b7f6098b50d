import {clock, el, patch, svg} from './format.js';

const height = 150, top = 8, bottom = 128, left = 70;
const gapMs = 90e3; // no line joins points that are further apart

// axisMax rounds up to 1, 2 or 5 times a power of ten, in multiples of unit (1000 or 1024).
/**
 * @param {number} value
 * @param {number} unit
 */
function axisMax(value, unit) {
  const scale = unit ** Math.max(0, Math.floor(Math.log(value) / Math.log(unit)));
  const power = 10 ** Math.floor(Math.log10(value / scale));
  const nice = ([1, 2, 5].find(step => step * power * scale >= value) ?? 10) * power;
  return (nice === 1000 ? unit : nice) * scale;
}

// line is the path of one series. It breaks at points without a value; a lone point is a dot.
/**
 * @param {Point[]} points
 * @param {Series} key
 * @param {(time: number) => number} x
 * @param {(value: number) => number} y
 */
function line(points, key, x, y) {
  return points.map((p, i) => {
    if (p[key] == null) return '';
    const at = `${x(p.time).toFixed(1)} ${y(p[key]).toFixed(1)}`;
    return points[i - 1]?.[key] == null || p.time - points[i - 1].time > gapMs ? `M${at}h0` : `L${at}`;
  }).join('');
}

// chart plots the summary's history. series maps a field of a point to its label.
/**
 * @param {string} title
 * @param {Partial<Record<Series, string>>} series
 * @param {Formatter<number>} format
 * @returns {Part & Required<Pick<Part, 'show'>>}
 */
export function chart(title, series, format, {unit = 1000, least = 10} = {}) {
  const keys = /** @type {Series[]} */ (Object.keys(series));
  const legend = el('div', {class: 'legend'});
  const plot = svg('svg', {role: 'img', 'aria-label': `${title} over time`});
  /** @type {Point[]} */
  let points = [];
  /** @type {number | null} */
  let pointer = null;

  function draw() {
    const last = points.at(-1);
    if (!last) return;
    const right = plot.clientWidth - 2, end = last.time, span = Math.max(60e3, end - points[0].time);
    const max = axisMax(Math.max(least, ...points.flatMap(p => keys.map(key => p[key] ?? 0))), unit);
    /** @param {number} time */
    const x = time => right - (end - time) / span * (right - left);
    /** @param {number} value */
    const y = value => bottom - value / max * (bottom - top);
    /** @param {Point} p */
    const distance = p => Math.abs(x(p.time) - (pointer ?? 0));
    const shown = pointer == null ? last : points.reduce((a, b) => distance(a) < distance(b) ? a : b);
    /** @type {(px: number, py: number, anchor: string, words: string) => Element} */
    const label = (px, py, anchor, words) => svg('text', {x: px, y: py, 'text-anchor': anchor}, words);
    /** @type {(p: Point, i: number) => Element[]} */
    const shade = (p, i) => {
      const from = x(points[i - 1]?.time ?? p.time);
      return p.partial ? [svg('rect', {x: from, y: top, width: x(p.time) - from, height: bottom - top})] : [];
    };
    const empty = points.every(p => keys.every(key => p[key] == null));
    plot.replaceChildren(
      ...points.flatMap(shade),
      ...[0, max / 2, max].flatMap(value => [
        svg('line', {x1: left, x2: right, y1: y(value), y2: y(value)}), label(left - 8, y(value) + 4, 'end', format(value)),
      ]),
      label(left, height - 4, 'start', clock(end - span)), label(right, height - 4, 'end', clock(end)),
      ...keys.map((key, i) => svg('path', {class: `series${i}`, d: line(points, key, x, y)})),
      empty ? label((left + right) / 2, 44, 'middle', points.length < 2 ? 'Measuring…' : 'Nothing measured') : '',
      pointer == null ? '' : svg('line', {class: 'cursor', x1: x(shown.time), x2: x(shown.time), y1: top, y2: bottom}));
    patch(legend, [
      ...keys.map((key, i) => el('span', {class: `series${i}`}, el('i'), `${series[key]} `, el('b', {}, format(shown[key])))),
      el('span', {}, (pointer == null ? '' : `at ${clock(shown.time)} `) + (shown.partial ? '(some nodes missing)' : '')),
    ]);
  }

  plot.onpointermove = event => { pointer = event.clientX - plot.getBoundingClientRect().left; draw(); };
  plot.onpointerleave = () => { pointer = null; draw(); };
  const node = el('section', {class: 'card chart'}, el('h2', {}, title), legend, plot);
  new ResizeObserver(draw).observe(node);
  return {node, show(summary) { points = summary.history; draw(); }};
}
