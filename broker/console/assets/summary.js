// The parts of a view that show the cluster's summary.
import {el, patch, tile} from './format.js';

/**
 * @param {(summary: Summary) => Tile[]} describe
 * @returns {Part}
 */
export function tiles(describe) {
  const node = el('div', {class: 'tiles'});
  return {node, show: summary => patch(node, describe(summary).map(tile))};
}

/**
 * @param {string} title
 * @param {(summary: Summary) => string[]} list
 * @returns {Part}
 */
export function notes(title, list) {
  const items = el('ul');
  return {
    node: el('section', {class: 'card notes'}, el('h2', {}, title), items),
    show: summary => patch(items, list(summary).map(line => el('li', {}, line))),
  };
}
