/** What the web UI says before it restores a deleted job, and afterwards. */
import assert from 'node:assert/strict';
import { after, afterEach, type TestContext, test } from 'node:test';
import { type DevNode, startDevNode } from '../helpers/dev-node.ts';
import { closeTabs, startBrowser, type Tab } from './browser.ts';

const browser = await startBrowser();
afterEach(() => closeTabs(browser));
after(() => browser.close());

async function nodeWithPausedJob(t: TestContext): Promise<DevNode> {
  const node = await startDevNode();
  t.after(() => node.stop());
  await node.call('POST', '/v1/jobs', { body: { name: 'bill', command: 'true', schedule: '@yearly' } });
  await node.call('POST', '/v1/jobs/bill/pause?reason=outage&hold=true');
  return node;
}

async function open(node: DevNode, path: string): Promise<Tab> {
  const tab = await (await browser.newContext()).newPage();
  await tab.goto(`${node.url}/ui/${path}`);
  return tab;
}

test('Undo restores a job with its pause', async (t) => {
  const node = await nodeWithPausedJob(t);
  const tab = await open(node, 'jobs');
  await tab.locator('tbody input').first().click();
  await tab.getByRole('button', { name: 'Delete …', exact: true }).click();
  await tab.getByRole('button', { name: 'Delete', exact: true }).click();

  await tab.getByRole('button', { name: 'Undo', exact: true }).click();

  await tab.getByText('bill was restored.').waitFor();
  assert.match((await node.call('GET', '/v1/jobs/bill')).text, /"reason":"outage"/);
});

test('a recently deleted job returns with its pause', async (t) => {
  const node = await nodeWithPausedJob(t);
  await node.call('DELETE', '/v1/jobs/bill');
  const tab = await open(node, 'deleted');
  await tab.getByRole('button', { name: 'Restore bill', exact: true }).click();
  await tab.getByText('The job returns paused, as at its deletion: outage.').waitFor();

  await tab.getByRole('button', { name: 'Restore', exact: true }).click();

  await tab.getByText('bill was restored.').waitFor();
  assert.match((await node.call('GET', '/v1/jobs/bill')).text, /"reason":"outage"/);
});

test('after Undo or a restore, nothing says that the job was deleted', async (t) => {
  const node = await nodeWithPausedJob(t);
  await node.call('POST', '/v1/jobs/bill/resume');
  const tab = await open(node, 'jobs');
  const click = (name: string): Promise<void> => tab.getByRole('button', { name, exact: true }).click();
  const restoreFromList = async (): Promise<void> => {
    await tab.getByRole('link', { name: 'Recently deleted' }).click();
    await click('Restore bill');
    await click('Restore');
  };
  for (const restore of [() => click('Undo'), restoreFromList]) {
    await node.call('POST', '/v1/jobs/bill/run', { body: { delay: '1h' } });
    await tab.reload();
    await tab.locator('tbody input').first().click();
    await click('Delete …');
    await click('Delete');
    await tab.getByText(/deleting job bill has cancelled/).waitFor();

    await restore();

    await tab.getByText('bill was restored.').waitFor();
    assert.doesNotMatch(String(await tab.evaluate('document.body.innerText')), /deleting job|was deleted/);
  }
});
