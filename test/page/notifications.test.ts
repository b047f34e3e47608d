import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { startDevNode } from '../helpers/dev-node.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';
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

test('one form adds and tests a receiver, and the overview shows its undelivered notifications until they are dismissed', async () => {
  let status = 200;
  const [browser, node, hook] = await Promise.all([
    startBrowser(),
    startDevNode(),
    startWebReceiver(() => [status, '']),
  ]);
  after(() => Promise.all([browser.close(), node.stop(), hook.close()]));
  const tab = await (await browser.newContext({ viewport: { width: 1_280, height: 800 } })).newPage();
  const click = (name: string): Promise<void> => tab.getByRole('button', { name, exact: true }).click();
  await tab.goto(`${node.url}/ui/admin/notifications`);

  await click('New receiver');
  await tab.getByLabel('Name', { exact: true }).fill('ops');
  await tab.getByLabel('Type').selectOption('email');
  await tab.getByLabel('Address').fill('ann@example.org');
  await click('Save and test');
  await tab.getByText('This is missing, and the servers have no default.').waitFor();
  await tab.getByLabel('Type').selectOption('slack');
  await tab.getByLabel('URL').fill(`${hook.url}/s3cret`);
  await tab.getByLabel('Events', { exact: true }).selectOption('all-problems');
  await click('Save and test');

  await tab.getByText('The test notification to ops was delivered.').waitFor();
  assert.deepEqual(
    hook.requests.map(({ path }) => path),
    ['/s3cret'],
  );
  assert.doesNotMatch(String(await tab.evaluate('document.body.innerHTML')), /s3cret/);

  status = 404;
  await click('Test ops');
  await tab.getByText('The test notification to ops failed: status 404').waitFor();
  await node.call('POST', '/v1/jobs', { body: { name: 'backup', schedule: '@manually', command: 'exit 3' } });
  await node.call('POST', '/v1/jobs/backup/run');
  await tab.goto(`${node.url}/ui/`);
  await tab.getByText('1 notification is undelivered').waitFor();
  await click('Dismiss undelivered notifications');
  await tab.getByText('1 notification is undelivered').waitFor({ state: 'detached' });

  await tab.goto(`${node.url}/ui/admin/notifications`);
  await tab.setViewportSize({ width: 360, height: 800 });
  await click('Switch to incidents for ops');
  await tab.getByText(/^incident$/).waitFor();
  await click('Delete ops');
  assert.equal(await tab.evaluate('document.documentElement.scrollWidth'), 360);
  await click('Delete');
  await tab.getByText('No stored receivers yet.').waitFor();
});

test('the list of receivers shows the problems that reach nobody, and one click sends them too', async () => {
  const [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
  after(() => Promise.all([browser.close(), node.stop()]));
  await node.call('PUT', '/v1/receivers/ops', { body: { type: 'webhook', url: node.url } });
  const tab = await (await browser.newContext({ viewport: { width: 1_280, height: 800 } })).newPage();
  await tab.goto(`${node.url}/ui/admin/notifications`);
  const warning = tab.getByText(/No receiver gets these problems: .*runs without a worker/);
  await warning.waitFor();

  await tab.getByRole('button', { name: 'Send all problems to ops' }).click();

  await warning.waitFor({ state: 'detached' });
  await tab.getByText(/^resolved$/).waitFor();
});
