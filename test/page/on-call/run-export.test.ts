/** Exporting runs, in a real browser at phone width. */

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { after, test } from 'node:test';
import { startDevNode } from '../../helpers/dev-node.ts';
import { accessibilityViolations } from '../accessibility.ts';
import { startBrowser } from '../browser.ts';

const [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
const context = await browser.newContext({ viewport: { width: 390, height: 844 } });
const tab = await context.newPage();
after(() => browser.close().then(() => node.stop()));

const RUNS = 2_400;
await node.call('PUT', '/v1/queues/mail', { body: {} });
for (const tenant of ['acme', 'acme', 'acme', 'acme', 'acme', 'acme', 'bolt']) {
  const runs = Array.from({ length: RUNS / 6 }, () => ({ payload: 'é'.repeat(2_000), headers: { tenant } }));
  assert.equal((await node.call('POST', '/v1/jobs/mail/runs', { body: { runs } })).status, 202);
}

async function press(...keys: readonly string[]): Promise<void> {
  for (const key of keys) await tab.keyboard.press(key);
}

async function openDialog(query: string): Promise<void> {
  await tab.goto(`${node.url}/ui/runs?${query}`);
  await tab.getByRole('button', { name: 'Export …' }).press('Enter');
  await tab.getByRole('dialog', { name: 'Export runs' }).waitFor();
}

const start = () => tab.getByRole('button', { name: 'Export', exact: true }).press('Enter');

test('the keyboard exports the filtered runs with their payloads, as the command line does, through site storage', async () => {
  await openDialog('job=mail&header=tenant%3Dacme');
  assert.deepEqual(await accessibilityViolations(tab, true), []);
  assert.equal(await tab.evaluate('document.documentElement.scrollWidth - innerWidth'), 0);
  const download = tab.waitForEvent('download');

  await press('Tab', 'Tab', 'Space', 'Enter');

  const file = await download;
  const { out } = await node.cli(...'run list --job mail --header tenant=acme --payloads --format csv'.split(' '));
  assert.match(file.suggestedFilename(), /^runs-mail-\d{4}-\d\d-\d\d\.csv$/);
  assert.ok((await readFile(await file.path(), 'utf8')) === out);
  await tab.getByText('Exported 2,400 runs.').waitFor();
  assert.equal(await tab.evaluate('indexedDB.databases().then(({ length }) => length)'), 1);
  assert.deepEqual(await accessibilityViolations(tab, true), []);
});

test('an export repeats a failed request, and saves nothing if it cannot continue', async () => {
  const statuses = [503, 200, 400];
  await tab.route(/find.*consistent.*cursor=/, async (route) => {
    const status = statuses.shift() ?? 200;
    const json = status === 200 ? await (await route.fetch()).json() : { detail: 'refused' };
    await route.fulfill({ status, json });
  });
  await openDialog('job=mail');
  await press('Tab', 'Space');
  const download = tab.waitForEvent('download');

  await start();
  await tab
    .getByRole('alert')
    .getByText(/The export failed after [\d,]+ runs, and no file was saved: refused/)
    .waitFor();
  await start();

  const lines = (await readFile(await (await download).path(), 'utf8')).trimEnd().split('\n');
  assert.equal(new Set(lines.map((line) => JSON.parse(line).id)).size, 2_800);
  assert.equal(lines.length, 2_800);
});

test('an export says that retention has dropped runs of its period', async () => {
  await node.call('PUT', '/v1/jobs/tick', {
    body: { schedule: '@manually', command: 'true', keep_runs: 1, keep_results_for: '0s' },
  });
  for (let count = 0; count < 3; count += 1) assert.equal((await node.cli('job', 'run', 'tick')).code, 0);
  await openDialog('job=tick&since=30d');

  await start();

  await tab.getByRole('dialog').getByText('Warning: a deletion or retention has dropped runs of job tick').waitFor();
});
