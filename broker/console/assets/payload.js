// Shows keys, values and headers.
import {bytes, el, plural} from './format.js';
import {button, problem} from './forms.js';

const hexBytesMax = 64 << 10, colouredTokensMax = 20e3, indentMax = 40;

/** @param {Bytes} field */
const decode = field => Uint8Array.from(atob(field.data), c => c.charCodeAt(0));
/** @param {Uint8Array} data */
const hexOf = data => Array.from(data, byte => byte.toString(16).padStart(2, '0')).join(' ');

// encode returns the base64 of what was typed as text or hex, or null.
/**
 * @param {string} typed
 * @param {string} format
 * @param {string} what
 */
export function encode(typed, format, what) {
  if (format === 'null') return null;
  if (format !== 'hex') return btoa(Array.from(new TextEncoder().encode(typed), byte => String.fromCharCode(byte)).join(''));
  const digits = typed.replace(/\s/g, '');
  if (digits.length % 2 || /[^0-9a-f]/i.test(digits)) throw new Error(`write the ${what} as pairs of hex digits, such as 00 ff`);
  return btoa(digits.replace(/../g, pair => String.fromCharCode(parseInt(pair, 16))));
}

// asText returns null for binary data. A shortened field may end within a character.
/**
 * @param {Uint8Array} data
 * @param {number} size
 */
function asText(data, size) {
  try {
    const text = new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(data, {stream: data.length < size});
    // oxlint-disable-next-line no-control-regex -- control characters mark binary data
    return /[\0-\x08\x0b\x0c\x0e-\x1f]/.test(text) ? null : text;
  } catch {
    return null;
  }
}

// oxlint-disable-next-line no-control-regex -- it looks for them
const invisible = /[\0-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff\p{Cs}]/gu;

// visible spells out the characters that would hide or reorder text.
/** @param {string} text */
const visible = text => text.replace(invisible, c => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`);

// readable gives JSON its letters back, which many encoders write as escapes. The result means the same.
/** @param {string} json */
const readable = json => visible(json.replace(/\\(?:u([0-9a-f]{4})|.)/gi, (escape, digits) => {
  const code = parseInt(digits, 16);
  return code > 0x1f && code !== 0x22 && code !== 0x5c ? String.fromCharCode(code) : escape;
}));

/** @param {string} text */
const seemsJSON = text => /^\s*[[{"]/.test(text);

// brief is a field in one line.
/**
 * @param {Bytes | null} field
 * @returns {Element}
 */
export function brief(field) {
  if (field?.decoded) return brief(field.decoded);
  if (!field?.size) return el('i', {class: 'muted'}, field ? 'empty' : 'null');
  const data = decode(field), text = asText(data, field.size), more = data.length < field.size ? '…' : '';
  if (text !== null) return el('bdi', {}, (seemsJSON(text) ? readable(text) : visible(text)) + more);
  return el('span', {}, el('i', {class: 'muted'}, 'hex '), hexOf(data) + more);
}

// formatJSON works on the text, so numbers keep their digits and objects their order. It returns null unless text is an
// object, an array or a string.
/**
 * @param {string} text
 * @returns {Child[] | null}
 */
function formatJSON(text) {
  /** @type {string[]} */
  let tokens;
  try {
    if (!seemsJSON(text)) return null;
    JSON.parse(text);
    tokens = text.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g) ?? [];
  } catch {
    return null;
  }
  let depth = 0;
  const line = () => `\n${'  '.repeat(Math.min(depth, indentMax))}`, coloured = tokens.length <= colouredTokensMax;
  const pieces = tokens.map((token, i) => {
    if (token === '{' || token === '[') depth++;
    if (token === '}' || token === ']') depth--;
    if (token === '{' || token === '[' || token === ',') return token + line();
    if (token === '}' || token === ']') return line() + token;
    if (token === ':') return ': ';
    if ('{['.includes(token[0])) return token[0] + token.at(-1);
    const style = tokens[i + 1] === ':' ? 'name' : token[0] === '"' ? 'string' : 'literal';
    return coloured ? el('span', {class: style}, readable(token)) : readable(token);
  });
  return coloured ? pieces : [pieces.join('')];
}

/** @param {Uint8Array} data */
function hexDump(data) {
  const lines = [];
  for (let at = 0; at < data.length; at += 16) {
    const row = data.subarray(at, at + 16), letters = Array.from(row, b => b >= 32 && b < 127 ? String.fromCharCode(b) : '.');
    const columns = `${hexOf(row.subarray(0, 8))}  ${hexOf(row.subarray(8))}`;
    lines.push(`${at.toString(16).padStart(8, '0')}  ${columns.padEnd(48)}  ${letters.join('')}`);
  }
  return lines.join('\n');
}

// schemaNotes says with which schema a field was decoded, or why it was not.
/** @param {SchemaInfo | undefined} schema */
function schemaNotes(schema) {
  if (!schema) return [];
  if (schema.error) return [problem('warning', `not decoded with ${schema.error}`)];
  const name = `${schema.type} schema ${schema.guid ?? schema.id}${schema.message ? `, message ${schema.message}` : ''}`;
  const lacks = schema.unknownFields ? ` It leaves out ${plural(schema.unknownFields, 'field')} that the schema lacks.` : '';
  return [el('p', {}, `The JSON is decoded with ${name}.${lacks}`)];
}

// asJSON returns the field's JSON, from its schema if it has one, or null.
/**
 * @param {Bytes} field
 * @param {string | null} text
 * @returns {Child[] | null}
 */
function asJSON({decoded}, text) {
  if (!decoded) return text ? formatJSON(text) : null;
  const json = new TextDecoder().decode(decode(decoded));
  return formatJSON(json) ?? [readable(json)];
}

// payload shows a key or value as JSON, text or hex, whichever suits it first.
/**
 * @param {string} title
 * @param {Bytes | null} field
 * @param {() => unknown} download
 */
export function payload(title, field, download) {
  const bar = el('div', {class: 'bar'}, el('h2', {}, title, ' ', el('small', {}, field?.size || field?.schema ? bytes(field.size) : brief(field))));
  const node = el('section', {class: 'card payload'}, bar);
  if (!field?.size && !field?.schema) return node;
  const {size, decoded} = field;
  const data = decode(field), text = asText(data, size), json = asJSON(field, text);
  const content = el('pre', {tabindex: 0}), cut = el('p');
  /** @type {Record<string, () => Child[]>} */
  const formats = {
    ...json && {JSON: () => json},
    Text: () => [visible(text ?? new TextDecoder().decode(data))],
    Hex: () => [hexDump(data.subarray(0, hexBytesMax))],
  };
  const buttons = Object.keys(formats).map(name => button(name, () => show(name)));
  /** @param {string} name */
  function show(name) {
    const shown = Math.min(data.length, name === 'Hex' ? hexBytesMax : Infinity);
    content.className = name.toLowerCase();
    content.replaceChildren(...formats[name]());
    buttons.forEach(b => { b.ariaPressed = String(b.textContent === name); });
    cut.textContent = `This is the first ${bytes(shown)}. Download the ${title.toLowerCase()} to see the rest.`;
    cut.hidden = shown === size;
    if (name !== 'JSON' || !decoded) return;
    cut.textContent = `This is the beginning of ${bytes(decoded.size)} of JSON. “weir consume” shows the rest.`;
    cut.hidden = decode(decoded).length === decoded.size;
  }
  show(json ? 'JSON' : text === null ? 'Hex' : 'Text');
  bar.append(...buttons, button('Download', download));
  node.append(content, cut, ...schemaNotes(field.schema));
  return node;
}
