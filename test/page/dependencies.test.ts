/** Job dependencies in the web UI: the graph, the form, and links between runs. */
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { type DevNode, startDevNode, until } from '../helpers/dev-node.ts';
import { type Browser, closeTabs, startBrowser, type Tab } from './browser.ts';
import { addOption } from './editor/form.ts';

let browser: Browser;
let node: DevNode;

before(async () => {
  [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
  await saveJob('extract', { schedule: '@manually' });
  await saveJob('rates', { schedule: '@manually' });
  await saveJob('load', { parent_job: 'extract', command: 'exit 3' });
  await saveJob('report', { after: ['extract', 'rates'] });
  await saveJob('alarm', { after: ['extract failed', 'load failed'], after_any: true });
  await saveJob('alone', { schedule: '@manually' });
  await node.call('POST', '/v1/jobs/extract/run');
  await until('the alarm has run', async () => {
    const { body } = await node.call('GET', '/v1/jobs/alarm');
    return body['success_count'] === 1 || undefined;
  });
});

afterEach(() => closeTabs(browser));

after(async () => {
  await browser?.close();
  await node?.stop();
});

async function saveJob(name: string, fields: object): Promise<void> {
  const body = { name, schedule: '', command: 'true', targets: 1, ...fields };
  assert.equal((await node.call('POST', '/v1/jobs', { body })).status, 201);
}

async function openTab(path: string, isPhone = false): Promise<Tab> {
  const tab = await (
    await browser.newContext(isPhone ? { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true } : {})
  ).newPage();
  await tab.goto(`${node.url}/ui/${path}`);
  return tab;
}

test("a job's page shows related jobs with their states, and labels each arrow with the required outcome", async () => {
  const tab = await openTab('jobs/extract');

  const jobs = tab.locator('.chain li');
  await jobs.filter({ hasText: /^load.*failed/ }).waitFor();
  await jobs.filter({ hasText: /^reportwaiting/ }).waitFor();
  await jobs.filter({ hasText: /^rates/ }).waitFor();
  await tab.locator('.chain .failed text').first().waitFor();
  await jobs.getByRole('link', { name: 'alarm', exact: true }).press('Enter');

  await tab.getByRole('heading', { name: 'alarm', exact: true }).waitFor();
  await tab
    .locator('.chain [aria-current]')
    .filter({ hasText: /^alarm/ })
    .waitFor();
});

test('on a phone, the dependency graph is a list that describes what each job waits for', async () => {
  const tab = await openTab('jobs/extract', true);

  const description = tab.locator('.chain .after').filter({ hasText: 'after extract failed or load failed' });
  await description.waitFor();

  assert.equal(await tab.locator('.chain > svg').isVisible(), false);
});

test('a job without dependencies has no graph', async () => {
  const tab = await openTab('jobs/alone');
  await tab.getByText('Full definition').click();

  assert.equal(await tab.locator('.chain').isVisible(), false);
});

test("a job's page shows which parent jobs it still waits for, as `job why` does", async () => {
  const tab = await openTab('jobs/report');

  await tab
    .getByText(/after the success of extract and the success of rates; extract \(.*and it waits for rates/)
    .waitFor();
});

test("a run links to its parent runs, and the job list shows each job's trigger", async () => {
  const { body } = await node.call('GET', '/v1/runs?job=alarm');
  const [run] = body['items'] as readonly { readonly id: string }[];
  const tab = await openTab(`jobs/alarm/runs/${run?.id}`);

  await tab
    .locator('.head p')
    .filter({ hasText: /^After load \(failed, / })
    .getByRole('link', { name: 'load' })
    .click();
  await tab.getByRole('heading', { name: /^load, / }).waitFor();
  await tab.getByRole('link', { name: 'Jobs', exact: true }).click();

  await tab.locator('.when').filter({ hasText: 'after extract failed or load failed' }).waitFor();
  await tab.locator('.when').filter({ hasText: 'only on demand' }).first().waitFor();
});

test('the form adds parents with required outcomes to a scheduled job', async () => {
  const tab = await openTab('new');
  await tab.getByLabel('Name', { exact: true }).fill('invoices');
  await tab.getByLabel('Schedule', { exact: true }).fill('30 8 * * *');
  await tab.getByLabel('Command', { exact: true }).fill('true');
  // The schedule preview moves the sections down when it arrives.
  await tab.getByLabel('Next runs').filter({ hasText: '08:30' }).waitFor();
  await addOption(tab, 'Parent jobs');
  const addParentField = tab.getByLabel('Add a parent job');
  await addParentField.fill('rat');
  // Autocompletion suggests the job.
  await tab.getByRole('option', { name: 'rates' }).click();
  await addParentField.fill('load');
  await tab.keyboard.press('Tab');
  await tab.evaluate(`(() => {
    const select = document.querySelector('[aria-label="Required outcome of load"]');
    select.value = 'failed';
    select.dispatchEvent(new Event('change', { bubbles: true }));
  })()`);
  await tab.getByRole('button', { name: 'any of them' }).click();

  // Replace the first parent's name: its row must stay while it is empty.
  await tab.getByLabel('Parent job 1').fill('');
  await tab.getByLabel('Parent job 1').fill('extract');
  await tab.getByRole('button', { name: 'Save', exact: true }).click();
  await tab.getByRole('link', { name: 'Edit', exact: true }).waitFor();

  const { body: job } = await node.call('GET', '/v1/jobs/invoices');
  assert.deepEqual([job['schedule'], job['after'], job['after_any']], ['30 8 * * *', ['extract', 'load failed'], true]);
});

test('the form adds and removes parents of a job that has a Dkron-style parent_job', async () => {
  await saveJob('dkron', { parent_job: 'extract', schedule: '@daily' });
  const tab = await openTab('jobs/dkron/edit');
  await tab.getByLabel('Add a parent job').fill('rates');

  await tab.getByRole('button', { name: 'Remove parent extract' }).click();
  await tab.getByRole('button', { name: 'Save', exact: true }).click();
  await tab.getByRole('link', { name: 'Edit', exact: true }).waitFor();

  const { body: job } = await node.call('GET', '/v1/jobs/dkron');
  // Its schedule had no effect before, and has none now.
  assert.deepEqual([job['schedule'], job['parent_job'], job['after']], ['', '', ['rates']]);
});
