// The steps of TestUserViewsInChromium. They run in the page, in order.
const all = selector => [...document.querySelectorAll(selector)];
const scope = () => document.querySelector('dialog[open]') ?? document.body;

async function until(what, condition) {
  for (const deadline = Date.now() + 60e3; !condition();) {
    if (Date.now() > deadline) throw new Error(`waited for ${what} in: ${scope().innerText.slice(0, 1500)}`);
    await new Promise(resolve => setTimeout(resolve, 100));
  }
  return condition();
}

const see = text => until(text, () => scope()?.innerText.includes(text));
const rows = n => until(`${n} records`, () => all('.record').length === n);
const type = (name, value) => {
  const control = scope().querySelector(`[name=${name}]`);
  control.value = value;
  control.dispatchEvent(new Event('input', {bubbles: true}));
};

async function click(label) {
  const matches = node => (node.ariaLabel ?? node.textContent) === label && !node.disabled && node.checkVisibility();
  (await until(label, () => [...scope().querySelectorAll('button, a')].findLast(matches))).click();
}

async function open(hash) {
  const changed = new Promise(resolve => addEventListener('hashchange', resolve, {once: true}));
  location.hash = hash;
  await changed;
}

async function logIn(user, password) {
  await see('Password');
  type('user', user);
  type('password', password);
  await click('Log in');
}

const expand = async text => (await until(text, () => all('.record').find(row => row.innerText.includes(text)))).click();

// intercept answers the requests for which respond returns a Response, until the result is called.
function intercept(respond) {
  const real = fetch;
  window.fetch = async (url, options) => respond(url.pathname) ?? real(url, options);
  return () => { window.fetch = real; };
}

// inSight returns the first cell of a column, which must show without scrolling sideways.
function inSight(column) {
  const [cell] = all(`td[data-label=${column}]`), {left, right} = cell.getBoundingClientRect();
  if (left < 0 || right > innerWidth || right - left < 20) throw new Error(`${column} is from ${left} to ${right}`);
  return cell;
}

const failRecords = status => intercept(path => path.endsWith('/records') ? new Response(`failure ${status}`, {status}) : null);

const steps = {
  async login() {
    await logIn('bob', 'wrong');
    await see('Invalid user name or password.');
  },
  async topics() {
    await logIn('bob', 'bob-password');
    await see('orders');
    if (/ns\.shop|jobs|Nodes/.test(document.body.innerText)) throw new Error('a tenant sees more than its own');
  },
  async records() {
    await click('orders');
    await rows(50);
    await click('Load older');
    await rows(64);
    await see('Aborted records are hidden.');
    await see('\\u202e');
    scrollTo(0, 0);
  },
  async json() {
    await expand('exact');
    await see('{\n  "z": 12345678901234567890123,\n  "2": 1.10,\n  "1": [],\n  "a": {\n    "b": [\n      true,');
    await see('4bf92f3577b34da6');
    scrollTo(0, 0);
  },
  async hex() {
    await click('Dark theme');
    await open('#/records?name=orders&keyFormat=hex&key=0000002a');
    await rows(1);
    await click('21');
    await see('00000000  00 00 00 00 07 fe 0a 64  65 73 6b 20 6c 61 6d 70  .......desk lamp');
    let saved;
    URL.createObjectURL = blob => { saved = blob; return 'about:blank'; };
    HTMLAnchorElement.prototype.click = () => { delete HTMLAnchorElement.prototype.click; }; // so that no file is written
    await click('Download');
    await until('the download', () => saved?.size === 18);
  },
  async search() {
    await click('Light theme');
    await open(`#/records?name=orders&from=${new Date(Date.now() - 3 * 86400e3).toLocaleString('sv')}`);
    await rows(50);
    await open('#/records?name=orders');
    type('partition', '1');
    type('from', '-4');
    type('uncommitted', 'true');
    await click('Search');
    await see('abort marker');
    await rows(4);
    await see('rolled back');
  },
  async produce() {
    await open('#/records?name=orders&contains=héllo');
    await see('No record matches.');
    await click('Tail');
    await see('Waiting for records');
    await click('Produce');
    type('key', 'zz');
    type('keyFormat', 'hex');
    type('value', '{"greeting": "héllo"}');
    type('headers', 'source=console');
    await click('Produce');
    await see('pairs of hex digits');
  },
  async tail() {
    type('keyFormat', 'text');
    await click('Produce');
    await see('The record is stored at');
    await rows(1);
  },
  async paused() {
    await click('Pause');
    await see('The tail is paused.');
    let reads = 0;
    const restore = intercept(path => { reads += path.endsWith('/records'); });
    await click('Produce');
    type('value', 'héllo twice');
    await click('Produce');
    await until('the form to close', () => !all('dialog').length);
    await new Promise(resolve => setTimeout(resolve, 2500)); // in which a tail reads twice
    restore();
    if (reads) throw new Error('the tail goes on');
    await click('Resume');
    await rows(2);
  },
  async schemas() {
    await open('#/records?name=avro');
    await see('searched only as bytes, such as those of schema 999');
    await expand('hex 00');
    await see('Not decoded with schema 999: the registry does not have it.');
    await expand('"state":"PAID"');
    await see('"id": 4611686018427387905,');
    await see('The JSON is decoded with Avro schema');
    await expand('order_id');
    await see('message shop.Order');
  },
  async escapes() {
    await open('#/records?name=avro&contains=Renée');
    await rows(1);
    await expand('Renée');
    await see('{\n  "from": "Python",\n  "name": "Renée 😀 \\u202e\\u0022"');
    await open('#/records?name=avro&partition=5');
    await see('Topic avro has no partition 5');
  },
  async produceWithSchema() {
    await open('#/records?name=avro');
    await click('Produce');
    await see('avro-value has Avro schema');
    type('value', '{"id": 8}');
    await click('Produce');
    await see('does not fit Avro schema');
  },
  async narrowRecords() {
    type('value', '{"id": 8, "customer": {"name": "Ann"}}');
    await click('Produce');
    await expand('"note":null,"state":"NEW"');
    await see('The JSON is decoded');
    inSight('Value').scrollIntoView({block: 'center'});
  },
  async narrowGroup() {
    await open('#/group?name=billing');
    await see('High watermark');
    inSight('Lag');
  },
  async unknownOutcome() {
    await open('#/records?name=orders');
    const lost = () => { throw new TypeError('Failed to fetch'); };
    for (const respond of [lost, () => new Response('<h1>Bad Gateway</h1>', {status: 502}), () => new Response('{"par')]) {
      const restore = intercept(path => path.endsWith('/produce') ? respond() : null);
      await click('Produce');
      await click('Produce');
      await see('may or may not have been stored');
      restore();
      const confirm = scope().querySelector('.primary');
      if (!confirm.disabled) throw new Error('the form is ready to repeat the record');
      scope().querySelector('[type=checkbox]').click();
      if (confirm.disabled) throw new Error('the user cannot send the record again');
      await click('Cancel');
    }
  },
  async retries() {
    let restore = failRecords(503); // the first page
    await open('#/records?name=orders&contains=again&tail=on');
    await see('Failure 503');
    restore();
    await see('Waiting for records');
    restore = failRecords(404); // a later one
    await see('Failure 404');
    restore();
    await click('Produce');
    type('value', 'again');
    await click('Produce');
    await rows(1);
    restore = failRecords(403);
    await until('the end of the tail', () => all('[aria-pressed=false]').length);
    restore();
  },
  async settings() {
    await click('Settings');
    await see('259200000');
    await click('Edit retention.ms');
    type('value', '1h');
    await click('Save');
    await until('the new value', () => all('td b').some(b => b.textContent === '3600000 1 h'));
  },
  async groups() {
    await open('#/groups');
    await until('the lag of billing', () => all('tr').some(row => /^billing\s.*\s\d\d$/s.test(row.innerText.trim())));
  },
  async group() {
    await open('#/group?name=shipping');
    await see('orders: 0–2');
    await click('Reset offsets');
    type('to', 'start');
    await click('Preview');
    await see('stop its consumers first');
    await click('Cancel');
  },
  async reset() {
    await open('#/group?name=billing');
    await click('Reset offsets');
    type('to', '13');
    type('partition', '0');
    await click('Preview');
    await see('New offset');
  },
  async created() {
    await click('Reset 1 partition');
    await see('The offsets of billing are reset in 1 partition.');
    await until('the new offset', () => !all('dialog').length && all('td').some(td => td.textContent === '13'));
    await click('Transactions');
    await see('checkout-1');
    await open('#/topics');
    await click('Create topic');
    type('topic', 'returns');
    await click('Create');
    await see('No records yet.');
  },
  async usage() {
    await click('Usage');
    await see('fullest broker');
  },
  async queues() {
    await open('#/records?name=returns');
    await click('Log out');
    await logIn('admin', 'admin-password');
    await see('The topic does not exist.');
    await click('Queues');
    await click('Redrive parked');
    type('to', 'jobs');
    await click('Move');
    await see('Moved 1 message; 0 remaining.');
    await click('Close');
    await click('Purge jobs');
    await click('Purge');
    await see('jobs\tstandard\t0');
  },
  async clients() {
    await click('Clients');
    await see('1–25 of 27');
    await click('Next');
    await click('Delete lamp-25');
    await click('Delete');
    await see('26–26 of 26');
    type('protocol', 'MQTT');
    await click('Disconnect lamp-00');
    await click('Disconnect');
    await see('MQTT sessions');
    type('state', 'disconnected');
    await see('lamp-00\t–\tdisconnected');
  },
  async access() {
    await click('Access');
    await see('User:ANONYMOUS');
    await see('No quotas yet.');
  },
  async members() { // of a group that an operator's user may not describe; this server lacks the operator's routes
    intercept(path => {
      if (path.endsWith('user/members')) return new Response('denied', {status: 403});
      const found = path.endsWith('api/members') ? [{client: 'seen-by-token', host: 'h', member: 'm'}] : [];
      return path.includes('/api/') ? Response.json({rows: found, total: found.length, page: 1, pages: 1}) : null;
    });
    history.replaceState(null, '', '/');
    await open('#/group?name=shipping');
    await see('seen-by-token');
  },
};

// run returns why a step failed, or an empty string.
// oxlint-disable-next-line no-unused-vars -- the test calls it
async function run(name) {
  try {
    await steps[name]();
    return all('main img').length || document.title === 'owned' ? 'a record became markup' : '';
  } catch (error) {
    return error.stack;
  }
}
