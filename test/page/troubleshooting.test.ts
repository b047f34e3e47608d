/** The web UI explains why jobs do not run, in the same words as the CLI. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type DevNode, startDevNode, until } from '../helpers/dev-node.ts';
import { type Browser, type Context, startBrowser, type Tab } from './browser.ts';

let browser: Browser;
let node: DevNode;
let context: Context;

const PAUSED_JOBS = ['held-1', 'held-2', 'held-3'];

before(async () => {
  [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
  const saveJob = (name: string, schedule: string, command: string, fields: object = {}) =>
    node.call('POST', '/v1/jobs', { body: { name, schedule, command, targets: 1, ...fields } });
  await saveJob('on-gpu', '* * * * * *', 'true', { tags: { role: 'gpu' }, start_within: '1h', concurrency: 'forbid' });
  await saveJob('extract', '@manually', 'echo "no such table"; exit 3', { displayname: 'Read the orders' });
  await saveJob('load', '', 'true', { parent_job: 'extract' });
  await node.call('POST', '/v1/jobs/extract/run');
  await node.call('PUT', '/v1/limits/db?units=1');
  await saveJob('long', '@manually', 'sleep 600', { limits: { db: 1 } });
  await saveJob('short', '@manually', 'true', { limits: { db: 1 }, start_within: '1h' });
  for (const name of PAUSED_JOBS) await saveJob(name, '@daily', 'true');
});

after(async () => {
  await browser?.close();
  await node?.stop();
});

async function openTab(path: string): Promise<Tab> {
  // An open tab would keep polling.
  await context?.close();
  context = await browser.newContext();
  const tab = await context.newPage();
  await tab.goto(`${node.url}/ui/${path}`);
  return tab;
}

async function waitForPendingRun(job: string): Promise<string> {
  return until('a run is pending', async () => {
    const { body } = await node.call('GET', `/v1/runs?job=${job}&state=pending`);
    return (body['items'] as readonly { readonly id: string }[])[0]?.id;
  });
}

test('a run that matches no node shows the missing tag, as `job why` does', async () => {
  const run = await waitForPendingRun('on-gpu');
  const { body: waiting } = await node.call('GET', `/v1/runs/${run}`);
  const { body } = await node.call('GET', `/v1/jobs/on-gpu/why?time=${String(waiting['scheduled_at'])}`);

  const tab = await openTab(`jobs/on-gpu/runs/${run}`);

  await tab
    .getByText(/no node matched the tag role=gpu\. /)
    .first()
    .waitFor();
  assert.match(String(body['answer']), /no node matched the tag role=gpu/);
});

test('a run blocked by a concurrency limit shows the limit and the run that holds it', async () => {
  await node.call('POST', '/v1/jobs/long/run?wait=false');
  await node.call('POST', '/v1/jobs/short/run?wait=false');

  const tab = await openTab(`jobs/short/runs/${await waitForPendingRun('short')}`);

  await tab.getByText(/^Waiting for the limit db\. /).waitFor();
  await tab
    .locator('.steps')
    .getByText(/s so far$/)
    .waitFor();
  assert.equal(await tab.evaluate('document.documentElement.scrollWidth - innerWidth'), 0);
  await tab.getByText('The limit db is held by 1 run of long.').getByRole('link').click();
  await tab.getByRole('heading', { name: /^long, / }).waitFor();
});

test('a job whose parent keeps failing says why it never ran, and a display name does not hide the job name', async () => {
  const child = await openTab('jobs/load');
  await child
    .getByText(/It has no schedule of its own: it runs after each success of extract, whose last run failed/)
    .waitFor();

  const parent = await openTab('jobs/extract');

  await parent.getByRole('heading', { name: 'Read the orders' }).waitFor();
  await parent.locator('.head .mono').filter({ hasText: 'extract' }).waitFor();
});

test('the run list shows the failure reason and the last output line', async () => {
  const tab = await openTab('runs?state=failed');

  await tab.locator('.run-rows .why').filter({ hasText: 'exit code 3: no such table' }).waitFor();
});

test('a failure can be acknowledged, which also shows in the failure list', async () => {
  const tab = await openTab('');

  await tab.getByRole('button', { name: 'Acknowledge: extract', exact: true }).click();
  await tab
    .getByText(/^Acknowledged (by .+ )?until /)
    .first()
    .waitFor();
  const { body } = await node.call('GET', '/v1/failures');
  await tab.getByRole('button', { name: 'Unacknowledge: extract' }).click();

  await tab.getByRole('button', { name: 'Acknowledge: extract', exact: true }).waitFor();
  const items = body['items'] as readonly { readonly job: string; readonly taken?: object }[];
  assert.ok(items.find(({ job }) => job === 'extract')?.taken);
});

test('several jobs are disabled after a confirmation, and Undo enables them again', async () => {
  const tab = await openTab('jobs?q=held');
  for (const name of PAUSED_JOBS) await tab.getByLabel(name, { exact: true }).click();

  await tab.getByRole('button', { name: 'Disable', exact: true }).click();
  await tab.locator('dialog').getByRole('button', { name: 'Disable', exact: true }).click();
  await tab.getByRole('button', { name: 'Undo' }).click();

  await tab.getByText(/held-1, held-2, held-3: is enabled\./).waitFor();
});

test('the header counts paused jobs and links to them', async () => {
  for (const name of PAUSED_JOBS) await node.call('POST', `/v1/jobs/${name}/pause`);

  const tab = await openTab('');

  await tab.getByRole('link', { name: '3 jobs are paused' }).click();
  await tab.getByRole('heading', { name: '3 jobs found' }).waitFor();
});

test('the search box finds a job by its owner and part of its name, and Escape returns the focus to the box', async () => {
  await node.call('POST', '/v1/jobs', {
    body: { name: 'a-nightly-backup', schedule: '@daily', command: 'true', targets: 1, owner: 'Dana' },
  });
  const tab = await openTab('');

  await tab.getByLabel('Find a job, run or node').fill('dana nightly');
  await tab.locator('.find li').filter({ hasText: 'a-nightly-backup' }).waitFor();
  await tab.getByLabel('Find a job, run or node').press('ArrowDown');
  await tab.locator('.find li a:focus').press('Escape');

  assert.equal(await tab.evaluate('document.activeElement.tagName'), 'INPUT');
});

test('a dialog that was opened from a menu gives the focus back to the menu', async () => {
  const tab = await openTab('jobs/extract');
  await tab.getByRole('button', { name: 'More' }).click();
  await tab.getByRole('button', { name: 'Pause …' }).click();

  await tab.locator('dialog input').first().press('Escape');

  await until('the dialog is gone', async () => ((await tab.locator('dialog').isVisible()) ? undefined : true));
  assert.equal(await tab.evaluate('document.activeElement.textContent'), 'More');
});

test('the notice area is hidden while there is no notice', async () => {
  const tab = await openTab('nodes');
  await tab.getByRole('heading', { name: 'All nodes online' }).waitFor();

  assert.equal(await tab.locator('.notice').isVisible(), false);
});

test('an offline browser is reported as offline, not as a server failure', async () => {
  const tab = await openTab('nodes');
  await tab.getByRole('heading', { name: 'All nodes online' }).waitFor();

  await context.setOffline(true);

  await tab.getByText(/This device is offline\./).waitFor();
});

test('the list of runs finds a delayed run by its key', async () => {
  await node.call('POST', '/v1/jobs/long/run', { body: { delay: '1h', key: 'customer-7' } });
  await node.call('POST', '/v1/jobs/short/run', { body: { delay: '1h', key: 'customer-8' } });
  const tab = await openTab('runs?state=delayed');
  const [matching, other] = [tab.getByText(/^long$/).first(), tab.getByText(/^short$/).first()];
  await other.waitFor();

  await tab.getByLabel('Search, or add a filter').fill('key: customer-7');
  await tab.getByLabel('Search, or add a filter').press('Enter');

  await until('the other run has gone', async () => ((await other.isVisible()) ? undefined : true));
  await matching.waitFor();
});
