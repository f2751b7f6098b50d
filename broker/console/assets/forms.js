// Forms and dialogs.
import {el, sentence} from './format.js';

/**
 * @param {string} label
 * @param {() => unknown} onclick
 * @param {Attributes} attributes
 */
export function button(label, onclick, attributes = {}) {
  return Object.assign(el('button', {type: 'button', ...attributes}, label), {onclick});
}

/** @type {(name: string, attributes?: Attributes) => Tag<'input'>} */
export const input = (name, attributes = {}) => el('input', {name, autocomplete: 'off', spellcheck: 'false', ...attributes});
/** @type {(name: string, attributes?: Attributes) => Tag<'textarea'>} */
export const textarea = (name, attributes) => el('textarea', {name, spellcheck: 'false', ...attributes});

// select takes an object of values and their labels.
/**
 * @param {string} name
 * @param {Record<string, string>} options
 * @param {string | null} chosen
 * @param {Attributes} attributes
 */
export function select(name, options, chosen, attributes = {}) {
  const node = el('select', {name, ...attributes}, ...Object.entries(options).map(([value, label]) => el('option', {value}, label)));
  if (chosen !== null && Object.hasOwn(options, chosen)) node.value = chosen;
  return node;
}

/** @type {(label: string, control: Element, hint?: string) => Element} */
export const field = (label, control, hint) =>
  el('label', {class: 'field'}, el('span', {}, label), control, ...hint ? [el('small', {}, hint)] : []);

/** @type {(severity: 'warning' | 'critical', message: string) => Element} */
export const problem = (severity, message) => el('p', {class: `problem ${severity}`, role: 'alert'}, sentence(message));

// announce confirms a change below the page's heading, until the next one or the next page.
/** @param {string} message */
export function announce(message) {
  document.querySelector('main > .problem.good')?.remove();
  const node = el('p', {class: 'problem good', role: 'status'}, message);
  document.querySelector('main h1')?.after(node);
  node.scrollIntoView({block: 'nearest'});
}

// consent enables a button only while its box is ticked.
/** @param {Tag<'button'>} confirm */
function consent(confirm) {
  const box = el('input', {type: 'checkbox'});
  box.onchange = () => { confirm.disabled = !box.checked; };
  return el('label', {}, box, ' I have checked, and want to send it again');
}

// No form has a control for files, so all values are strings.
/** @param {Tag<'form'>} node */
export const valuesOf = node => /** @type {Record<string, string>} */ (Object.fromEntries(new FormData(node)));

// form calls submit with its values, once at a time, and shows the error that it throws. After an unknown outcome, it
// submits again only with the user's consent.
/**
 * @param {string} title
 * @param {Child[]} children
 * @param {string} label
 * @param {Submit} submit
 * @param {Element[]} otherButtons
 */
export function form(title, children, label, submit, otherButtons = []) {
  const failure = el('div', {hidden: ''}), confirm = el('button', {class: 'primary'}, label);
  const node = el('form', {class: 'stack', method: 'post'}, el('h2', {}, title), ...children, failure,
    el('div', {class: 'row end'}, ...otherButtons, confirm));
  node.onsubmit = async event => {
    event.preventDefault();
    confirm.disabled = failure.hidden = true;
    try {
      await submit(valuesOf(node), confirm);
    } catch (thrown) {
      const error = /** @type {Failure} */ (thrown);
      failure.replaceChildren(problem('critical', error.message));
      failure.hidden = false;
      if (error.unknownOutcome) {
        failure.append(consent(confirm));
        return;
      }
    }
    confirm.disabled = false;
  };
  return node;
}

// dialog shows a form. Unless submit returns false, the dialog then closes and the page's data is loaded again.
/**
 * @param {string} title
 * @param {Child[]} children
 * @param {string} label
 * @param {Submit} submit
 */
export function dialog(title, children, label, submit) {
  const node = el('dialog', {class: 'card', 'aria-label': title});
  node.append(form(title, children, label, async (...args) => {
    if (await submit(...args) === false) return;
    node.close();
    dispatchEvent(new Event('changed'));
  }, [button('Cancel', () => node.close())]));
  node.onclose = () => node.remove();
  document.body.append(node);
  node.showModal();
  return node;
}

// pairs parses lines of the form name=value.
/** @type {(lines: string, what: string) => [name: string, value: string][]} */
export const pairs = (lines, what) => lines.split(/\r?\n/).filter(line => line.trim()).map(line => {
  const at = line.indexOf('=');
  if (at < 1) throw new Error(`write each ${what} as name=value, on a line of its own`);
  return [line.slice(0, at).trim(), line.slice(at + 1)];
});

export const positionHint = 'start, end, an offset, -N for the last N, a time such as 2026-01-31 12:00, or an age such as 2h';

// position reads a time without a zone as the page shows times, in the browser's zone.
/** @param {string} typed */
export function position(typed) {
  const [, day, time = '00:00'] = typed.trim().match(/^(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d[\d:.]*))?$/) ?? [];
  return day && new Date(`${day}T${time}`).toJSON() || typed;
}
