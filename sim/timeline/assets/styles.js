// The place of each style within a lane, as shares of the lane's height, and its words in the legend. Later styles are
// drawn over earlier ones.
/** @satisfies {Record<string, Appearance>} */
const styles = {
  fault: { top: 0.15, bottom: 0.85, least: 4, legend: 'fault', words: 'faults' },
  note: { top: 0.3, bottom: 0.7, legend: 'log line or other event' },
  unknown: { top: 0.62, bottom: 0.9, legend: 'outcome unknown', words: 'unknown timeouts' },
  succeeded: { top: 0.15, bottom: 0.6, legend: 'request succeeded' },
  read: { top: 0.15, bottom: 0.6, legend: 'records read' },
  failed: { top: 0.62, bottom: 0.9, legend: 'request failed', words: 'failed failures errors' },
  leaderless: { top: 0.06, bottom: 0.6, legend: 'no running leader', words: 'leaderless' },
  leader: { top: 0.06, bottom: 0.6, legend: 'leader' },
  gap: { top: 0.72, bottom: 0.86, legend: 'gap in acknowledgements', words: 'gaps' },
  ack: { top: 0.64, bottom: 0.94, legend: 'write acknowledged' },
  running: { top: 0.35, bottom: 0.65, legend: 'node runs' },
  event: { top: 0.12, bottom: 0.88, least: 3, legend: 'start, move, seal, fencing or takeover' },
  death: { top: 0.05, bottom: 0.95, least: 3, legend: 'node crashes or stops', words: 'crashes crashed dies death' },
  pending: { top: 0.1, bottom: 0.7, legend: 'pending upload' },
  write: { top: 0.72, bottom: 0.96, legend: 'durable in a WAL' },
  upload: { top: 0.2, bottom: 0.8, legend: 'object uploaded', words: 'uploaded' },
  commit: { top: 0.2, bottom: 0.8, legend: 'upload committed' },
  delete: { top: 0.2, bottom: 0.8, legend: 'deleted' },
};

const leaderTones = 6;

// keyOf explains the colours that a chart has. On a narrow screen that takes many lines, so it begins closed there.
/** @param {Chart} chart */
function keyOf(chart) {
  /** @type {Set<string | undefined>} */
  const used = new Set();
  for (const lane of chart.lanes) {
    used.add(lane.level?.style);
    lane.items.forEach((item) => used.add(item.style));
  }
  const key = element('p', { class: 'key' });
  for (const [name, style] of Object.entries(styles)) {
    if (used.has(name)) {
      key.append(element('span', {}, element('i', { class: `is-${name}` }), style.legend), ' ');
    }
  }
  const help = element('p', { class: 'key' },
    'Click an item to follow its record. Drag to move. Ctrl and the wheel, a double click, or + and − zoom.');
  const details = element('details', { class: 'legend' }, element('summary', {}, 'Legend'), key, help);
  details.open = window.innerWidth >= narrowWidth;
  return details;
}

// captionOf explains the names of the lanes.
/** @param {Chart} chart */
function captionOf(chart) {
  const names = element('dl');
  for (const { name, about } of chart.lanes) {
    if (about) {
      names.append(element('div', {}, element('dt', {}, name), element('dd', {}, about)));
    }
  }
  return element('figcaption', {}, names);
}
