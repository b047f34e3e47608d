/** Repairing runs in a real browser. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { startDevNode } from '../../helpers/dev-node.ts';
import { failingQueue, REJECTED, TIMEOUT } from '../../helpers/failing-queue.ts';
import { accessibilityViolations } from '../accessibility.ts';
import { type Locator, startBrowser } from '../browser.ts';

const [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
const tab = await (await browser.newContext()).newPage();
after(() => browser.close().then(() => node.stop()));
const RUNS = [{ payload: TIMEOUT }, { payload: REJECTED }];

function button(name: string | RegExp): Locator {
  return tab.getByRole('button', { name, exact: true });
}

function row(hasText: string): Locator {
  return tab.locator('.queue-runs summary').filter({ hasText });
}

test('the web UI retries a failed run with a corrected payload', async (context) => {
  const { handled, untilCounts } = await failingQueue(context, node, { name: 'edit', runs: RUNS });
  await tab.goto(`${node.url}/ui/queues/edit`);
  await tab.getByText('Has failures.').waitFor();
  const payload = tab.getByRole('textbox', { name: 'Payload' });

  await tab.locator('.queue-runs .error').filter({ hasText: 'status 422' }).click();
  await button('Edit and retry …').click();
  assert.deepEqual(JSON.parse(await payload.inputValue()), REJECTED);
  await payload.fill('{"customer": 8');
  assert.ok(await button('Retry').isDisabled());
  await payload.fill('{"customer": 8}');
  assert.deepEqual(await accessibilityViolations(tab), []);
  await button('Retry').click();
  await untilCounts({ failed: 1 });

  assert.deepEqual(handled, [{ customer: 8 }]);
});

test('the web UI starts a delayed or retrying run immediately', async (context) => {
  const runs = [...RUNS, { payload: { customer: 9 }, delay: '3d' }];
  const { handled, untilCounts } = await failingQueue(context, node, { name: 'now', retries: 3, runs });
  await tab.goto(`${node.url}/ui/queues/now`);

  await row('retrying').first().waitFor();
  await button('Running').click();
  await tab.getByText('Nothing is running.').waitFor();
  await button('Delayed').click();
  await row('"customer":9').click();
  await button('Run now').click();
  await untilCounts({ delayed: 0 });
  await button(/^Run now: .*504/).click();
  await tab.getByRole('dialog').getByRole('button', { name: 'Run now' }).click();
  await untilCounts({ retrying: 1 });
  await button('Retrying').click();
  await row('status 422').click();
  await button('Edit and retry …').click();
  await tab.getByRole('textbox', { name: 'Payload' }).fill('{"customer": 8}');
  await button('Retry').click();
  await untilCounts({ retrying: 0 });

  assert.deepEqual(handled, [{ customer: 9 }, TIMEOUT, { customer: 8 }]);
});

test('the web UI retries only the runs that failed with status 504', async (context) => {
  const { handled, untilCounts } = await failingQueue(context, node, { name: 'some', runs: RUNS });
  await tab.goto(`${node.url}/ui/queues/some`);

  await button(/^Retry: .*504/).click();
  await button('Retry').click();
  await untilCounts({ failed: 1 });

  assert.deepEqual(handled, [TIMEOUT]);
});

test('the web UI pauses a queue with a reason, and resumes it', async (context) => {
  const { handled, untilCounts } = await failingQueue(context, node, { name: 'held', runs: [] });
  await tab.goto(`${node.url}/ui/queues/held`);

  await button('Pause …').click();
  await tab.getByLabel('Reason').fill('provider outage');
  await button('Pause').click();
  await tab.getByText(/^Paused.*provider outage/).waitFor();
  await button('Enqueue …').click();
  await tab.getByRole('textbox', { name: 'Payload' }).fill('{"customer": 7}');
  await button('Enqueue').click();
  await untilCounts({ waiting: 1 });
  await button('Resume').click();
  await untilCounts({ waiting: 0 });

  assert.deepEqual(handled, [{ customer: 7 }]);
});

test("a queue's job page asks for a payload, keeps it when the request is rejected, and does not round its numbers", async () => {
  await node.call('PUT', '/v1/queues/exact');
  await tab.goto(`${node.url}/ui/jobs/exact`);

  await button('Enqueue …').click();
  await button('Enqueue without a payload').waitFor();
  await tab.getByRole('textbox', { name: 'Payload' }).fill('{"id": 12345678901234567891}');
  await tab.getByText('Type, delay and keys').click();
  await tab.getByLabel('Delay').fill('soon');
  await button('Enqueue').click();
  await tab.getByRole('dialog').getByRole('alert').waitFor();
  await tab.getByLabel('Delay').fill('2h');
  await button('Enqueue').click();

  await button('Run now').waitFor();
  assert.match((await tab.locator('.run-data').textContent()) ?? '', /12345678901234567891/);
});
