// Forms and dialogs.
import {el, sentence} from './format.js';

export function button(label, onclick, attributes = {}) {
  return Object.assign(el('button', {type: 'button', ...attributes}, label), {onclick});
}

export const input = (name, attributes = {}) => el('input', {name, autocomplete: 'off', spellcheck: 'false', ...attributes});
export const textarea = (name, attributes) => el('textarea', {name, spellcheck: 'false', ...attributes});

// select takes an object of values and their labels.
export function select(name, options, value, attributes = {}) {
  const node = el('select', {name, ...attributes}, ...Object.entries(options).map(([value, label]) => el('option', {value}, label)));
  if (Object.hasOwn(options, value)) node.value = value;
  return node;
}

export const field = (label, control, hint) =>
  el('label', {class: 'field'}, el('span', {}, label), control, ...hint ? [el('small', {}, hint)] : []);

export const problem = (severity, message) => el('p', {class: `problem ${severity}`, role: 'alert'}, sentence(message));

// consent enables a button only while its box is ticked.
function consent(confirm) {
  const box = Object.assign(el('input', {type: 'checkbox'}), {onchange: () => { confirm.disabled = !box.checked; }});
  return el('label', {}, box, ' I have checked, and want to send it again');
}

// form calls submit with its values, once at a time, and shows the error that it throws. After an unknown outcome, it
// submits again only with the user's consent.
export function form(title, children, label, submit, otherButtons = []) {
  const failure = el('div', {hidden: ''}), confirm = el('button', {class: 'primary'}, label);
  const node = el('form', {class: 'stack', method: 'post'}, el('h2', {}, title), ...children, failure,
    el('div', {class: 'row end'}, ...otherButtons, confirm));
  node.onsubmit = async event => {
    event.preventDefault();
    confirm.disabled = failure.hidden = true;
    try {
      await submit(Object.fromEntries(new FormData(node)), confirm);
    } catch (error) {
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
export const pairs = (lines, what) => lines.split(/\r?\n/).filter(line => line.trim()).map(line => {
  const at = line.indexOf('=');
  if (at < 1) throw new Error(`write each ${what} as name=value, on a line of its own`);
  return [line.slice(0, at).trim(), line.slice(at + 1)];
});

export const positionHint = 'start, end, an offset, -N for the last N, a time such as 2026-01-31 12:00, or an age such as 2h';

// position reads a time without a zone as the page shows times, in the browser's zone.
export function position(typed) {
  const [, day, time = '00:00'] = typed.trim().match(/^(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d[\d:.]*))?$/) ?? [];
  return day && new Date(`${day}T${time}`).toJSON() || typed;
}
