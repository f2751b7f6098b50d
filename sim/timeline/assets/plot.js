// A plot that is narrower than this gives less room to the names of its lanes.
const narrowWidth = 640;
const rightMargin = 14;
const headingHeight = 20;
const axisHeight = 22;
const markerRadius = 9;
const letterWidth = 6.6;
// An item that is narrower than this many pixels is drawn this wide.
const thinnest = 1.5;

/** @param {Lane} lane */
function heightOf(lane) {
  return lane.level || lane.group === 'Partitions' ? 26 : 17;
}

// niceStep is the least number of the form 1, 2 or 5 times a power of ten that is at least value.
/** @param {number} value */
function niceStep(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 5].map((factor) => factor * power).find((step) => step >= value) ?? 10 * power;
}

/**
 * @param {string} text
 * @param {number} width
 */
function fitText(text, width) {
  const letters = Math.floor(width / letterWidth);
  return text.length <= letters ? text : `${text.slice(0, Math.max(0, letters - 1))}…`;
}

// Plot draws one period of some lanes, and finds what is at a point.
class Plot {
  /**
   * @param {Chart} chart
   * @param {Lane[]} lanes
   * @param {Period} period
   * @param {number} width
   */
  constructor(chart, lanes, period, width) {
    this.chart = chart;
    this.period = period;
    this.isNarrow = width < narrowWidth;
    this.left = this.isNarrow ? 96 : 160;
    this.right = width - rightMargin;
    /** @type {Row[]} */
    this.rows = [];
    this.height = 0;
    for (const lane of lanes) {
      const beginsGroup = lane.group !== this.rows.at(-1)?.lane.group;
      if (beginsGroup) {
        this.height += headingHeight;
      }
      this.rows.push({ lane, beginsGroup, top: this.height, height: heightOf(lane) });
      this.height += heightOf(lane);
    }
  }

  /** @param {number} time */
  x(time) {
    const share = (time - this.period.from) / (this.period.to - this.period.from);
    return this.left + clamp(share, 0, 1) * (this.right - this.left);
  }

  /** @param {number} x */
  time(x) {
    return this.period.from + ((x - this.left) / (this.right - this.left)) * (this.period.to - this.period.from);
  }

  /** @param {number} time */
  shows(time) {
    return time >= this.period.from && time <= this.period.to;
  }

  /** @param {number} y */
  rowAt(y) {
    return this.rows.find((row) => y >= row.top && y < row.top + row.height);
  }

  /** @param {Lane | undefined} lane */
  rowOf(lane) {
    return this.rows.find((row) => row.lane === lane);
  }

  /**
   * @param {string | undefined} group
   * @param {string | undefined} name
   */
  middleOf(group, name) {
    const row = this.rows.find(({ lane }) => lane.group === group && lane.name === name);
    return row && row.top + row.height / 2;
  }

  // itemsAt returns the items near a point. Short ones come first, because a long one can be hit elsewhere.
  /**
   * @param {Row} row
   * @param {number} x
   */
  itemsAt(row, x) {
    const reach = 4;
    const near = itemsIn(row.lane, { from: this.time(x - reach), to: this.time(x + reach) });
    /** @param {Item} item */
    const cost = (item) => this.x(endOf(item)) - this.x(item.from) + Math.abs(this.x(item.from) - x);
    return near.toSorted((a, b) => cost(a) - cost(b));
  }

  ticks() {
    // A step is up to 2.5 times this, and even a phone must have two ticks in sight.
    const spacing = this.isNarrow ? 44 : 110;
    const step = niceStep(((this.period.to - this.period.from) * spacing) / (this.right - this.left));
    const digits = clamp(Math.ceil(-Math.log10(step / second) - 1e-9), 0, 9);
    const ticks = [];
    for (let n = Math.ceil(this.period.from / step); n * step <= this.period.to; n++) {
      ticks.push({ x: this.x(n * step), text: seconds(n * step, digits) });
    }
    return ticks;
  }

  // markers returns the steps in sight, each with a place for its number that overlaps no other.
  markers() {
    const spacing = 2 * markerRadius + 2;
    const markers = this.chart.steps
      .map((step, index) => ({ step, number: index + 1, x: this.x(step.at), place: 0 }))
      .filter(({ step }) => this.shows(step.at));
    let edge = -Infinity;
    for (const marker of markers) {
      marker.place = Math.max(marker.x, edge + spacing);
      edge = marker.place;
    }
    edge = this.right + spacing;
    for (const marker of markers.toReversed()) {
      marker.place = Math.min(marker.place, edge - spacing);
      edge = marker.place;
    }
    return markers;
  }

  /** @param {SVGElement} svg */
  drawAxis(svg) {
    const height = axisHeight + (this.chart.steps.length > 0 ? 2 * markerRadius + 14 : 0);
    svg.style.height = `${height}px`;
    const clock = this.isNarrow ? 'time' : fitText(this.chart.clock, this.left - 24);
    svg.replaceChildren(shape('text', { class: 'tick', x: 0, y: 14 }, clock));
    let taken = -Infinity;
    for (const { x, text } of this.ticks()) {
      const half = (text.length * letterWidth) / 2;
      if (x - half >= taken && x + half <= this.right + rightMargin) {
        svg.append(shape('text', { class: 'tick centered', x, y: 14 }, text));
        taken = x + half + letterWidth;
      }
    }
    const y = axisHeight + markerRadius;
    for (const { step, number, x, place } of this.markers()) {
      svg.append(shape('g', { class: step.isFailure ? 'marker violation' : 'marker' },
        shape('title', {}, step.text),
        shape('line', { x1: place, y1: y + markerRadius, x2: x, y2: height }),
        shape('circle', { cx: place, cy: y, r: markerRadius }),
        shape('text', { class: 'centered', x: place, y: y + 4 }, String(number))));
    }
  }

  /**
   * @param {SVGElement} svg
   * @param {Entry[]} journey
   * @param {Entry | undefined} chosen
   */
  drawLanes(svg, journey, chosen) {
    svg.style.height = `${this.height + 4}px`;
    svg.replaceChildren();
    for (const { x } of this.ticks()) {
      svg.append(shape('line', { class: 'grid', x1: x, x2: x, y1: 0, y2: this.height }));
    }
    for (const row of this.rows) {
      svg.append(this.row(row));
    }
    for (const { step, x } of this.markers()) {
      const y = this.middleOf(step.group, step.lane);
      const marker = shape('g', { class: step.isFailure ? 'marker violation' : 'marker' });
      marker.append(shape('line', { x1: x, x2: x, y1: 0, y2: y ?? this.height }));
      if (y !== undefined && step.style !== 'fault') {
        marker.append(shape('circle', { cx: x, cy: y, r: 2.5 }));
      }
      svg.append(marker);
    }
    svg.append(this.journey(journey));
    if (chosen) {
      svg.append(...this.outline(chosen));
    }
  }

  // outline frames an item, if that is in sight.
  /** @param {Entry} entry */
  outline({ lane, item }) {
    const row = this.rowOf(lane);
    if (!row || item.from > this.period.to || endOf(item) < this.period.from) {
      return [];
    }
    const x = this.x(item.from) - 3;
    return [shape('rect', { class: 'chosen', x, y: row.top, width: this.x(endOf(item)) - x + 6, height: row.height })];
  }

  /** @param {Row} row */
  row(row) {
    const { lane, top, height } = row;
    const group = shape('g', { class: 'lane' });
    if (row.beginsGroup) {
      group.append(shape('line', { class: 'grid', x1: 0, x2: this.right, y1: top - 18, y2: top - 18 }));
      group.append(shape('text', { class: 'heading', x: 0, y: top - 4 }, lane.group));
    }
    const name = fitText(lane.name, this.left - 18);
    group.append(shape('text', { class: 'name', x: this.left - 8, y: top + height / 2 + 4 }, name));
    if (lane.level) {
      group.append(...this.level(row, lane.level));
    }
    const byStyle = Map.groupBy(itemsIn(lane, this.period), (item) => item.style);
    for (const style of /** @type {Style[]} */ (Object.keys(styles))) {
      group.append(...this.items(row, style, byStyle.get(style) ?? []));
    }
    return group;
  }

  // items draws one path for each colour, and leaves out what falls on pixels that are already covered. A whole run can
  // have a hundred thousand items.
  /**
   * @param {Row} row
   * @param {Style} name
   * @param {Item[]} items
   */
  items(row, name, items) {
    /** @type {Appearance} */
    const style = styles[name];
    const y = row.top + style.top * row.height;
    const height = (style.bottom - style.top) * row.height;
    /** @type {Map<string, string>} */
    const outlines = new Map();
    const labels = [];
    let covered = -Infinity;
    let labelled = -Infinity;
    for (const [index, item] of items.entries()) {
      const x = this.x(item.from);
      const width = Math.max(this.x(endOf(item)) - x, style.least ?? thinnest);
      if (x + width < covered + 0.5) {
        continue;
      }
      covered = x + width;
      const tone = name === 'leader' ? ` tone${this.chart.leaders.indexOf(item.label) % leaderTones}` : '';
      const outline = `M${x.toFixed(1)} ${y}h${width.toFixed(1)}v${height}H${x.toFixed(1)}z`;
      outlines.set(tone, (outlines.get(tone) ?? '') + outline);
      // A fault is often an instant, so its label may use the room up to the next one.
      const next = index + 1 < items.length ? this.x(items[index + 1].from) : this.right;
      const room = name === 'fault' ? Math.max(width, next - x) : width;
      if (item.label && room > 3 * letterWidth && x >= labelled) {
        const label = fitText(item.label, room - 6);
        labels.push(shape('text', { class: 'on-item', x: x + 6, y: y + height / 2 + 3.5 }, label));
        labelled = x + label.length * letterWidth;
      }
    }
    return [...[...outlines].map(([tone, d]) => shape('path', { class: `is-${name}${tone}`, d })), ...labels];
  }

  // level draws a quantity, scaled to its peak in sight.
  /**
   * @param {Row} row
   * @param {Level} level
   */
  level({ top, height }, level) {
    const { points, style, unit } = level;
    const visible = points.filter(({ at }) => this.shows(at));
    visible.unshift({ at: this.period.from, value: levelAt(level, this.period.from) });
    const peak = visible.reduce((most, { value }) => Math.max(most, value), 0);
    if (peak === 0) {
      return [];
    }
    const base = top + styles.pending.bottom * height;
    const scale = ((styles.pending.bottom - styles.pending.top) * height) / peak;
    const steps = visible.map(({ at, value }) => `H${this.x(at).toFixed(1)}V${(base - value * scale).toFixed(1)}`);
    const d = `M${this.left} ${base}${steps.join('')}H${this.x(this.chart.whole.to)}V${base}z`;
    const caption = `${unit}: up to ${peak.toLocaleString('en')}`;
    return [
      shape('path', { class: `is-${style}`, d }),
      shape('text', { class: 'peak', x: this.left + 3, y: top + 11 }, caption),
    ];
  }

  // journey joins the items of the followed record, in the order of time.
  /** @param {Entry[]} stops */
  journey(stops) {
    const group = shape('g', { class: 'journey' });
    const points = stops
      .filter(({ item }) => this.shows(momentOf(item)))
      .map(({ lane, item }) => [this.x(momentOf(item)), this.middleOf(lane.group, lane.name) ?? 0]);
    group.append(shape('polyline', { points: points.join(' ') }));
    for (const [cx, cy] of points) {
      group.append(shape('circle', { cx, cy, r: 4.5 }));
    }
    return group;
  }
}

/**
 * @param {Lane} lane
 * @param {Period} period
 */
function itemsIn(lane, period) {
  return lane.items.filter((item) => item.from <= period.to && endOf(item) >= period.from);
}

/**
 * @param {Level} level
 * @param {number} time
 */
function levelAt(level, time) {
  return level.points.findLast(({ at }) => at <= time)?.value ?? 0;
}
