/** The schedules on a queue's page, in a real browser. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startDevNode } from '../helpers/dev-node.ts';
import { accessibilityViolations } from './accessibility.ts';
import { startBrowser } from './browser.ts';

const PATH = '/v1/queues/reports/schedules';
const KEY = '<b>a/b</b> & c';

test("the web UI paginates, adds, searches, explains, edits and removes a queue's schedules", async (context) => {
  const [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
  context.after(() => Promise.all([browser.close(), node.stop()]));
  const schedules = Array.from({ length: 11 }, (_, index) => ({ key: `c${10 + index}`, schedule: '0 8 * * *' }));
  const preservedFields = '"payload":[12345678901234567890],"priority":3';
  await node.call('PUT', '/v1/queues/reports', { body: { command: 'cat' } });
  await node.call('PUT', PATH, { body: { schedules } });
  await node.call('PUT', PATH, { body: `{"schedules":[{"key":"last","schedule":"@daily",${preservedFields}}]}` });
  const tab = await (await browser.newContext({})).newPage();
  const click = (name: string) => tab.getByRole('button', { name, exact: true }).click();
  const open = (hasText: string) => tab.locator('.queue-schedules summary').filter({ hasText }).click();
  await tab.goto(`${node.url}/ui/queues/reports`);

  await click('Next');
  await open('last');
  await click('Edit schedule');
  await tab.locator('dialog input[list]').fill('Asia/Tokyo');
  await click('Save');
  await tab.getByText('The schedule last was saved.').waitFor();
  const { text } = await node.call('GET', `${PATH}?key=last`);
  for (const fields of ['"Asia/Tokyo","schedule":"@daily"', preservedFields]) assert.ok(text.includes(fields), text);

  await click('Add schedule');
  await tab.getByRole('textbox', { name: /^Key/ }).fill(KEY);
  await tab.getByRole('textbox', { name: /^Schedule/ }).fill('61 * * * *');
  await click('Save');
  await tab.getByRole('alert').filter({ hasText: '61' }).waitFor();
  await tab.getByRole('textbox', { name: /^Schedule/ }).fill('@every 1s');
  await click('Save');
  await tab.getByText(`The schedule ${KEY} was saved.`).waitFor();
  await tab.getByLabel('Start of a schedule key').fill('<b>');
  await open(KEY);
  await tab.locator('.outcomes li').filter({ hasText: 'succeeded' }).first().waitFor();
  assert.deepEqual(await accessibilityViolations(tab), []);

  await click('Remove schedule');
  await click('Remove');
  await tab.getByText('No matching schedules.').waitFor();
});
