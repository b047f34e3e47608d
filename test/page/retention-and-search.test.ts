/** Retention and the search of commands, in a real browser. */
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { describeRetention } from '../../src/jobs/runs/retention-text.ts';
import { type DevNode, startDevNode } from '../helpers/dev-node.ts';
import { type Browser, closeTabs, startBrowser, type Tab } from './browser.ts';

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

async function openTab(path: string): Promise<Tab> {
  const tab = await (await browser.newContext()).newPage();
  await tab.goto(`${node.url}/ui/${path}`);
  return tab;
}

test('the job and queue pages say what is kept', async () => {
  await node.call('PUT', '/v1/queues/pay', { body: { command: 'true', keep_runs_for: '35d' } });
  const sentence = describeRetention((await node.call('GET', '/v1/jobs/pay')).body);

  for (const path of ['jobs/pay', 'queues/pay']) {
    const tab = await openTab(path);

    await tab.getByText(sentence).first().waitFor();
  }
  assert.match(sentence, /the last 35d/);
});

test('the job list searches commands and URLs on request', async () => {
  await node.call('POST', '/v1/jobs', { body: { name: 'dump', schedule: '@manually', command: 'pg_dump -h db1' } });
  const tab = await openTab('jobs');
  await tab.getByLabel('Name, label or owner').fill('db1');
  await tab.getByText('No matching jobs').waitFor();

  await tab.getByRole('button', { name: 'In commands and URLs' }).click();

  await tab.getByRole('heading', { name: '1 job found' }).waitFor();
  await tab.getByRole('link', { name: 'dump', exact: true }).waitFor();
});
