/** The sections of the job form, in a real browser. */
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { type DevNode, startDevNode } from '../helpers/dev-node.ts';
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
  const tab = await (await browser.newContext()).newPage();
  await tab.goto(`${node.url}/ui/${path}`);
  return tab;
}

test('the form of a job with many options fits on two screens, and its sections say what is set', async () => {
  const options = { retries: 3, retry: { delay: '5s' }, priority: 4, max_backlog: 500 };
  await node.call('POST', '/v1/jobs', { body: { name: 'summed', schedule: '@daily', command: 'true', ...options } });

  const tab = await openTab('jobs/summed/edit');

  await tab.locator('summary').filter({ hasText: 'Retries: 3 · Retry policy: delay=5s' }).waitFor();
  await tab.locator('summary').filter({ hasText: 'Queue Priority: 4 · Max backlog: 500' }).waitFor();
  assert(Number(await tab.evaluate('document.body.scrollHeight')) < 1_440);
  assert(!(await tab.getByLabel('Max backlog').isVisible()));
  await tab
    .locator('summary')
    .filter({ hasText: /^Queue/ })
    .press('Enter');
  assert.equal(await tab.getByLabel('Max backlog').inputValue(), '500');
});

test('a validation error expands its form section, and saving focuses the invalid field even if the section was collapsed', async () => {
  const tab = await openTab('new');
  const job = { name: 'wrong', schedule: '@manually', command: 'true', timeout: 'soon' };
  await tab.getByLabel('The job as JSON').fill(JSON.stringify(job));
  await tab.getByText(/is not a duration/).waitFor();
  await tab.locator('summary').filter({ hasText: 'Execution 1 error' }).click();

  await tab.getByRole('button', { name: 'Save', exact: true }).click();

  await tab.locator('input:focus[aria-invalid="true"]').waitFor();
  assert.equal(await tab.evaluate('document.activeElement.value'), 'soon');
});
