// The place of each style within a lane, as shares of the lane's height, and its words in the legend. Later styles are
// drawn over earlier ones.
/** @satisfies {Record<string, Appearance>} */
const styles = {
  fault: { top: 0.15, bottom: 0.85, least: 4, legend: 'fault' },
  note: { top: 0.3, bottom: 0.7, legend: 'log line or other event' },
  unknown: { top: 0.62, bottom: 0.9, legend: 'outcome unknown' },
  succeeded: { top: 0.15, bottom: 0.6, legend: 'request succeeded' },
  read: { top: 0.15, bottom: 0.6, legend: 'records read' },
  failed: { top: 0.62, bottom: 0.9, legend: 'request failed' },
  leaderless: { top: 0.06, bottom: 0.6, legend: 'no running leader' },
  leader: { top: 0.06, bottom: 0.6, legend: 'leader' },
  gap: { top: 0.72, bottom: 0.86, legend: 'gap in acknowledgements' },
  ack: { top: 0.64, bottom: 0.94, legend: 'write acknowledged' },
  running: { top: 0.35, bottom: 0.65, legend: 'node runs' },
  event: { top: 0.12, bottom: 0.88, least: 3, legend: 'start, move, seal, fencing or takeover' },
  death: { top: 0.05, bottom: 0.95, least: 3, legend: 'node dies or stops' },
  pending: { top: 0.1, bottom: 0.7, legend: 'pending upload' },
  write: { top: 0.72, bottom: 0.96, legend: 'durable in a WAL' },
  upload: { top: 0.2, bottom: 0.8, legend: 'object uploaded' },
  commit: { top: 0.2, bottom: 0.8, legend: 'upload committed' },
  delete: { top: 0.2, bottom: 0.8, legend: 'deleted' },
};

const leaderTones = 6;

/** @param {Chart} chart */
function legendOf(chart) {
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
  const names = element('dl');
  for (const { name, about } of chart.lanes) {
    if (about) {
      names.append(element('div', {}, element('dt', {}, name), element('dd', {}, about)));
    }
  }
  return element('figcaption', {}, key, names);
}
