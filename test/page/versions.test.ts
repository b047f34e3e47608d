/** Versions of a job on its page, in a real browser. */
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { type DevNode, startDevNode } from '../helpers/dev-node.ts';
import { type Browser, closeTabs, startBrowser } from './browser.ts';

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

async function saveJob(name: string, schedule: string, command: string): Promise<void> {
  const reply = await node.call('POST', '/v1/jobs', { body: { name, schedule, command, targets: 1 } });
  assert.equal(reply.status, 201, reply.text);
}

test('the job page lists changes, and shows a diff before restoring a version', async () => {
  await saveJob('report', '0 3 * * *', 'make report');
  await saveJob('report', '0 4 * * *', 'make report');
  await saveJob('report', '0 4 * * *', 'make all');
  const tab = await (await browser.newContext()).newPage();
  await tab.goto(`${node.url}/ui/jobs/report`);

  const changes = tab.locator('.changes > li');
  await changes.filter({ hasText: /current.*commandmake reportmake all/ }).waitFor();
  await changes.filter({ hasText: /schedule0 3 \* \* \*0 4 \* \* \*/ }).waitFor();
  await changes
    .filter({ hasText: 'Oldest retained version' })
    .getByRole('button', { name: /^Restore/ })
    .click();
  await tab
    .locator('dialog')
    .filter({ hasText: /make allmake report/ })
    .filter({ hasText: /0 4 \* \* \*0 3 \* \* \*/ })
    .waitFor();
  await tab.getByRole('button', { name: 'Restore', exact: true }).click();
  await tab.getByText(/report was restored to the version of .*\d/).waitFor();

  const { body } = await node.call('GET', '/v1/jobs/report');
  assert.equal(body['schedule'], '0 3 * * *');
});

test('a deleted job can be restored from its page', async () => {
  await saveJob('gone', '@daily', 'true');
  await node.call('DELETE', '/v1/jobs/gone');
  const tab = await (await browser.newContext()).newPage();
  await tab.goto(`${node.url}/ui/jobs/gone`);
  await tab.getByRole('heading', { name: 'Job gone not found' }).waitFor();

  await tab.getByRole('button', { name: /^Restore the version/ }).click();
  await tab.getByRole('button', { name: 'Restore', exact: true }).click();

  await tab.getByRole('heading', { name: 'gone', exact: true }).waitFor();
});
