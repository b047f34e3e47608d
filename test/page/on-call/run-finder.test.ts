/** Finding, counting and changing runs by selector, in a real browser. */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { connect } from '../../../src/client/connect.ts';
import { startDevNode, until } from '../../helpers/dev-node.ts';
import { accessibilityViolations } from '../accessibility.ts';
import { type Locator, startBrowser } from '../browser.ts';

const [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
const tab = await (await browser.newContext({ viewport: { width: 390, height: 844 }, colorScheme: 'dark' })).newPage();
after(() => browser.close().then(() => node.stop()));

async function enqueue(queue: string, length: number, run: object): Promise<void> {
  await node.call('PUT', `/v1/queues/${queue}`, { body: { retries: 0 } });
  const { status, text } = await node.call('POST', `/v1/jobs/${queue}/runs`, {
    body: { runs: Array.from({ length }, (_, payload) => ({ payload, ...run })) },
  });
  assert.equal(status, 202, text);
}

async function waitingRuns(queue: string): Promise<unknown> {
  return (await node.call('GET', `/v1/queues/${queue}`)).body['waiting'];
}

function button(name: string): Locator {
  return tab.getByRole('button', { name, exact: true });
}

test('the web UI shows which customer floods a queue, and cancels only their runs after a preview', async () => {
  await enqueue('export', 3, { concurrency_key: 'globex' });
  await enqueue('export', 2_500, { concurrency_key: 'acme' });
  await tab.goto(`${node.url}/ui/queues/export`);

  await tab.getByRole('link', { name: 'concurrency key', exact: true }).click();
  await tab.getByRole('row', { name: 'acme 2,500 0' }).getByRole('link').click();
  await tab.getByRole('link', { name: 'All 2,500' }).click();
  await tab.reload();
  await tab.getByRole('row', { name: 'acme 2,500 0' }).waitFor();
  assert.deepEqual(await accessibilityViolations(tab), []);
  assert.equal(await tab.evaluate('document.documentElement.scrollWidth - innerWidth'), 0);
  await tab.getByRole('link', { name: 'Active 2,500' }).click();
  await button('Cancel runs …').click();
  await tab.getByRole('dialog', { name: 'Cancel 2,500 runs?' }).getByText('export waiting acme').first().waitFor();
  assert.equal(await waitingRuns('export'), 2_503);
  await button('Cancel runs').click();

  await tab.getByText('Cancelled 2,500 runs.').waitFor();
  await tab.getByText('No matching runs').waitFor();
  assert.equal(await waitingRuns('export'), 3);
});

test('the retry dialog warns that cancelled runs would start early, and can keep their due times', async () => {
  await enqueue('expire', 2, { delay: '720h' });
  await node.call('POST', '/v1/runs/cancel?job=expire&timeout=20s');
  await tab.goto(`${node.url}/ui/runs?job=expire&phase=cancelled`);

  await button('Retry …').click();
  await tab.getByRole('dialog').getByText('was due later, but its retry starts now.').waitFor();
  await tab.getByText(', due ').first().waitFor();
  await tab.getByLabel('Keep to the schedule').click();
  await button('Retry').click();

  await tab.getByText('Retried 2 runs.').waitFor();
  assert.equal((await node.call('GET', '/v1/queues/expire')).body['delayed'], 2);
});

test('the job page and search link a failure to its repair, which can be retried after a cancellation', async () => {
  await node.call('PUT', '/v1/queues/bill', { body: { command: 'false', retries: 0 } });
  await node.call('POST', '/v1/jobs/bill/run', { body: { payload: 'invoice' } });
  await until(
    'the failure',
    async () => (await node.call('GET', '/v1/queues/bill/failures')).body['count'] || undefined,
  );
  await node.call('POST', '/v1/jobs/bill/pause?hold=true');
  await node.call('POST', '/v1/runs/retry?job=bill&timeout=20s');

  for (const path of ['jobs/bill', 'runs?job=bill&text=invoice']) {
    await tab.goto(`${node.url}/ui/${path}`);
    await tab.getByText('being repaired').waitFor();
    await tab.getByRole('link', { name: 'View the repair' }).waitFor();
  }
  await node.call('POST', '/v1/runs/cancel?job=bill&timeout=20s');
  await tab.goto(`${node.url}/ui/runs?job=bill&phase=cancelled`);
  await button('Retry …').click();
  await tab.getByRole('dialog').getByRole('button', { name: 'Retry', exact: true }).click();
  await tab.getByText('Retried 1 run.').waitFor();
});

test('the web UI shows which worker fails', async (context) => {
  const carillon = await connect(node.url);
  context.after(() => carillon.close());
  for (const [name, runs] of [
    ['pdf-v1', 5],
    ['pdf-v2', 2],
  ] as const) {
    await enqueue('render', runs, {});
    let handled = 0;
    const worker = carillon.work(
      'render',
      async () => {
        handled += 1;
        if (name === 'pdf-v2') throw new Error('no such font');
      },
      { name },
    );
    await until(`${name} has handled its runs`, async () => handled === runs || undefined);
    await worker.close();
  }
  await tab.goto(`${node.url}/ui/queues/render`);

  await tab.getByRole('link', { name: 'worker', exact: true }).click();

  await tab.getByRole('row', { name: /^pdf-v2.* 2 2$/ }).waitFor();
  assert.match(String(await tab.locator('.counts tbody tr').first().textContent()), /^pdf-v2/);
});

test("the web UI finds a run by its request-ID header, from the first screen of the queue's page", async () => {
  await enqueue('orders', 1, { key: 'wanted', headers: { 'X-Request-Id': 'req-7f3a' } });
  await enqueue('orders', 3, { headers: { 'X-Request-Id': 'req-0000' } });
  await tab.goto(`${node.url}/ui/queues/orders`);

  await tab.getByLabel('Search this queue').fill('req-7f3a');
  assert.equal(await tab.evaluate('scrollY'), 0);
  await button('Find runs').click();
  await tab.getByRole('link', { name: /header .*req-7f3a/ }).waitFor();
  await tab.getByLabel('Search, or add a filter').fill('header: x-request-id=req-7f3a');
  await tab.getByLabel('Search, or add a filter').press('Enter');
  await button('Remove the filter text: req-7f3a').click();

  await tab.locator('.run-rows tbody tr:only-child').filter({ hasText: 'wanted' }).waitFor();
});

test('runs that wait for their key are listed under Waiting, not Delayed', async () => {
  await enqueue('ordered', 3, { concurrency_key: 'acme' });
  await tab.goto(`${node.url}/ui/queues/ordered?state=delayed`);
  await tab.getByText('No runs are delayed.').waitFor();

  await button('Waiting').click();

  await tab
    .locator('.queue-runs li:nth-child(3)')
    .filter({ hasText: /^waiting/ })
    .waitFor();
});

test('a list or search over a period says that retention has dropped runs of it, and links to the statistics', async () => {
  await node.call('PUT', '/v1/queues/sync', { body: { command: 'true', keep_runs: 1, keep_results_for: '0s' } });
  for (let count = 0; count < 3; count += 1) await node.call('POST', '/v1/jobs/sync/run');
  const note = tab
    .getByRole('note')
    .filter({ hasText: 'A deletion or retention has dropped runs of job sync in this period' });

  await tab.goto(`${node.url}/ui/runs?job=sync&since=1h&phase=failed`);
  await tab.getByText('No matching runs').waitFor();
  assert.equal(await note.isVisible(), false);
  for (const filter of ['', '&text=invoice']) {
    await tab.goto(`${node.url}/ui/runs?job=sync&since=1h${filter}`);
    await note.waitFor();
  }

  assert.deepEqual(await accessibilityViolations(tab), []);
  await note.getByRole('link', { name: 'statistics' }).click();
  assert.match(tab.url(), /\/ui\/jobs\/sync$/);
});
