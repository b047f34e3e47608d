/** Backfills, the grid and large graphs, in a real browser. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { startDevNode } from '../../helpers/dev-node.ts';
import { putNightly, SLOW_COMMAND } from '../../helpers/nightly-workflow.ts';
import { accessibilityViolations } from '../accessibility.ts';
import { startBrowser, type Tab } from '../browser.ts';

const [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
after(async () => {
  await browser.close();
  await node.stop();
});

async function openTab(path: string, options = {}): Promise<Tab> {
  const tab = await (await browser.newContext({ timezoneId: 'Asia/Tokyo', ...options })).newPage();
  await tab.goto(`${node.url}/ui/${path}`);
  return tab;
}

async function startBackfill(job: string, to: string, button: string): Promise<Tab> {
  const tab = await openTab(`jobs/${job}`);
  await tab.getByRole('button', { name: 'More' }).click();
  await tab.getByRole('button', { name: 'Backfill …' }).click();
  await tab.getByLabel('From', { exact: true }).fill('2025-03-01T00:00');
  await tab.getByLabel('To', { exact: true }).fill(to);
  await tab.getByLabel('Only missed times').click();
  await tab.getByLabel('Wait for dependent jobs').click();
  await tab.getByRole('button', { name: button }).click();
  await tab.getByRole('heading', { name: 'Backfills' }).waitFor();
  return tab;
}

test('the web UI backfills three nights of a workflow', async () => {
  const release = await putNightly(node, 'sales');
  const tab = await startBackfill('sales', '2025-03-04T00:00', 'Start 3 runs');

  await tab.reload();
  await tab.getByText('1 active, 2 not started').waitFor();
  assert.deepEqual(await accessibilityViolations(tab), []);
  await release();

  await tab.getByText('Backfill of sales finished (3 runs).').waitFor();
});

test('a backfill of a whole year can be started and cancelled', async () => {
  const release = await putNightly(node, 'mail');
  const tab = await startBackfill('mail', '2026-03-01T00:00', 'Start 100 runs or more');

  await tab.getByRole('button', { name: 'Cancel backfill' }).click();

  await tab.getByText('Backfill of mail was cancelled (365 runs).').waitFor();
  await release();
});

test('the web UI shows which nightly workflow run was slow, and in which step', async () => {
  await putNightly(node, 'stock', SLOW_COMMAND);
  for (const day of [3, 1, 2])
    await node.call('POST', '/v1/jobs/stock/run', { body: { scheduled_at: `2025-03-0${day}T03:00` } });
  const tab = await openTab('workflows?job=stock');
  await tab
    .locator('tbody tr:first-child .time')
    .filter({ hasText: /\b3 Mar/ })
    .waitFor();

  await tab.getByRole('link', { name: 'View as a grid' }).click();
  await tab.getByRole('columnheader', { name: /\b2 Mar/ }).click();
  await tab.getByRole('rowheader', { name: 'stock-load' }).click();

  await tab
    .locator('.selection')
    .filter({ hasText: /^stock-load.*2 Mar.*Succeeded, [1-9][\d.]*\ss/ })
    .waitFor();
  const labels = await tab.evaluate(`[...document.querySelectorAll('.bars time')].map((label) => {
    const [own, column] = [label, label.parentElement].map((one) => one.getBoundingClientRect());
    return own.left >= column.left && own.right <= column.right && label.textContent;
  })`);
  assert.deepEqual(labels, ['Mar1', 'Mar2', 'Mar3']);
});

test('a graph of 60 jobs fits a phone, and zooms by keyboard', async () => {
  const body = Array.from({ length: 60 }, (_, index) => ({
    name: `step-${index}`,
    command: 'false',
    ...(index === 0 ? { schedule: '@manually' } : { after: `step-${Math.max(0, index - 6)}` }),
  }));
  await node.call('PUT', '/v1/jobs', { body });
  const run = (await node.call('POST', '/v1/jobs/step-0/run?wait=false')).body['run'] as { id: string };
  const tab = await openTab(`workflows/${run.id}`, { viewport: { width: 390, height: 844 } });
  const fits = () =>
    tab.evaluate(
      `[document.querySelector('.chain'), document.documentElement].every((box) => box.scrollWidth <= box.clientWidth)`,
    );
  await tab.locator('.chain li').filter({ hasText: 'step-59' }).waitFor();

  await tab.getByRole('button', { name: 'Fit' }).waitFor();
  assert.equal(await fits(), true);
  await tab.locator('.chain').press('+');
  assert.equal(await fits(), false);
  await tab.locator('.chain').press('0');
  assert.equal(await fits(), true);
});
