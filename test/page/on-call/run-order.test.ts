/** The order of the Runs page under a period and a job, in a real browser. */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { startDevNode, until } from '../../helpers/dev-node.ts';
import { startBrowser } from '../browser.ts';

const [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
const tab = await (await browser.newContext({ viewport: { width: 1440, height: 900 } })).newPage();
after(() => browser.close().then(() => node.stop()));

interface Page {
  readonly items: readonly { readonly key: string; readonly state: string }[];
  readonly next: string | null;
}

async function list(query: string): Promise<Page> {
  return (await node.call('GET', `/v1/runs?${query}`)).body as unknown as Page;
}

async function enqueue(job: string, ...runs: readonly object[]): Promise<void> {
  await node.call('POST', `/v1/jobs/${job}/runs`, { body: { runs } });
}

async function fail(job: string, key: string): Promise<void> {
  await enqueue(job, { key });
  await until(`${key} has failed`, async () => (await list('state=failed')).items.find((run) => run.key === key));
}

/** Returns a time that is later than everything before the call, and earlier than everything after it. */
async function boundary(): Promise<number> {
  const atMs = Date.now() + 1;
  return until('the clock has advanced', async () => (Date.now() > atMs ? atMs : undefined));
}

async function rowsOf(query: string): Promise<unknown> {
  await tab.goto(`${node.url}/ui/runs?${query}`);
  await tab.locator('.run-rows').waitFor();
  return tab.evaluate("[...document.querySelectorAll('.run-rows td.key .soft')].map((one) => one.textContent)");
}

for (const job of ['bill', 'mail'])
  await node.call('PUT', `/v1/queues/${job}`, { body: { command: 'exit 3', retries: 0 } });
await node.call('PUT', '/v1/queues/sync', { body: {} });
await enqueue('sync', { key: 'old-wait', concurrency_key: 'acme' }, { key: 'old-delay', delay: '1d' });
await fail('bill', 'fail-1');
const middleMs = await boundary();
await fail('mail', 'fail-2');
await fail('bill', 'fail-3');
await enqueue('sync', { key: 'new-wait' }, { key: 'behind', concurrency_key: 'acme' });
await enqueue('bill', { key: 'soon', delay: '2d' }, { key: 'far', delay: '5d' });
const ALL = ['new-wait', 'old-wait', 'fail-3', 'fail-2', 'fail-1', 'behind', 'old-delay', 'soon', 'far'];

test('a period lists recent activity first, across jobs, and delayed runs last', async () => {
  assert.deepEqual(await rowsOf('since=1h'), ALL);
  assert.deepEqual(
    await rowsOf('since=1h&phase=active'),
    ALL.filter((key) => !key.startsWith('fail')),
  );
});

test("a job's delayed runs come after its failures", async () => {
  assert.deepEqual(await rowsOf('job=bill'), ['fail-3', 'fail-1', 'soon', 'far']);
  assert.deepEqual(await rowsOf('job=bill&since=1h&phase=active'), ['soon', 'far']);
});

test('the rows of a period are the runs that its tab counts', async () => {
  assert.deepEqual(await rowsOf(`since=${middleMs}`), ['new-wait', 'fail-3', 'fail-2', 'behind', 'soon', 'far']);
  await tab.getByRole('link', { name: 'All 6' }).waitFor();
  assert.deepEqual(await rowsOf(`until=${middleMs}`), ['old-wait', 'fail-1', 'old-delay']);
  await tab.getByRole('link', { name: 'All 3' }).waitFor();
  assert.deepEqual(await rowsOf('phase=waiting'), ['new-wait', 'old-wait', 'behind']);
});

test('the order continues from page to page', async () => {
  const keys: string[] = [];
  let next: string | null = '';

  while (next !== null) {
    const page: Page = await list(`view=activity&limit=1${next && `&cursor=${next}`}`);
    keys.push(...page.items.map(({ key }) => key));
    next = page.next;
  }

  assert.deepEqual(keys, ALL);
});

test("a long backlog does not hide the other jobs' finished runs", async () => {
  await node.call('PUT', '/v1/queues/import', { body: {} });
  await enqueue('import', ...Array.from({ length: 200 }, (_, at) => ({ key: `row-${at}` })));

  const rows = (await rowsOf('since=1h')) as readonly string[];

  assert.deepEqual(rows.slice(0, 6), [...ALL.slice(0, 5), 'row-199']);
});
