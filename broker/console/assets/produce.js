// The form that produces a record.
import {el} from './format.js';
import {dialog, field, input, pairs, problem, select, textarea, valuesOf} from './forms.js';
import {encode} from './payload.js';
import {alter, get} from './table.js';

/** @typedef {{node: Element, offerSchema: (found: DefaultSchema) => void}} PartControls */

/**
 * @param {string} topic
 * @param {string} label
 * @param {Tag<'input' | 'textarea'>} control
 * @param {string} format
 * @returns {PartControls}
 */
function partControls(topic, label, control, format) {
  const part = control.name, subject = `${topic}-${part}`;
  const formats = select(`${part}Format`, {text: 'Text', hex: 'Hex', null: 'Null'}, format, {'aria-label': 'Format'});
  const schema = field(`${label} schema`, input(`${part}Schema`, {placeholder: subject}),
    'A subject, SUBJECT:VERSION, or an id.');
  const message = field('Protobuf message', input(`${part}Message`, {placeholder: 'The first'}));
  const choice = el('div', {class: 'row even', hidden: ''}, schema, message), note = el('div', {hidden: ''});
  let usual = 'text', chosen = false;
  /** @param {string} value */
  const setFormat = value => {
    formats.value = value;
    choice.hidden = value !== 'schema';
  };
  control.oninput = () => { if (formats.value === 'null') setFormat(usual); };
  formats.onchange = () => {
    chosen = true;
    setFormat(formats.value);
    if (formats.value === 'null') control.value = '';
  };
  // The topic's schema is the default, because a record without it would stop the topic's consumers.
  /** @param {DefaultSchema} found */
  function offerSchema(found) {
    formats.append(el('option', {value: 'schema'}, 'JSON to schema'));
    if (!found.schema && !found.error) return;
    usual = 'schema';
    if (!chosen && formats.value === 'text') setFormat(usual);
    note.replaceChildren(found.error ? problem('warning', found.error) : el('small', {}, `${subject} has ${found.schema}.`));
    note.hidden = false;
  }
  return {node: el('div', {class: 'stack close'}, field(label, el('div', {class: 'row'}, control, formats)), note, choice), offerSchema};
}

/**
 * @param {Record<string, string>} values
 * @param {'key' | 'value'} part
 */
const choiceOf = (values, part) => values[`${part}Format`] === 'schema'
  ? {schema: values[`${part}Schema`].trim(), message: values[`${part}Message`].trim()} : null;

/**
 * @param {string} topic
 * @param {(stored: Stored) => void} done
 */
export function produce(topic, done) {
  const key = partControls(topic, 'Key', input('key'), 'null');
  const value = partControls(topic, 'Value', textarea('value', {rows: 7, autofocus: ''}), 'text');
  async function offerSchemas() {
    const found = await get('user/schemas', {topic});
    if (!found) return;
    key.offerSchema(found.key);
    value.offerSchema(found.value);
  }
  let lookup = offerSchemas();
  lookup.catch(() => {}); // the submission reports it
  dialog(`Produce to ${topic}`, [
    key.node, value.node,
    field('Headers', textarea('headers', {rows: 2, placeholder: 'name=value'}), 'One on each line.'),
    field('Partition', input('partition', {type: 'number', min: 0, max: 2 ** 31 - 1, placeholder: 'By the key’s hash, or any'})),
  ], 'Produce', async (_, confirm) => {
    lookup = lookup.catch(offerSchemas); // no record is sent in ignorance of the topic's schema
    await lookup;
    const v = valuesOf(/** @type {Tag<'form'>} */ (confirm.form)); // the lookup may have changed the formats
    done(await alter('user/produce', {topic}, {
      key: encode(v.key, v.keyFormat, 'key'), value: encode(v.value, v.valueFormat, 'value'),
      keySchema: choiceOf(v, 'key'), valueSchema: choiceOf(v, 'value'),
      headers: pairs(v.headers, 'header').map(([name, text]) => ({key: name, value: encode(text, 'text', 'header')})),
      partition: v.partition === '' ? null : Number(v.partition),
    }, 'the record may or may not have been stored; check the topic before you try again'));
  });
}
