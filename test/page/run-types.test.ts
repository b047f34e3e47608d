/** Run types on the pages of queues and runs, in a real browser. */
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { type DevNode, startDevNode, until } from '../helpers/dev-node.ts';
import { accessibilityViolations } from './accessibility.ts';
import { type Browser, closeTabs, startBrowser, type Tab } from './browser.ts';

let browser: Browser;
let node: DevNode;

before(async () => {
  [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
});

afterEach(() => closeTabs(browser));

after(async () => {
  await browser?.close();
  await node?.stop();
});

async function openTab(path: string): Promise<Tab> {
  const tab = await (await browser.newContext({})).newPage();
  await tab.goto(`${node.url}/ui/${path}`);
  return tab;
}

/** Returns the IDs of the runs. Without a command, they wait for a worker. */
async function createQueue(name: string, types: readonly (string | undefined)[], command?: string): Promise<string[]> {
  await node.call('PUT', `/v1/queues/${name}`, { body: { command, retries: 0 } });
  const { text } = await node.call('POST', `/v1/jobs/${name}/runs`, {
    body: { runs: types.map((type) => ({ type })) },
  });
  return JSON.parse(text).runs.map(({ id }: { id: string }) => id);
}

async function untilCount(selector: string, count: number): Promise<void> {
  await until(`${count} runs match ${selector}`, async () => {
    const { text } = await node.call('GET', `/v1/runs/count?${selector}`);
    return JSON.parse(text).count === count || undefined;
  });
}

async function untilTexts(tab: Tab, selector: string, texts: readonly string[]): Promise<void> {
  await until(`${selector} has ${texts.join(', ')}`, async () => {
    const found = await tab.evaluate(
      `[...document.querySelectorAll('${selector}')].map((one) => one.textContent).join()`,
    );
    return found === texts.join() || undefined;
  });
}

test("a queue's page counts its runs by type, and a count leads to those runs", async () => {
  await createQueue('media', ['resize', 'resize', 'resize', 'scan', 'scan', undefined]);
  const tab = await openTab('queues/media');

  await untilTexts(tab, '.run-types tbody tr', ['resize300', 'scan200', 'no type100']);
  assert.deepEqual(await accessibilityViolations(tab), []);
  await tab.getByRole('link', { name: '2 waiting of type scan' }).click();

  await untilTexts(tab, '.run-rows .run-type', ['scan', 'scan']);
  await tab.locator('.run-rows .key a').first().click();
  await tab.getByText('Type: scan').waitFor();
});

test('counts that cover only the oldest runs say so', async () => {
  await createQueue('long', ['resize']);
  const tab = await (await browser.newContext({})).newPage();
  const step = { count: 1, groups: [{ value: 'resize', count: 1, failed_attempts: 0 }], scanned: 1, next: 'more' };
  await tab.route(/\/v1\/runs\/count/, (route) => route.fulfill({ json: step }));

  await tab.goto(`${node.url}/ui/queues/long`);

  await untilTexts(tab, '.run-types tbody tr', ['resize≥ 100']);
  await tab.getByRole('link', { name: 'Count all waiting runs' }).waitFor();
});

test('a queue without types has no table of them, until a run is enqueued with one', async () => {
  await node.call('PUT', '/v1/queues/plain', { body: {} });
  const tab = await openTab('queues/plain');
  await tab.getByRole('button', { name: 'Enqueue …' }).click();
  assert.equal(await tab.getByRole('heading', { name: 'Runs by type' }).isVisible(), false);

  await tab.getByText('Type, delay and keys').click();
  await tab.getByLabel('Type', { exact: true }).fill('digest');
  await tab.getByRole('button', { name: 'Enqueue without a payload' }).click();

  await untilTexts(tab, '.run-types tbody tr', ['digest100']);
  await untilTexts(tab, '.queue-runs .run-type', ['digest']);
});

test('the failures of one type are discarded without those of another type with the same error', async () => {
  await createQueue('mail', ['digest', 'digest', 'invoice'], 'echo no database; exit 3');
  await untilCount('job=mail&phase=owed', 3);
  const tab = await openTab('queues/mail');
  await untilTexts(tab, '.causes .run-type', ['digest', 'invoice']);

  await tab.locator('.causes li').first().getByRole('button', { name: 'Discard' }).click();
  await tab
    .getByRole('dialog')
    .getByRole('button', { name: /^Discard/ })
    .click();

  await untilTexts(tab, '.run-types tbody tr', ['invoice001']);
});

test("the page of a failed run offers a retry, which keeps the run's type", async () => {
  const [id] = await createQueue('reports', ['monthly'], 'false');
  await untilCount('job=reports&phase=failed', 1);
  const tab = await openTab(`jobs/reports/runs/${id}`);

  await tab.getByRole('button', { name: 'Retry', exact: true }).click();

  await untilCount('job=reports&type=monthly', 2);
});

test('a new schedule can have a type', async () => {
  await node.call('PUT', '/v1/queues/digests', { body: {} });
  const tab = await openTab('queues/digests');

  await tab.getByRole('button', { name: 'Add schedule' }).click();
  await tab.getByLabel('Key', { exact: true }).fill('ann');
  await tab.locator('dialog input.mono').fill('@yearly');
  await tab.getByLabel('Run type').fill('yearly');
  await tab.getByRole('button', { name: 'Save' }).click();

  await untilTexts(tab, '.queue-schedules .run-type', ['yearly']);
});
