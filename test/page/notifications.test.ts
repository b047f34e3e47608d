import { after, test } from 'node:test';
import { startDevNode } from '../helpers/dev-node.ts';
import { startBrowser } from './browser.ts';

test('the cluster page shows undelivered notifications, with the reason', async () => {
  const [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
  after(() => Promise.all([browser.close(), node.stop()]));
  const body = { name: 'backup', schedule: '@manually', command: 'exit 3', notify: { to: ['opps'] } };
  await node.call('POST', '/v1/jobs', { body });
  await node.call('POST', '/v1/jobs/backup/run');

  const tab = await (await browser.newContext()).newPage();
  await tab.goto(`${node.url}/ui/cluster`);

  await tab.getByRole('heading', { name: 'Undelivered notifications' }).waitFor();
  await tab.getByText('opps: the servers know no receiver of this name').waitFor();
  await tab.locator('section', { hasText: 'Undelivered notifications' }).getByRole('link', { name: 'backup' }).click();
  await tab.getByRole('heading', { name: 'backup' }).first().waitFor();
});
