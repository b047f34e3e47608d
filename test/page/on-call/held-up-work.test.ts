import { after, before, test } from 'node:test';
import { missScheduledTime, startStuckWorker, throttleQueue } from '../../helpers/blocked-runs.ts';
import { type DevNode, startDevNode } from '../../helpers/dev-node.ts';
import { type Browser, startBrowser, type Tab } from '../browser.ts';

let browser: Browser;
let node: DevNode;

before(async () => {
  [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
});

after(async () => {
  await browser?.close();
  await node?.stop();
});

async function openOverview(): Promise<Tab> {
  const tab = await (await browser.newContext({ timezoneId: 'Asia/Tokyo' })).newPage();
  await tab.goto(`${node.url}/ui/`);
  return tab;
}

test('the web UI shows which worker is stuck, and on which run', async (t) => {
  await startStuckWorker(t, node);
  const tab = await openOverview();
  await tab.getByText(/^One server, 2 workers/).waitFor();

  await tab.getByRole('row', { name: /pdf-2/ }).getByRole('link', { name: 'render' }).click();

  await tab
    .getByText(/"invoice": ?77/)
    .first()
    .waitFor();
});

test('the web UI shows why a queue has a backlog, and can raise the limit that causes it', async () => {
  await throttleQueue(node);
  const tab = await openOverview();
  await tab
    .getByRole('row', { name: /sync-crm/ })
    .getByRole('link')
    .click();
  await tab.getByText(/The oldest run is waiting .*rate.* crm-api/).waitFor();

  await tab.getByRole('button', { name: 'Change limit crm-api' }).click();
  await tab.locator('dialog').getByRole('textbox', { name: /^Rate/ }).fill('600/minute');
  await tab.getByRole('button', { name: 'Save' }).click();

  await tab.locator('.head').filter({ hasText: 'No runs are waiting.' }).waitFor();
});

test('the web UI explains why a job did not run at a given time', async () => {
  const time = (await missScheduledTime(node)).toLocaleTimeString('en-GB', { timeZone: 'Asia/Tokyo' });
  await node.call('POST', '/v1/jobs/backup/pause');
  const tab = await openOverview();

  await tab.locator('.score').getByRole('link', { name: 'backup' }).click();

  await tab.getByRole('row', { name: new RegExp(`${time}.*missed.*no node matched the tag role=db`) }).waitFor();
});

test('a scheduled job in maintenance shows its hold and its silence, and is not listed as a queue', async () => {
  await node.call('PUT', '/v1/queues/dump-requests', { body: {} });
  await node.call('POST', '/v1/jobs', { body: { name: 'dump', schedule: '@yearly', command: 'false' } });
  await node.call('POST', '/v1/jobs/dump/take?maintenance=true&until=2h');
  await node.call('POST', '/v1/jobs/dump/run');
  const tab = await openOverview();
  await tab.goto(`${node.url}/ui/jobs/dump`);
  await tab.getByText(/^Maintenance period until/).waitFor();

  await tab.getByRole('button', { name: 'More' }).click();
  await tab.getByRole('button', { name: 'Pause …' }).click();
  await tab.getByLabel(/^Hold manual and enqueued runs/).click();
  await tab.locator('dialog').getByRole('button', { name: 'Pause' }).click();
  await tab.getByText('dump is paused.').waitFor();
  await tab.getByText(/Manual and enqueued runs are held/).waitFor();

  await tab.goto(`${node.url}/ui/queues?q=dump`);
  await tab.getByRole('link', { name: 'dump-requests' }).waitFor();
  await tab.getByRole('link', { name: 'dump', exact: true }).waitFor({ state: 'detached' });
  await tab.goto(`${node.url}/ui/`);
  await tab.locator('.need a[href$="/jobs/dump"]').first().waitFor();
  await tab.getByRole('button', { name: /^End maintenance/ }).click();
  await tab.getByRole('button', { name: /^Acknowledge: .*dump/ }).waitFor();
});
