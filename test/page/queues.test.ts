/** The Queues pages, and backlog information on other pages, in a real browser. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import type { Queue, Queues } from '../../src/api/queues/schemas.ts';
import { type Connection, connect, type Worker } from '../../src/client/connect.ts';
import { type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { accessibilityViolations } from './accessibility.ts';
import { type Browser, type Context, startBrowser, type Tab } from './browser.ts';

const ADMIN_TOKEN = 'a-token-that-nobody-guesses';
const HTML = '<img src=x onerror="globalThis.isFooled=true">';
let browser: Browser;
let node: DevNode;
let carillon: Connection;
let context: Context | undefined;
const workers: Worker[] = [];

before(async () => {
  const file = join(await temporaryDirectory(), 'token');
  await writeFile(file, ADMIN_TOKEN, { mode: 0o600 });
  [browser, node] = await Promise.all([startBrowser(), startDevNode({ args: ['--api-token-file', file] })]);
  carillon = await connect(node.url, { token: ADMIN_TOKEN });
});

after(async () => {
  await Promise.all(workers.map((worker) => worker.close()));
  await carillon?.close();
  await browser?.close();
  await node?.stop();
});

async function call<Body = Readonly<Record<string, unknown>>>(
  method: string,
  path: string,
  body?: unknown,
): Promise<Body> {
  const headers = { authorization: `Bearer ${ADMIN_TOKEN}` };
  const reply = await node.call(method, path, { headers, ...(body === undefined ? {} : { body }) });
  assert.ok(reply.status < 300, reply.text);
  return JSON.parse(reply.text) as Body;
}

/** Closes the previous tab, which would keep polling. */
async function openTab(path: string, { token = ADMIN_TOKEN, isPhone = false } = {}): Promise<Tab> {
  await context?.close();
  context = await browser.newContext(isPhone ? { viewport: { width: 390, height: 844 }, colorScheme: 'dark' } : {});
  const tab = await context.newPage();
  await tab.goto(`${node.url}/ui/${path}`);
  await tab.getByLabel('Token').fill(token);
  await tab.getByRole('button', { name: 'Sign in' }).click();
  return tab;
}

async function createQueueWithRuns(name: string, runs: readonly object[], fields: object = {}): Promise<void> {
  await call('PUT', `/v1/queues/${name}`, fields);
  await call('POST', `/v1/jobs/${name}/runs`, { runs });
}

async function untilQueue(name: string, counts: Partial<Queue>): Promise<void> {
  await until(`${name} has ${JSON.stringify(counts)}`, async () => {
    const queue = await call('GET', `/v1/queues/${name}`);
    return Object.entries(counts).every(([field, value]) => queue[field] === value) || undefined;
  });
}

/** Fails one run with each error. A retry succeeds, and adds its payload to the returned list. */
async function failRuns(name: string, errors: readonly string[]): Promise<readonly unknown[]> {
  const [seen, retried] = [new Set<number>(), [] as unknown[]];
  await createQueueWithRuns(
    name,
    errors.map((error, order) => ({ payload: { order, error }, key: `order-${order}` })),
  );
  const worker = carillon.work(name, async (input, { fail }) => {
    const payload = input as { readonly order: number; readonly error: string };
    if (seen.has(payload.order)) return retried.push(payload);
    seen.add(payload.order);
    return fail(payload.error, { retry: false });
  });
  workers.push(worker);
  await untilQueue(name, { failed: errors.length });
  return retried;
}

function confirm(tab: Tab, title: string, button: string): Promise<void> {
  return tab.getByRole('dialog', { name: title }).getByRole('button', { name: button, exact: true }).click();
}

test('the first queue can be created from the empty queue list, and its page explains how to start a worker', async () => {
  const tab = await openTab('queues');

  await tab.getByRole('button', { name: 'Create your first queue' }).click();
  await tab.getByLabel(/^Name/).fill('Not valid');
  await confirm(tab, 'New queue', 'Create');
  await tab.getByRole('dialog').getByRole('alert').waitFor();
  await tab.getByLabel(/^Name/).fill('first');
  await confirm(tab, 'New queue', 'Create');

  await tab.getByText("carillon.work('first', handler)").waitFor();
  assert.equal((await call('GET', '/v1/jobs/first'))['on_lost'], 'retry');
});

test('the queue list shows the backlog size, the queue page shows its cause, and the purge dialog shows the number of runs', async () => {
  await createQueueWithRuns('backlog', [
    ...Array.from({ length: 1_200 }, () => ({ payload: 1 })),
    { payload: 2, delay: '1h' },
  ]);
  const tab = await openTab('queues');
  await tab
    .getByRole('row', { name: /^backlog no workers 1,200 0 0 1 0/ })
    .getByRole('link')
    .click();
  await tab.getByText(/The oldest run is waiting .*worker/).waitFor();

  await tab.getByRole('button', { name: 'More', exact: true }).click();
  await tab.getByRole('button', { name: 'Purge …' }).click();
  await tab.getByText('1,200 waiting and 1 delayed runs will be cancelled.').waitFor();
  await tab.getByRole('button', { name: '1,200 waiting' }).click();
  await confirm(tab, 'Purge backlog?', 'Purge 1,200 runs');

  await tab.locator('.head').filter({ hasText: 'No runs are waiting.' }).waitFor();
  await untilQueue('backlog', { waiting: 0, delayed: 1 });
});

test('the headline, the marks, the order, the queue page and the overview agree on what needs attention', async () => {
  await createQueueWithRuns('a-fresh', [{ payload: 1 }]);
  await failRuns('z-broken', ['down']);
  await call('POST', '/v1/jobs', { name: 'nightly', schedule: '@yearly', command: 'true', tags: { gpu: 'none' } });
  await call('POST', '/v1/jobs/nightly/run?wait=false', { delay: '1h' });
  const tab = await openTab('queues');
  const names = (rows: string) =>
    tab.evaluate(`[...document.querySelectorAll('${rows} a')].map((link) => link.textContent)`);

  await tab.getByRole('heading', { name: 'z-broken needs attention.' }).waitFor();
  await tab.getByRole('row', { name: /^a-fresh no workers 1 .* – 0$/ }).waitFor();
  assert.deepEqual(await names('.needs-attention'), ['z-broken']);
  assert.deepEqual(await names('.queues tr:nth-child(-n+2)'), ['z-broken', 'a-fresh']);
  assert.equal(await tab.getByRole('link', { name: 'nightly' }).isVisible(), false);
  const firstPage = await call<Queues>('GET', '/v1/queues?_sort=attention&_end=1');
  assert.equal(firstPage.items[0]?.name, 'z-broken');
  await tab.getByRole('link', { name: 'z-broken' }).click();
  await tab.getByText('Needs attention: has failures.').waitFor();
  await tab.getByRole('link', { name: 'Overview' }).click();
  await tab.locator('.glance .needs-attention').waitFor();
  assert.deepEqual(await names('.glance .needs-attention'), ['z-broken']);

  await tab.getByRole('button', { name: 'Acknowledge: z-broken' }).click();
  await tab.getByRole('link', { name: 'All queues' }).click();

  await tab.getByRole('heading', { name: 'No queue needs attention.' }).waitFor();
  await tab.getByRole('row', { name: /^z-broken has failures \(acknowledged\)/ }).waitFor();
  assert.deepEqual(await names('.needs-attention'), []);
  await workers.pop()?.close();
  for (const name of ['a-fresh', 'z-broken', 'nightly']) await call('DELETE', `/v1/jobs/${name}`);
});

test("a run's page shows its checkpoint as text, without rounding its numbers", async () => {
  await createQueueWithRuns('resumable', [{ payload: 1 }]);
  const failed = new Promise<string>((resolve) => {
    const worker = carillon.work('resumable', async (_payload, { run, execution, fence, fail }) => {
      const checkpoint = `{"row":12345678901234567890,"note":${JSON.stringify(HTML)}}`;
      const body = `{"execution":"${execution}","fence":${fence},"seq":1,"checkpoint":${checkpoint}}`;
      await call('POST', '/v1/work/checkpoint', body);
      resolve(run);
      fail('down', { retry: false });
    });
    workers.push(worker);
  });

  const tab = await openTab(`jobs/resumable/runs/${await failed}`);

  const figure = tab.getByRole('figure', { name: 'Checkpoint' });
  await figure.getByText(/"row": 12345678901234567890,\s+"note": "<img src=x/).waitFor();
});

test('failed runs are grouped by cause, and a group can be retried or discarded after a confirmation', async () => {
  const retried = await failRuns('charge', ['card declined', 'gateway timeout', 'gateway timeout', 'card expired']);
  const tab = await openTab('queues/charge');

  await tab.getByRole('button', { name: /^Retry: .*gateway timeout/ }).click();
  await confirm(tab, 'Retry 2 failed runs?', 'Retry');
  await tab.getByText('Retried 2 failed runs.').waitFor();
  await tab.getByRole('button', { name: /^Discard: .*card declined/ }).click();
  await confirm(tab, 'Discard 1 failed run?', 'Discard');
  await tab.getByText('Discarded 1 failed run.').waitFor();

  await untilQueue('charge', { failed: 1, waiting: 0, running: 0 });
  assert.deepEqual(
    retried,
    [1, 2].map((order) => ({ order, error: 'gateway timeout' })),
  );
  await tab.getByRole('button', { name: /^View runs: .*card expired/ }).click();
  await tab
    .locator('summary')
    .filter({ hasText: /order-3.*card expired/ })
    .click();
  await tab.getByRole('button', { name: 'Retry this run' }).click();
  await untilQueue('charge', { failed: 0 });
});

test('"Retry all" skips runs that fail while its confirmation dialog is open', async () => {
  await failRuns('sms', ['busy', 'unknown number']);
  const tab = await openTab('queues/sms');
  await tab.getByRole('button', { name: 'Retry all …' }).click();
  await call('POST', '/v1/jobs/sms/run', { payload: { order: 9, error: 'busy' } });

  await confirm(tab, 'Retry 2 failed runs?', 'Retry');

  await tab.getByText('Retried 2 failed runs.').waitFor();
  await untilQueue('sms', { failed: 1 });
});

test('the overview leads to the failures of a queue, which are retried with their payload', async () => {
  const retried = await failRuns('invoice', ['printer on fire']);
  const tab = await openTab('');

  await tab
    .locator('.need')
    .filter({ hasText: /^invoice / })
    .getByRole('link', { name: '1 failed run' })
    .click();
  await tab
    .locator('.causes')
    .getByRole('button', { name: /^Retry/ })
    .click();
  await confirm(tab, 'Retry 1 failed run?', 'Retry');

  await untilQueue('invoice', { failed: 0, waiting: 0, running: 0 });
  assert.deepEqual(retried, [{ order: 0, error: 'printer on fire' }]);
});

test('a run can be found by its key, and its payload and result are shown as text without rounding numbers', async () => {
  await createQueueWithRuns('echo', [{ payload: 'other', key: 'customer-8' }]);
  workers.push(carillon.work('echo', async () => ({ note: HTML })));
  await call(
    'POST',
    '/v1/jobs/echo/run',
    `{"key": "customer-7", "payload": {"id": 12345678901234567891, "note": ${JSON.stringify(HTML)}}}`,
  );
  const tab = await openTab('queues/echo?state=delayed');

  await tab.getByLabel('Run key').fill('customer-7');
  await tab
    .locator('.queue-runs li:only-child summary')
    .filter({ hasText: 'customer-7 {"id":12345678901234567891' })
    .press('Enter');

  await tab
    .getByRole('figure', { name: 'Payload' })
    .filter({ hasText: /12345678901234567891.*<img src=x/s })
    .waitFor();
  await tab.getByRole('figure', { name: 'Result' }).filter({ hasText: '<img src=x' }).waitFor();
  assert.equal(await tab.evaluate('globalThis.isFooled'), undefined);
});

test('the limits of a queue are edited in place, and an invalid value is explained at its field', async () => {
  await call('PUT', '/v1/limits/crm?units=5&rate=120/minute');
  await createQueueWithRuns('sync', [{ payload: 1 }], { limits: { crm: 1 }, max_backlog: 50, retries: 7 });
  const tab = await openTab('queues/sync');

  await tab.getByRole('button', { name: 'Edit backlog and key limits' }).click();
  await tab.getByLabel('Max backlog').fill('');
  await tab.getByLabel('Concurrency per key').fill('many');
  await confirm(tab, 'Limits of sync', 'Save');
  await tab
    .locator('.field')
    .filter({ hasText: /Concurrency per key.*Allowed/ })
    .waitFor();
  await tab.getByLabel('Concurrency per key').fill('3');
  await tab.getByLabel('Rate per key').fill('10/minute');
  await confirm(tab, 'Limits of sync', 'Save');
  await tab.getByText('The limits of sync were saved.').waitFor();
  await tab.getByRole('button', { name: 'Change limit crm' }).click();
  await tab.getByLabel(/^Concurrency/).fill('9');
  await tab.getByLabel(/^Rate/).fill('');
  await confirm(tab, 'Shared limit crm', 'Save');

  await tab.getByText('0 of 9 in use, no rate limit').waitFor();
  const job = await call('GET', '/v1/jobs/sync');
  assert.deepEqual(
    [job['max_backlog'], job['key_concurrency'], job['key_rate'], job['retries']],
    [undefined, 3, '10/minute', 7],
  );
});

test('a queue can be paused and resumed, and its page shows the pause as the reason why runs are blocked', async () => {
  await createQueueWithRuns('held', [{ payload: 1 }]);
  const tab = await openTab('queues/held');

  await tab.getByRole('button', { name: 'Pause …' }).click();
  await tab.getByText('new runs are accepted but do not start').waitFor();
  await confirm(tab, 'Pause held?', 'Pause');
  await tab.locator('.blocker').filter({ hasText: 'paused' }).waitFor();
  await tab.getByRole('button', { name: 'Resume' }).click();

  await tab.getByText('held was resumed.').waitFor();
  assert.equal((await call('GET', '/v1/jobs/held'))['paused'], null);
});

test("a write shows the server's warning until it is corrected, and the Limits card says why no run can start", async () => {
  await call('PUT', '/v1/limits/erp?units=5');
  await createQueueWithRuns('frozen', [{ payload: 1 }], { limits: { erp: 20 } });
  const tab = await openTab('queues/frozen');
  const warning = tab.locator('.write-warnings p').filter({ hasText: /frozen.*erp/ });
  const saveBacklog = async (runs: string): Promise<void> => {
    await tab.getByRole('button', { name: 'Edit backlog and key limits' }).click();
    await tab.getByLabel('Max backlog').fill(runs);
    await confirm(tab, 'Backlog and key limits of frozen', 'Save');
  };
  await tab.getByText('No run can start: each needs 20 units.').waitFor();

  await saveBacklog('70');
  await warning.waitFor();
  await call('PUT', '/v1/queues/frozen', { limits: { erp: 1 } });
  await saveBacklog('80');

  await warning.waitFor({ state: 'detached' });
});

test('pausing a job that would keep starting enqueued runs offers to hold them', async () => {
  await call('POST', '/v1/jobs', { name: 'plain', schedule: '@manually', command: 'true' });
  const tab = await openTab('queues/plain');

  await tab.getByRole('button', { name: 'Pause …' }).click();
  assert.ok(await tab.getByLabel(/^Hold manual and enqueued runs/).isChecked());
  await tab.getByLabel('Reason').fill('provider outage');
  await confirm(tab, 'Pause plain?', 'Pause');
  await tab.getByText('plain is paused.').waitFor();
  await call('POST', '/v1/jobs/plain/run?wait=false');

  await untilQueue('plain', { waiting: 1, blocked_by: 'paused' });
});

test('deleting a job says how many runs will be deleted with it', async () => {
  await createQueueWithRuns('doomed', [{ payload: 1 }, { payload: 2 }, { payload: 3, delay: '1h' }]);
  const tab = await openTab('jobs/doomed');

  await tab.getByRole('button', { name: 'More' }).click();
  await tab.getByRole('button', { name: 'Delete …' }).click();

  await tab.getByText('3 active runs will be deleted.').waitFor();
});

test("a runner can cancel a job's active runs", async () => {
  await createQueueWithRuns('unwanted', [{ payload: 1 }, { payload: 2 }, { payload: 3, delay: '1h' }]);
  const token = String((await call('POST', '/v1/tokens/starter', { role: 'runner' }))['token']);
  const tab = await openTab('jobs/unwanted', { token });

  await tab.getByRole('button', { name: 'More' }).click();
  await tab.getByRole('button', { name: 'Cancel active runs …' }).click();
  await confirm(tab, 'Cancel 2 runs?', 'Cancel runs');

  await untilQueue('unwanted', { waiting: 0, delayed: 1 });
});

test('a viewer sees failures and limits, but no control that changes them', async () => {
  await failRuns('watched', ['one', 'other']);
  const token = String((await call('POST', '/v1/tokens/reader', { role: 'viewer' }))['token']);
  const tab = await openTab('queues/watched?state=failed', { token });

  await tab.locator('summary').filter({ hasText: 'order-0' }).click();
  await tab.getByRole('link', { name: 'Attempts and output' }).waitFor();
  await tab.getByRole('button', { name: /^View runs: .*one/ }).waitFor();
  await tab.getByRole('button', { name: 'More', exact: true }).click();

  assert.doesNotMatch(String(await tab.locator('main').textContent()), /Retry |Discard|Purge|Pause|Edit/);
});

for (const isPhone of [false, true]) {
  test(`the pages and their dialogs are accessible and fit ${isPhone ? 'a phone in dark mode' : 'a desktop'}`, async () => {
    const name = isPhone ? 'phone' : 'desktop';
    await failRuns(name, [HTML.repeat(5), 'other']);
    const tab = await openTab('queues', { isPhone });
    const check = async (): Promise<void> => {
      assert.deepEqual(await accessibilityViolations(tab), []);
      assert.equal(await tab.evaluate('document.documentElement.scrollWidth - innerWidth'), 0);
    };

    await tab.getByRole('link', { name, exact: true }).waitFor();
    await check();
    await tab.getByRole('link', { name, exact: true }).click();
    await tab.locator('summary').filter({ hasText: 'order-0' }).click();
    await tab.getByRole('figure', { name: 'Error' }).waitFor();
    await tab.getByRole('img', { name: /^Peak depth/ }).waitFor();
    await check();
    await tab.getByRole('button', { name: 'Edit backlog and key limits' }).click();
    await check();
  });
}
