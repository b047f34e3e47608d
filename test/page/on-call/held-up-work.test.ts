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
