/** Ten ordinary jobs, created with the keyboard at phone width in Berlin, without cron syntax or JSON. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text as readText } from 'node:stream/consumers';
import { after, afterEach, before, test } from 'node:test';
import { type DevNode, startDevNode, until } from '../../helpers/dev-node.ts';
import { type MailServer, startMailServer } from '../../helpers/mail-server.ts';
import { accessibilityViolations } from '../accessibility.ts';
import { type Browser, closeTabs, startBrowser, type Tab } from '../browser.ts';
import { summaryOf, untilSaved } from './form.ts';
import { operate } from './keyboard.ts';

const PHONE = { width: 375, height: 740 };
const ZONE = 'Europe/Berlin';
const requests: string[] = [];
const site = createServer(async (request, response) => {
  requests.push([request.method, request.url, request.headers.authorization, await readText(request)].join(' '));
  response.writeHead(request.url === '/down' ? 500 : 200).end('answered');
});
let browser: Browser;
let node: DevNode;
let mail: MailServer;
let url: string;
let tab: Tab;

before(async () => {
  [browser, mail] = await Promise.all([
    startBrowser(),
    startMailServer(),
    once(site.listen(0, '127.0.0.1'), 'listening'),
  ]);
  url = `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
  const mailFlags = ['--mail-host', '127.0.0.1', '--mail-port', String(mail.port), '--mail-from', 'jobs@example.org'];
  node = await startDevNode({ args: ['--tag', 'role=web', ...mailFlags] });
  for (const [path, body] of Object.entries({
    'secrets/SHOP_TOKEN': { value: 'opensesame' },
    'receivers/ops': { type: 'webhook', url: `${url}/ops`, labels: { team: 'ops' } },
    'calendars/holidays': { closed: ['mon-sat'] },
    'jobs/extract': { schedule: '@manually', command: 'true' },
  })) {
    const { status, text } = await node.call('PUT', `/v1/${path}`, { body });
    assert(status < 300, text);
  }
});

afterEach(() => closeTabs(browser));

after(async () => {
  await browser?.close();
  await node?.stop();
  await mail?.close();
  site.close();
});

test('"Daily Digest" runs on "weekdays at 9:00" in the time zone of the browser', async () => {
  await begin('Daily Digest', 'echo digest $((6 * 7))');
  await use('Schedule', 'weekdays at 9:00');

  const next = await review(/Runs echo digest.*At 09:00 from Monday to Friday \(Europe\/Berlin\).*On dev.*Nobody is/);
  await saveAndRun(/digest 42/);

  await assertNext('daily-digest', next, /^(Mon|Tue|Wed|Thu|Fri).* 09:00$/);
  assert.equal((await node.call('GET', '/v1/jobs/daily-digest')).body['displayname'], 'Daily Digest');
});

test('a job with an interval starts by itself', async () => {
  await begin('Heartbeat', 'true');
  await use('Interval', '{Enter}');
  await use('Every', '2');
  await use('Every: unit', 's');

  await review(/Every 2 seconds/);
  await save();

  const [newer = 0, older = 0] = await until('two runs', async () => {
    const { items } = await node.call('GET', '/v1/jobs/heartbeat/runs');
    return items.length < 2 ? undefined : items.map((run) => Date.parse(String(run['scheduled_at'])));
  });
  assert.equal(newer - older, 2_000);
  await node.call('POST', '/v1/jobs/heartbeat/disable');
});

test('a POST sends its body and a secret as the bearer token', async () => {
  await begin('Close orders');
  await use('HTTP request', '{Enter}');
  await use('Method', 'PO');
  await use('URL', `${url}/orders`);
  await use('Headers: name 1', 'auth', '{Enter}', '{Tab}', 'Bearer', '{Tab}', '{Enter}');
  await tab.getByRole('button', { name: 'SHOP_TOKEN' }).waitFor();
  await use('SHOP_TOKEN', '{Enter}');
  await use('Body', 'close all');

  await review(/Sends a POST request to http:.*\/orders.*Expects status 2xx. Times out after 30 seconds/);
  await saveAndRun(/answered/);

  assert(requests.includes('POST /orders Bearer opensesame close all'), requests.join('\n'));
});

test('a failing health check is retried, and then reported to the chosen receiver', async () => {
  await begin('Shop health');
  await use('HTTP request', '{Enter}');
  await use('URL', `${url}/down`);
  await use('On demand', '{Enter}');
  await use('Retries', '2');
  await summaryOf(tab);
  await use('Notify', 'o', '{Enter}');

  await review(/Sends a GET.*Up to 2 retries.*Only on demand.*problemops failures/);
  await saveAndRun(/answered/);

  await until('ops is notified', async () => requests.find((request) => /^POST \/ops .*shop-health/s.test(request)));
  assert.equal(requests.filter((request) => request.startsWith('GET /down')).length, 3);
});

test('a job that hangs times out, and the address in Notify gets an email', async () => {
  await begin('Slow import', 'echo importing; sleep 600');
  await use('Timeout', '1', '{Tab}', 's');
  await use('Notify', 'ann@example.org', '{Tab}');

  await review(/Times out after 1 second\..*problemann@example.org failures/);
  await saveAndRun(/importing/);

  const { to, text } = await mail.next();
  assert.deepEqual(to, ['ann@example.org']);
  assert.match(text, /slow.import/i);
});

test('a backup runs on the chosen days, in another time zone', async () => {
  await begin('Weekend backup', 'echo saved');
  for (const day of ['Mon', 'Tue', 'Wed', 'Thu', 'Fri']) await use(day, '{Space}');
  await use('Time 1', '0430');
  await use('Time zone', 'new york', '{Enter}');

  const next = await review(/At 04:30 .*Saturday.*\(America\/New_York\)/);
  await saveAndRun(/saved/);

  await assertNext('weekend-backup', next, /^(Sat|Sun).* 04:30$/, 'America/New_York');
});

test('a monthly job gets its environment variable', async () => {
  await begin('Invoices', 'echo "billing in $CURRENCY"');
  await use('Monthly', '{Enter}');
  await use('Day of the month', '15');
  await use('Add an option', 'variable', '{Enter}', 'CURRENCY', '{Tab}', 'EUR');

  const next = await review(/At 09:00 .*15/);
  await saveAndRun(/billing in EUR/);

  await assertNext('invoices', next, /^\w+ 15 .* 09:00$/);
});

test('a single run is scheduled in local time', async () => {
  await begin('Launch', 'echo launched');
  await use('Once', '{Enter}');
  await use('Date and time', '07072099');

  const next = await review(/Once, at Tue 7 Jul 2099, 09:00 \(Europe\/Berlin\)/);
  await saveAndRun(/launched/);

  await assertNext('launch', next, /^Tue 7 Jul 2099 09:00$/);
});

test('a job runs after the chosen parent', async () => {
  await begin('Load', 'true');
  await use('After a job', '{Enter}', 'ext');
  await tab.getByRole('option', { name: 'extract' }).waitFor();
  await tab.keyboard.press('Enter');

  await review(/After each success of extract/);
  await save();
  await node.call('POST', '/v1/jobs/extract/run');

  await until('it succeeds', async () => (await node.call('GET', '/v1/jobs/load')).body['success_count'] || undefined);
});

test('a job runs on the nodes with a tag, and not on holidays', async () => {
  await begin('Clear cache', 'echo cleared');
  for (const [search, ...picks] of [
    ['servers', 'role', 'web'],
    ['holidays', 'holidays'],
  ] as const) {
    await use('Add an option', search, '{Enter}');
    for (const name of picks) {
      await tab.keyboard.type(name.slice(0, 2));
      await tab.getByRole('option', { name }).waitFor();
      for (const key of ['Enter', 'Tab']) await tab.keyboard.press(key);
    }
  }

  const next = await review(/On dev, the only matching node/);
  await saveAndRun(/cleared/);

  await assertNext('clear-cache', next, /^Sun.* 09:00$/);
  assert.deepEqual((await node.call('GET', '/v1/jobs/clear-cache')).body['tags'], { role: 'web' });
  assert.equal((await node.call('GET', '/v1/jobs/clear-cache/executions')).items[0]?.['node_name'], 'dev');
});

function use(name: string, ...inputs: readonly string[]): Promise<void> {
  return operate(tab, name, ...inputs);
}

async function begin(name: string, command?: string): Promise<void> {
  const colorScheme = name.length % 2 === 0 ? 'light' : 'dark';
  tab = await (await browser.newContext({ viewport: PHONE, timezoneId: ZONE, colorScheme })).newPage();
  await tab.goto(`${node.url}/ui/new`);
  await summaryOf(tab);
  await use('Name', name);
  if (command !== undefined) await use('Command', command);
}

/** Checks the completed page, and returns the run times in its summary. */
async function review(summary: RegExp): Promise<readonly string[]> {
  assert.match(await summaryOf(tab), summary);
  assert.deepEqual(await accessibilityViolations(tab, true), []);
  assert.equal(await tab.evaluate('document.documentElement.scrollWidth'), PHONE.width);
  return (await tab.evaluate(
    `[...document.querySelectorAll('.review time')].map((time) => time.dateTime)`,
  )) as string[];
}

async function save(): Promise<void> {
  await use('Save', '{Enter}');
  await untilSaved(tab);
}

async function saveAndRun(output: RegExp): Promise<void> {
  await use('Save and run now', '{Enter}');
  await tab.locator('.log-line').filter({ hasText: output }).first().waitFor();
}

async function assertNext(job: string, promised: readonly string[], local: RegExp, timeZone = ZONE): Promise<void> {
  const { body } = await node.call('GET', `/v1/jobs/${job}`);
  assert.equal(Date.parse(String(body['next'])), Date.parse(promised.find((at) => Date.parse(at) > Date.now()) ?? ''));
  const parts = {
    weekday: 'short',
    day: 'numeric',
    month: 'short',
    year: 'numeric',
    hour: '2-digit',
    minute: '2-digit',
  } as const;
  for (const at of promised)
    assert.match(new Date(at).toLocaleString('en-GB', { ...parts, timeZone }).replaceAll(',', ''), local);
}
