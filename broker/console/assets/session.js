// Who uses the page. A change is announced by the event "session".
import {el, sentence, text} from './format.js';
import {button, dialog, field, form, input} from './forms.js';
import {get, keepSecret, post} from './table.js';

/** @type {Session} */
export let session = {access: 'unknown'};
/** @type {Promise<Failure | null> | null} */
let checking = null;
let changes = 0, ended = false;

export const canAct = () => session.access === 'user' || session.access === 'anonymous';

// The operator's views need the HTTP token, if there is one, and would show a confined user more than Kafka does.
export const seesCluster = () => !location.pathname.endsWith('/login') && (session.access !== 'user' || session.operator);

/** @param {Session} next */
function change(next) {
  if (JSON.stringify(next) === JSON.stringify(session)) return;
  session = next;
  changes++;
  dispatchEvent(new Event('session'));
}

async function check() {
  const before = changes;
  try {
    const next = await get('user/session');
    if (before !== changes) return null; // a login or logout has overtaken it
    ended ||= session.access === 'user' && next.access === 'login';
    change(next);
  } catch (thrown) {
    const error = /** @type {Failure} */ (thrown);
    if (session.access === 'unknown') change({access: 'unknown', reason: sentence(error.message)});
    return error;
  } finally {
    checking = null;
  }
  return null;
}

// loadSession returns its error, if any.
export const loadSession = () => checking ??= check();

const credentials = () => [
  field('User', input('user', {autocomplete: 'username', autocapitalize: 'none', autofocus: ''})),
  field('Password', input('password', {type: 'password', autocomplete: 'current-password', required: ''})),
];

/** @param {Record<string, string>} values */
async function logIn(values) {
  const {secret, ...next} = await post('user/login', {}, values);
  keepSecret(secret);
  ended = false;
  change(next);
}

async function logOut() {
  try {
    change(await post('user/logout', {}, {}));
  } catch (thrown) {
    const error = /** @type {Failure} */ (thrown);
    alert(`You are still logged in: ${error.message}.`);
  }
}

// loginPart stands in for a view that needs a user.
/** @returns {Part} */
export function loginPart() {
  if (session.access !== 'login') return {node: el('p', {class: 'card empty'}, session.reason ?? 'Loading…')};
  const why = ended ? 'Your session has ended, or your password or tenant has changed.'
    : 'Use the name and password of a weir user. Its ACLs decide what you can see and change.';
  return {node: el('section', {class: 'card login'}, form('Log in', [el('p', {class: 'muted'}, why), ...credentials()], 'Log in', logIn))};
}

export function accountControls() {
  if (session.access === 'user') {
    const tenant = session.tenant ? [el('span', {class: 'badge', title: 'Tenant'}, session.tenant)] : [];
    return [el('b', {}, text(session.user)), ...tenant, button('Log out', logOut)];
  }
  const offered = session.access === 'login' && seesCluster();
  return offered ? [button('Log in', () => dialog('Log in', credentials(), 'Log in', logIn), {class: 'primary'})] : [];
}
