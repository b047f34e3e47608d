/** The ranking of a job that has missed scheduled times, in a real browser. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pastOf } from '../api/statistics/two-weeks.ts';
import { VirtualCluster } from '../api/virtual-cluster.ts';
import { startDevNode } from '../helpers/dev-node.ts';
import { startBrowser } from './browser.ts';
import { statisticsFrom } from './statistics-history.ts';

test('the ranking shows the missed times that explain a success rate', async (context) => {
  const [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
  context.after(() => Promise.all([browser.close(), node.stop()]));
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const { put, skipDays } = pastOf(cluster);
  await put('nightly', { schedule: '@daily', catch_up: 'none' });
  await skipDays(3);
  const tab = await (await browser.newContext({})).newPage();
  await statisticsFrom(cluster)(tab);

  await tab.goto(`${node.url}/ui/jobs?rank=success_rate`);

  assert.match((await tab.locator('td[data-heading="Success rate"]').textContent()) ?? '', /^0% \(3 missed\)$/);
});
