/** Repairing a workflow run in the web UI. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { startDevNode } from '../../helpers/dev-node.ts';
import { failedWorkflow } from '../../helpers/failed-workflow.ts';
import { startBrowser } from '../browser.ts';

const [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
const tab = await (await browser.newContext()).newPage();
after(async () => {
  await browser.close();
  await node.stop();
});

const open = (path: string) => tab.goto(`${node.url}/ui/workflows/${path}`);
const press = (name: string) => tab.getByRole('button', { name, exact: true }).click();
const confirm = (name: string) => tab.getByRole('dialog').getByRole('button', { name, exact: true }).click();
const expectText = (text: string | RegExp) => tab.getByText(text).first().waitFor();

test('the web UI shows why a workflow run failed', async () => {
  await open((await failedWorkflow(node, 'why')).id);

  await expectText('why-load failed, 1 job blocked');
  await tab.locator('.workflow-steps').getByText('table is locked').waitFor();
  await tab.locator('.workflow-steps').getByRole('link', { name: 'why-load' }).click();
  await tab.locator('.workflow-steps').waitFor({ state: 'detached' });

  await expectText(/^\s*table is locked/);
});

test('the web UI retries a workflow run from its failed step', async () => {
  const { id, fix, runs } = await failedWorkflow(node, 'retry');
  await fix();
  await open(id);

  await press('Retry from here: retry-load');
  await confirm('Retry');

  await tab.getByRole('link', { name: /^failed \(/ }).click();
  await expectText(/^\s*table is locked/);
  assert.deepEqual(await runs(), ['succeeded', 'failed succeeded', 'succeeded']);
});

test('the web UI marks a failed step as done, and the workflow run continues', async () => {
  const { id, runs } = await failedWorkflow(node, 'mark', { approve_within: '1h' });
  await open(id);

  await press('Mark as done: mark-load');
  await tab.getByLabel('Reason').fill('<b>loaded</b>');
  await tab.getByLabel('Your name').fill('Zoë');
  await confirm('Mark and continue');
  await press('Approve: mark-report');
  await confirm('Approve');

  await expectText(/marked as succeeded by Zoë.*: <b>loaded<.b>/);
  assert.deepEqual(await runs(), ['succeeded', 'failed', 'succeeded']);
});

test('the web UI reruns a single step of a workflow run', async () => {
  const { id, runs } = await failedWorkflow(node, 'only');
  await open(id);

  await press('Rerun step: only');
  await confirm('Rerun');

  await expectText('earlier run');
  assert.deepEqual(await runs(), ['succeeded succeeded', 'failed', '']);
});

test('the web UI retries the failed workflow runs of a period', async () => {
  const { fix, runs } = await failedWorkflow(node, 'nights');
  await fix();
  await open('grid/nights');

  await press('Retry failed runs');
  await confirm('Retry 1 workflow run');

  await expectText('Retrying 1 workflow run.');
  assert.deepEqual(await runs(), ['succeeded', 'failed succeeded', 'succeeded']);
});

test("the web UI lets a team approve its step in another team's workflow run, and shows an earlier rejection", async () => {
  const jobs = [
    { name: 'dev-build', command: 'true', schedule: '@manually' },
    { name: 'ops-deploy', command: 'true', after: ['dev-build'], approve_within: '1h' },
  ];
  await node.call('PUT', '/v1/jobs', { body: jobs });
  const { workflow } = (await node.call('POST', '/v1/jobs/dev-build/run?wait=true')).body['run'] as {
    workflow: string;
  };
  for (const path of ['mark?step=ops-deploy&as=rejected&reason=untested', 'retry'])
    await node.call('POST', `/v1/workflows/${workflow}/${path}`);
  const { token } = (await node.call('POST', '/v1/tokens/ops', { body: { role: 'operator', jobs: ['ops-*'] } })).body;
  await tab.setExtraHTTPHeaders({ authorization: `Bearer ${token}` });
  await tab.goto(`${node.url}/ui/workflows`);

  await tab.locator(`a[href$="${workflow}"]`).first().click();
  await press('Approve: ops-deploy');
  await tab
    .getByRole('dialog')
    .getByText(/previously rejected.*untested/)
    .waitFor();
  await confirm('Approve');

  await expectText('1 job succeeded');
  assert.doesNotMatch(String(await tab.locator('body').textContent()), /dev-build|\*\*\*|Retry/);
});
