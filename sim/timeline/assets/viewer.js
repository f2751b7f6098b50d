// The shortest period that can be shown.
const shortestPeriod = 10_000;
// A press that moves further than this many pixels is a drag, and not a click.
const dragDistance = 4;
const narrowestPlot = 240;

// Viewer is one figure: its controls, and the period and the record that the reader has chosen. The export
// lets the type check name it, and tells that check that this file's await is in a module.
export class Viewer {
  /**
   * @param {HTMLElement} figure
   * @param {Chart} chart
   */
  constructor(figure, chart) {
    this.figure = figure;
    this.chart = chart;
    /** @type {Entry[]} */
    this.journey = [];
    /** @type {Set<Lane>} */
    this.revealed = new Set();
    // These have had an item in sight. They stay, or lanes would jump from under the pointer with every zoom.
    /** @type {Set<Lane>} */
    this.seen = new Set();
    /** @type {Choice | undefined} */
    this.chosen = undefined;
    this.period = chart.whole;
    this.plot = new Plot(chart, [], this.period, 0); // draw replaces it
    this.frame = 0;
    this.axis = shape('svg', { class: 'axis', 'aria-hidden': 'true' });
    this.lanes = shape('svg', { class: 'lanes', role: 'img', tabindex: 0, 'aria-label': 'The run as lanes' });
    this.tip = element('div', { class: 'tip', hidden: '' });
    this.allLanes = element('input', { type: 'checkbox' });
    this.hiddenLanes = element('span');
    this.followed = element('span', { class: 'followed' });
    this.inspector = new Inspector(this);
    const top = element('div', { class: 'top' }, this.controls(), this.axis);
    figure.replaceChildren(keyOf(chart), top, this.lanes, this.tip, this.inspector.node, captionOf(chart));
    this.listenToPointer();
    this.listenToKeys();
    this.trace(chart.record);
    this.show(chart.focus ?? chart.whole);
    // A figure within a closed <details> has no width until that opens.
    new ResizeObserver(() => this.drawSoon()).observe(figure);
  }

  controls() {
    const controls = element('div', { class: 'controls' },
      button('Zoom in', () => this.zoomByStep(0.5)),
      button('Zoom out', () => this.zoomByStep(2)),
      button('Whole run', () => this.show(this.chart.whole)));
    const { focus } = this.chart;
    if (focus) {
      controls.append(button('The failure', () => {
        this.seen.clear();
        this.show(focus);
      }));
    }
    const search = element('input', { type: 'search', placeholder: 'Find a record or any text', 'aria-label': 'Find' });
    const form = element('form', {}, search);
    form.addEventListener('submit', (event) => {
      event.preventDefault();
      this.find(search.value.trim());
    });
    this.allLanes.addEventListener('change', () => this.draw());
    controls.append(form, element('label', {}, this.allLanes, ' All lanes', this.hiddenLanes), this.followed);
    return controls;
  }

  /** @param {Period} period */
  show({ from, to }) {
    const { whole } = this.chart;
    const margin = Math.max((whole.to - whole.from) / 50, shortestPeriod);
    const length = clamp(to - from, shortestPeriod, whole.to - whole.from + 2 * margin);
    // The end of a run has room after it, because a failure is found there.
    const start = clamp(from, whole.from - margin, whole.to + Math.max(margin, length / 8) - length);
    this.period = { from: start, to: start + length };
    this.draw();
  }

  /**
   * @param {number} factor
   * @param {number} around This time keeps its place on the screen.
   */
  zoom(factor, around) {
    const { from, to } = this.period;
    if (factor < 1 && to - from <= shortestPeriod) {
      return;
    }
    this.show({ from: around - (around - from) * factor, to: around + (to - around) * factor });
  }

  // zoomByStep centres on the chosen item, unless the reader has moved on from it.
  /** @param {number} factor */
  zoomByStep(factor) {
    const { from, to } = this.period;
    const middle = this.chosen && this.plot.shows(this.chosen.time) ? this.chosen.time : (from + to) / 2;
    const half = Math.max((to - from) * factor, shortestPeriod) / 2;
    this.show({ from: middle - half, to: middle + half });
  }

  /** @param {number} time */
  pan(time) {
    this.show({ from: this.period.from + time, to: this.period.to + time });
  }

  /** @param {number[]} times */
  zoomTo(times) {
    const from = times.reduce((a, b) => Math.min(a, b));
    const to = times.reduce((a, b) => Math.max(a, b));
    const margin = Math.max((to - from) / 10, stopMargin);
    this.show({ from: from - margin, to: to + margin });
  }

  /**
   * @param {Lane} lane
   * @param {Item} item
   * @param {number} margin
   */
  reveal(lane, item, margin) {
    const time = momentOf(item);
    this.revealed.add(lane);
    this.chosen = { lane, item, time };
    this.show({ from: time - margin, to: time + margin });
    this.lanes.querySelector('.chosen')?.scrollIntoView({ block: 'center' });
  }

  /**
   * @param {(entry: Entry) => boolean | undefined} matches
   * @returns {Entry[]}
   */
  entries(matches) {
    const entries = this.chart.lanes
      .filter((lane) => !lane.isSummary)
      .flatMap((lane) => lane.items.map((item) => ({ lane, item })).filter(matches));
    return entries.toSorted((a, b) => momentOf(a.item) - momentOf(b.item));
  }

  /** @param {string | undefined} record */
  stopsOf(record) {
    return record === undefined ? [] : this.entries(({ item }) => item.records?.includes(record));
  }

  // trace draws a record's journey, and follow also lists it.
  /** @param {string | undefined} record */
  trace(record) {
    this.journey = this.stopsOf(record);
    this.followed.replaceChildren();
    if (record !== undefined) {
      const text = `The pink line follows record ${record}`;
      this.followed.append(button(text, () => this.follow(record), { class: 'link' }));
    }
  }

  /**
   * @param {string | undefined} record
   * @param {Item} [item]
   */
  follow(record, item) {
    this.trace(record);
    if (item !== this.chosen?.item) {
      this.chosen = undefined;
    }
    if (record === undefined && !item) {
      this.inspector.close();
    } else if (record !== undefined) {
      this.inspector.showJourney(record, this.journey, item);
    }
    this.draw();
  }

  /** @param {string} text */
  find(text) {
    const record = [text, `"${text}"`].find((name) => this.stopsOf(name).length > 0);
    this.follow(record);
    if (record !== undefined) {
      this.zoomTo(this.journey.map(({ item }) => momentOf(item)));
    } else if (text !== '') {
      this.inspector.showMatches(text, this.entries(matcherOf(text)));
    }
  }

  /**
   * @param {Lane | undefined} lane
   * @param {Item | undefined} item
   * @param {number} time
   */
  select(lane, item, time) {
    this.chosen = lane && item && { lane, item, time: clamp(time, item.from, endOf(item)) };
    this.follow(item?.records?.[0], item);
    if (lane && item && !item.records) {
      this.inspector.showItem(lane, item);
    }
  }

  // visibleLanes leaves out the lanes in which nothing has happened in sight, and counts the hidden minor ones.
  visibleLanes() {
    const wanted = new Set([...this.revealed, ...this.journey.map(({ lane }) => lane)]);
    /** @param {Lane} lane */
    const hasStep = (lane) => this.chart.steps.some((step) => step.group === lane.group && step.lane === lane.name);
    /** @param {Lane} lane */
    const isMajor = (lane) => this.allLanes.checked || !lane.isMinor || hasStep(lane);
    for (const lane of this.chart.lanes) {
      if (!this.seen.has(lane) && (lane.level || itemsIn(lane, this.period).length > 0)) {
        this.seen.add(lane);
      }
    }
    const active = this.chart.lanes
      .filter((lane) => wanted.has(lane) || this.seen.has(lane))
      .filter((lane) => !lane.isSummary || !this.allLanes.checked);
    const shown = active.filter((lane) => wanted.has(lane) || isMajor(lane));
    return { shown, hidden: active.length - shown.length };
  }

  drawSoon() {
    cancelAnimationFrame(this.frame);
    this.frame = requestAnimationFrame(() => this.draw());
  }

  draw() {
    this.tip.hidden = true;
    const { shown, hidden } = this.visibleLanes();
    this.hiddenLanes.textContent = hidden > 0 ? ` (${hidden} hidden)` : '';
    this.plot = new Plot(this.chart, shown, this.period, Math.max(this.figure.clientWidth, narrowestPlot));
    this.plot.drawAxis(this.axis);
    this.plot.drawLanes(this.lanes, this.journey, this.chosen);
    this.figure.dataset.from = String(this.period.from);
    this.figure.dataset.to = String(this.period.to);
  }

  /** @param {MouseEvent} event */
  locate(event) {
    const box = this.lanes.getBoundingClientRect();
    const x = event.clientX - box.left;
    const row = this.plot.rowAt(event.clientY - box.top);
    const items = row && x >= this.plot.left ? this.plot.itemsAt(row, x) : [];
    return { x, time: this.plot.time(x), lane: row?.lane, items };
  }

  // holdStill keeps the lane under the pointer in its place, although an action may add lanes above it.
  /**
   * @param {MouseEvent} event
   * @param {() => void} action
   */
  holdStill(event, action) {
    const { lane } = this.locate(event);
    const topOfLane = () => this.lanes.getBoundingClientRect().top + (this.plot.rowOf(lane)?.top ?? NaN);
    const before = topOfLane();
    action();
    const shift = topOfLane() - before;
    if (!Number.isNaN(shift)) {
      window.scrollBy(0, shift);
    }
  }

  listenToPointer() {
    /** @type {{ x: number, isDrag: boolean } | undefined} */
    let press;
    this.lanes.addEventListener('pointerdown', (event) => {
      press = { x: event.clientX, isDrag: false };
    });
    window.addEventListener('pointermove', (event) => {
      if (press && (press.isDrag || Math.abs(event.clientX - press.x) > dragDistance)) {
        const distance = this.plot.time(press.x) - this.plot.time(event.clientX);
        this.holdStill(event, () => this.pan(distance));
        press = { x: event.clientX, isDrag: true };
      }
    });
    window.addEventListener('pointerup', (event) => {
      if (press && !press.isDrag) {
        const { lane, items, time } = this.locate(event);
        this.holdStill(event, () => this.select(lane, items[0], time));
      }
      press = undefined;
    });
    window.addEventListener('pointercancel', () => {
      press = undefined;
    });
    this.lanes.addEventListener('pointermove', (event) => this.describe(event));
    this.lanes.addEventListener('pointerleave', () => {
      this.tip.hidden = true;
    });
    this.lanes.addEventListener('dblclick', (event) => {
      this.holdStill(event, () => this.zoom(0.25, this.chosen?.time ?? this.locate(event).time));
    });
    this.lanes.addEventListener('wheel', (event) => {
      // A plain wheel scrolls the page, which can be much longer than the screen. A pinch comes with ctrlKey too.
      if (event.ctrlKey || event.metaKey) {
        event.preventDefault();
        const factor = Math.exp(clamp(event.deltaY, -60, 60) / 100);
        this.holdStill(event, () => this.zoom(factor, this.locate(event).time));
      }
    }, { passive: false });
  }

  listenToKeys() {
    const stride = () => (this.period.to - this.period.from) / 5;
    const actions = new Map([
      ['+', () => this.zoomByStep(0.5)],
      ['=', () => this.zoomByStep(0.5)],
      ['-', () => this.zoomByStep(2)],
      ['ArrowLeft', () => this.pan(-stride())],
      ['ArrowRight', () => this.pan(stride())],
      ['Escape', () => this.follow(undefined)],
    ]);
    this.lanes.addEventListener('keydown', (event) => {
      const action = actions.get(event.key);
      if (action && !event.ctrlKey && !event.metaKey) {
        event.preventDefault();
        action();
      }
    });
  }

  /** @param {MouseEvent} event */
  describe(event) {
    const { x, time, lane, items } = this.locate(event);
    const lines = items.slice(0, 3).map((item) => `${seconds(momentOf(item))}  ${item.text}`);
    if (lane && x < this.plot.left) {
      lines.push(lane.about ? `${lane.name}: ${lane.about}` : lane.name);
    } else if (lane?.level) {
      lines.push(`${lane.level.unit}: ${levelAt(lane.level, time).toLocaleString('en')}`);
    }
    this.tip.hidden = lines.length === 0;
    this.tip.replaceChildren(...lines.map((line) => element('div', {}, line)));
    const rightmost = Math.max(0, window.innerWidth - this.tip.offsetWidth - 24);
    this.tip.style.left = `${Math.min(event.clientX + 14, rightmost)}px`;
    this.tip.style.top = `${Math.min(event.clientY + 16, window.innerHeight - this.tip.offsetHeight - 4)}px`;
  }
}

// matcherOf returns a test for the items that have every word of a search, in any case. An item also has the name of
// its lane, and the words for its style.
/** @param {string} search */
function matcherOf(search) {
  const words = search.toLowerCase().split(/\s+/u);
  return (/** @type {Entry} */ { lane, item }) => {
    /** @type {Appearance} */
    const style = styles[item.style];
    const text = `${lane.name} ${item.text} ${style.words ?? ''}`.toLowerCase();
    return words.every((word) => text.includes(word));
  };
}

// addSummaries adds each lane that minor lanes name as their summary, before the first of those.
/** @param {Chart} chart */
function addSummaries(chart) {
  const summed = chart.lanes.filter((lane) => lane.summary);
  for (const [name = '', lanes] of Map.groupBy(summed, (lane) => lane.summary)) {
    const items = lanes.flatMap((lane) => lane.items).toSorted((a, b) => a.from - b.from);
    chart.lanes.splice(chart.lanes.indexOf(lanes[0]), 0, { group: lanes[0].group, name, items, isSummary: true });
  }
}

/** @param {HTMLElement} figure */
async function loadChart(figure) {
  /** @type {Chart} */
  const chart = JSON.parse(await unpack(figure.dataset.chart ?? ''));
  chart.lanes ??= [];
  chart.steps ??= [];
  /** @type {Set<string | undefined>} */
  const leaders = new Set();
  for (const lane of chart.lanes) {
    lane.items ??= [];
    if (lane.level) {
      lane.level.points ??= [];
    }
    lane.items.filter((item) => item.style === 'leader').forEach((item) => leaders.add(item.label));
  }
  chart.leaders = [...leaders].toSorted();
  addSummaries(chart);
  return chart;
}

// linkSteps lets a click on a step of the page's list zoom to it.
/** @param {Viewer} viewer */
function linkSteps(viewer) {
  document.querySelectorAll('ol.steps > li').forEach((node, index) => {
    const time = node.querySelector('time');
    time?.replaceChildren(button(time.textContent, () => {
      viewer.zoomTo([viewer.chart.steps[index].at]);
      viewer.figure.scrollIntoView();
    }, { class: 'link' }));
  });
}

// Porcupine's picture can be a hundred screens wide, so it opens at its first error. The escapes keep the tags of that
// script from ending this one.
const jumpToError = `\x3cscript>document.querySelector('#jump-link')?.dispatchEvent(new Event('click'))\x3c/script>`;

/** @param {HTMLIFrameElement} frame */
function fillWhenSeen(frame) {
  const observer = new IntersectionObserver(async (entries) => {
    if (entries.some((entry) => entry.isIntersecting)) {
      observer.disconnect();
      frame.srcdoc = (await unpack(frame.dataset.page ?? '')) + jumpToError;
    }
  });
  observer.observe(frame);
}

/** @type {NodeListOf<HTMLIFrameElement>} */
const pictures = document.querySelectorAll('iframe.porcupine');
pictures.forEach(fillWhenSeen);
/** @type {NodeListOf<HTMLElement>} */
const figures = document.querySelectorAll('figure.timeline');
for (const figure of figures) {
  linkSteps(new Viewer(figure, await loadChart(figure)));
}
