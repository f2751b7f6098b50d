// Helpers for the other scripts. Every text becomes a text node, and never markup.

function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    node.setAttribute(name, value);
  }
  node.append(...children);
  return node;
}

function element(tag, attributes = {}, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

function shape(tag, attributes = {}, ...children) {
  return fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
}

function button(text, action, attributes = {}) {
  const node = element('button', { type: 'button', ...attributes }, text);
  node.addEventListener('click', action);
  return node;
}

// unpack undoes pack in encode.go.
function unpack(packed) {
  const bytes = Uint8Array.from(atob(packed), (character) => character.charCodeAt(0));
  return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream('gzip'))).text();
}

// Times are nanoseconds.
const second = 1e9;

function seconds(time, digits = 4) {
  return `${(time / second).toFixed(digits)} s`;
}

function endOf(item) {
  return Math.max(item.from, item.to ?? item.from);
}

// momentOf is Item.Moment.
function momentOf(item) {
  return item.style === 'read' ? endOf(item) : item.from;
}

function clamp(value, least, most) {
  return Math.min(Math.max(value, least), most);
}
