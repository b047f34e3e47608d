import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { startDevNode } from '../helpers/dev-node.ts';
import { startBrowser } from './browser.ts';

test('the cluster page shows undelivered notifications, with the reason', async () => {
  const [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
  after(() => Promise.all([browser.close(), node.stop()]));
  const body = { name: 'backup', schedule: '@manually', command: 'exit 3', notify: { to: ['opps'] } };
  await node.call('POST', '/v1/jobs', { body });
  await node.call('POST', '/v1/jobs/backup/run');

  const tab = await (await browser.newContext({ viewport: { width: 1_440, height: 900 } })).newPage();
  await tab.goto(`${node.url}/ui/cluster`);

  await tab.getByRole('heading', { name: 'Undelivered notifications' }).waitFor();
  await tab.getByText('opps: the servers know no receiver of this name').waitFor();
  assert.equal(await tab.evaluate(`document.querySelector('.servers .key a').getClientRects().length`), 1, 'lines');
  await tab.locator('section', { hasText: 'Undelivered notifications' }).getByRole('link', { name: 'backup' }).click();
  await tab.getByRole('heading', { name: 'backup' }).first().waitFor();
});
