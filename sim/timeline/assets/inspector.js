// The inspector lists at most this many items, and this many records of one item.
const listedItems = 200;
const listedRecords = 60;
// The stops of a record lie milliseconds apart, but the causes and effects of a crash take seconds.
const stopMargin = second / 200;
const matchMargin = 2 * second;

// Inspector is the panel under the chart. It shows an item, the journey of a record, or the results of a search.
class Inspector {
  /** @param {import('./viewer.js').Viewer} viewer */
  constructor(viewer) {
    this.viewer = viewer;
    this.node = element('div', { class: 'inspector', role: 'region', 'aria-live': 'polite', hidden: '' });
  }

  /**
   * @param {string} title
   * @param {...Node} content
   */
  open(title, ...content) {
    const close = button('Close', () => this.viewer.follow(undefined));
    this.node.replaceChildren(element('p', { class: 'title' }, element('b', {}, title), close), ...content);
    this.node.hidden = false;
    this.node.scrollTop = 0;
  }

  close() {
    this.node.hidden = true;
  }

  /**
   * @param {Lane} lane
   * @param {Item} item
   */
  showItem(lane, item) {
    const end = endOf(item) > item.from ? ` to ${seconds(endOf(item), 6)}` : '';
    this.open(`${lane.name}, ${seconds(item.from, 6)}${end}`, element('p', {}, item.text), this.recordsOf(item));
  }

  // showJourney also offers the other records of the item through which the reader has come.
  /**
   * @param {string} record
   * @param {Entry[]} stops
   * @param {Item} [item]
   */
  showJourney(record, stops, item) {
    const zoom = button('Zoom to it', () => this.viewer.zoomTo(stops.map((stop) => momentOf(stop.item))));
    this.open(`Record ${record}`, this.list(stops, stopMargin));
    this.node.firstElementChild?.append(zoom);
    if (item?.records && item.records.length > 1) {
      this.node.append(this.recordsOf(item));
    }
  }

  /**
   * @param {string} text
   * @param {Entry[]} matches
   */
  showMatches(text, matches) {
    const title = matches.length > 0 ? `Items with “${text}”: ${matches.length}` : `No item mentions “${text}”.`;
    this.open(title, this.list(matches, matchMargin));
  }

  /**
   * @param {Entry[]} entries
   * @param {number} margin The time to show on each side of an item that is clicked.
   */
  list(entries, margin) {
    const list = element('ol');
    for (const { lane, item } of entries.slice(0, listedItems)) {
      const reveal = () => this.viewer.reveal(lane, item, margin);
      const time = button(seconds(momentOf(item), 6), reveal, { class: 'link' });
      list.append(element('li', {}, time, element('span', {}, item.text)));
    }
    if (entries.length > listedItems) {
      list.append(element('li', {}, `${entries.length - listedItems} more are not listed.`));
    }
    return list;
  }

  /** @param {Item} item */
  recordsOf(item) {
    const records = item.records ?? [];
    const list = element('p', { class: 'records' }, records.length > 0 ? 'Follow a record of the selected item: ' : '');
    for (const record of records.slice(0, listedRecords)) {
      list.append(button(record, () => this.viewer.follow(record, item), { class: 'link' }), ' ');
    }
    if (records.length > listedRecords) {
      list.append(`and ${records.length - listedRecords} more, which the search finds by name.`);
    }
    return list;
  }
}
