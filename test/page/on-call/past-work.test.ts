import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type DevNode, startDevNode } from '../../helpers/dev-node.ts';
import { enqueueEmails, failImports, NIGHT_ZONE } from '../../helpers/run-history.ts';
import { accessibilityViolations } from '../accessibility.ts';
import { type Browser, startBrowser, type Tab } from '../browser.ts';

let browser: Browser;
let node: DevNode;
let tab: Tab;
let customerRun: string;

before(async () => {
  [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
  [customerRun] = await Promise.all([enqueueEmails(node), failImports(node)]);
  tab = await (await browser.newContext({ timezoneId: NIGHT_ZONE })).newPage();
});

after(async () => {
  await browser?.close();
  await node?.stop();
});

test("the web UI shows a queue's history for a past period", async () => {
  await tab.goto(`${node.url}/ui/queues/imports`);

  await tab.getByRole('button', { name: 'last night' }).click();

  await tab.getByText(/3 enqueued, 3 finished, 3 failed attempts \(peak at 0[34]:\d0\).*covers 10 min/).waitFor();
  await tab.getByRole('img', { name: /^Duration\. mean: peak/ }).waitFor();
});

test('the web UI finds a run without a key by the customer ID in its payload', async () => {
  await tab.goto(`${node.url}/ui/`);

  await tab.getByLabel('Find a job, run or node').fill('"customer": 7');
  await tab.getByLabel('Find a job, run or node').press('Enter');
  await tab.getByText('1 match in 103 runs').waitFor();
  await tab.getByRole('link', { name: /<b>Ann<\/b>/ }).click();

  assert.ok(tab.url().endsWith(customerRun), tab.url());
});

test('the web UI searches the output of many runs for an error text', async () => {
  await tab.goto(`${node.url}/ui/runs`);

  await tab.getByLabel('Search, or add a filter').fill('connection refused');
  await tab.getByLabel('Search, or add a filter').press('Enter');

  await tab.getByText('3 matches in 103 runs').waitFor();
  assert.equal(await tab.locator('.search-excerpt').first().textContent(), 'output db-2: Connection refused');
  assert.deepEqual(await accessibilityViolations(tab), []);
});

test("searching a queue's page for a displayed concurrency key finds its runs", async () => {
  await tab.goto(`${node.url}/ui/queues/emails`);

  await tab.getByLabel('Run key').fill('shop-99-eu');

  await tab.getByRole('link', { name: /concurrency key shop-99-eu/ }).waitFor();
});

test('a search shows its progress, and can be stopped and continued', async () => {
  let isResponseBlocked = false;
  await tab.route(/v1\/search.*cursor/, async (route) => {
    if (!isResponseBlocked) await route.fulfill({ json: await (await route.fetch()).json() });
  });
  await tab.goto(`${node.url}/ui/runs?text=ann&job=emails`);
  await tab.getByText('Stopped: 50 matches').waitFor();
  isResponseBlocked = true;
  await tab.getByRole('button', { name: 'Continue' }).click();
  await tab.getByText('Searching: 50 matches in 50 of about 100 runs').waitFor();

  await tab.getByRole('button', { name: 'Stop' }).click();
  await tab.getByText('Stopped: 50 matches').waitFor();
  isResponseBlocked = false;
  await tab.getByRole('button', { name: 'Continue' }).click();

  await tab.getByText('100 matches in 100 runs').waitFor();
});
