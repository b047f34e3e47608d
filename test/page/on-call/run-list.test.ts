/** The search field, tabs and rows of the Runs page, in a real browser. */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { HOUR_MS, MINUTE_MS } from '../../../src/base/time-units.ts';
import { startDevNode, until } from '../../helpers/dev-node.ts';
import { accessibilityViolations } from '../accessibility.ts';
import { startBrowser, type Tab } from '../browser.ts';

const [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
const context = await browser.newContext({ viewport: { width: 1440, height: 900 }, timezoneId: 'UTC' });
after(() => browser.close().then(() => node.stop()));

await node.call('PUT', '/v1/limits/crm-api?units=1');
await node.call('PUT', '/v1/queues/sync', { body: { command: 'sleep 600', limits: { 'crm-api': 1 } } });
await node.call('POST', '/v1/jobs/sync/runs', { body: { runs: [{ key: 'crm-1' }, { key: 'crm-2' }] } });
await node.call('PUT', '/v1/queues/bill', { body: { command: 'echo card declined; exit 3', retries: 0 } });
await node.call('POST', '/v1/jobs/bill/run', { body: { key: 'invoice-7' } });
const failure = await until('one run has failed, and one is running', async () => {
  const items = (await node.call('GET', '/v1/runs')).body['items'] as readonly { id: string; state: string }[];
  return items.some(({ state }) => state === 'running') ? items.find(({ state }) => state === 'failed') : undefined;
});

const tab = await context.newPage();
const field = tab.getByLabel('Search, or add a filter');

/** The tabs of one context share six connections, and each keeps one open for events. */
async function newTab(timezoneId = 'UTC'): Promise<Tab> {
  return (await browser.newContext({ viewport: { width: 1440, height: 900 }, timezoneId })).newPage();
}

function textsOf(page: Tab, selector: string): Promise<unknown> {
  return page.evaluate(`[...document.querySelectorAll('${selector}')].map((one) => one.textContent.trim())`);
}

test('a row has one line, with the error or the awaited limit, and a waiting run has its own mark', async () => {
  await tab.goto(`${node.url}/ui/runs`);
  const waiting = tab.getByRole('row', { name: /^sync crm-2 waiting for the limit crm-api \d/ });

  await waiting.waitFor();
  await tab.getByRole('row', { name: /^bill invoice-7 failed exit code 3: card declined/ }).waitFor();
  await tab.locator('tr:has(.mark .run)', { hasText: 'crm-1' }).waitFor();
  await tab.locator('tr:has(.mark .next)', { hasText: 'crm-2' }).waitFor();
  await tab.getByRole('link', { name: 'All 3' }).waitFor();
  assert.deepEqual(await textsOf(tab, '.run-tabs a'), ['All 3', 'Active 2', 'Failed 1', 'Succeeded 0']);
  assert.ok(await tab.evaluate("[...document.querySelectorAll('tbody tr')].every((row) => row.offsetHeight < 45)"));
  assert.deepEqual(await accessibilityViolations(tab, true), []);

  await waiting.getByRole('link', { name: 'crm-api' }).click();
  await tab.locator('#limit-crm-api:focus').waitFor();
});

test("a search hit says why its run waits, and a failed run's page shows the error", async () => {
  await tab.goto(`${node.url}/ui/runs?text=crm-2`);
  await tab.getByRole('row', { name: /waiting for the limit crm-api key crm-2/ }).waitFor();
  await tab.goto(`${node.url}/ui/runs`);

  await field.fill(failure.id);
  await tab.getByRole('option', { name: /^Open run/ }).click();

  await tab.locator('.head').getByText('card declined').waitFor();
});

test('the keyboard adds a suggested filter and removes its chip, and bulk actions follow the runs', async () => {
  await tab.goto(`${node.url}/ui/runs`);

  await field.press('ArrowDown');
  await field.press('Enter');
  await tab.getByRole('option', { name: 'job: bill' }).waitFor();
  assert.deepEqual(await accessibilityViolations(tab, true), []);
  await field.press('Enter');

  await tab.getByRole('link', { name: 'All 1' }).waitFor();
  assert.deepEqual(await textsOf(tab, '.run-tabs button'), ['Retry …', 'Discard …']);
  await field.press('Backspace');
  await tab.getByRole('link', { name: 'All 3' }).waitFor();
  assert.deepEqual(await textsOf(tab, '.run-tabs button'), []);
});

test("a link's filters are shown as chips, and the period menu replaces its period", async () => {
  await tab.goto(`${node.url}/ui/runs?phase=waiting&since=1700000000000&metadata[team]=shop`);
  await tab.getByRole('button', { name: 'Remove the filter state: waiting' }).waitFor();
  await tab.getByRole('button', { name: /^Remove the filter from: Tue,? 14 Nov 2023, 22:13:20/ }).waitFor();
  await tab.getByRole('button', { name: 'Remove the filter label team: shop' }).click();

  await tab.getByRole('button', { name: 'Custom period' }).click();
  await tab.getByRole('button', { name: 'Last hour' }).click();
  assert.match(tab.url(), /runs\?phase=waiting&since=1h$/);
  await tab.getByRole('button', { name: 'Last hour' }).click();
  await tab.getByRole('button', { name: 'Custom period …' }).click();
  await tab.getByLabel('From', { exact: true }).fill('');
  await tab.getByLabel('To', { exact: true }).fill('2024-01-01T00:00');
  await tab.getByRole('button', { name: 'Show runs' }).click();

  await tab.getByText('No matching runs').waitFor();
  assert.match(tab.url(), /runs\?phase=waiting&until=1704067200000$/);
});

test('a long history is counted only in part until the user asks for all', async () => {
  const page = await context.newPage();
  await page.route(/\/v1\/runs\/count\?by=phase(&cursor=\d+)?$/, (route) => {
    const step = Number(new URL(route.request().url()).searchParams.get('cursor')) + 1;
    const groups = [{ value: 'succeeded', count: 1_000, failed_attempts: 0 }];
    return route.fulfill({ json: { count: 1_000, groups, scanned: 1_000, next: step < 9 ? String(step) : null } });
  });
  await page.goto(`${node.url}/ui/runs`);

  await page.getByRole('link', { name: 'Failed 1', exact: true }).waitFor();
  assert.deepEqual(await textsOf(page, '.run-tabs a'), ['All 4,003+', 'Active 2', 'Failed 1', 'Succeeded 4,000+']);
  await page.getByRole('button', { name: 'Count all' }).click();

  await page.getByRole('link', { name: 'Succeeded 9,000', exact: true }).waitFor();
});

test("a phone's first screen shows runs", async () => {
  await tab.setViewportSize({ width: 390, height: 664 });

  await tab.goto(`${node.url}/ui/runs?job=sync`);

  await tab.getByRole('button', { name: 'Cancel runs …' }).waitFor();
  await tab.getByRole('row', { name: /crm-1/ }).waitFor();
  assert.ok(await tab.evaluate("document.querySelector('.run-rows').getBoundingClientRect().bottom < innerHeight"));
  assert.equal(await tab.evaluate('document.documentElement.scrollWidth - innerWidth'), 0);
});

test("a search for a job's name leads to its runs, and a run behind its concurrency key links to that key", async () => {
  await node.call('PUT', '/v1/queues/ordered', { body: {} });
  const runs = ['first', 'second'].map((key) => ({ key, concurrency_key: 'acme' }));
  await node.call('POST', '/v1/jobs/ordered/runs', { body: { runs } });
  await tab.goto(`${node.url}/ui/runs?text=order`);

  await tab.getByRole('link', { name: 'the runs of ordered' }).click();
  const row = tab.getByRole('row', { name: /second waiting behind other runs with the concurrency key acme/ });
  await row.getByRole('link', { name: 'acme' }).click();

  await tab.getByRole('button', { name: 'Remove the filter concurrency key: acme' }).waitFor();
});

test('a search is counted once, after it has ended, and suggestions do not search', async () => {
  const page = await newTab();
  const events: string[] = [];
  page.on('request', (request) => {
    if (/runs\/count.*text=/.test(request.url())) events.push('count');
  });
  const suggestion = page.getByRole('option', { name: /^error: .*card declined/ });
  await page.route(/\/v1\/search/, async (route) => {
    await suggestion.waitFor();
    events.push('search');
    await route.continue();
  });
  await page.goto(`${node.url}/ui/runs?text=invoice&phase=failed`);

  await page.getByLabel('Search, or add a filter').fill('declined');

  await page.getByRole('link', { name: 'Failed 1', exact: true }).waitFor();
  assert.deepEqual(events, ['search', 'count']);
  await page.getByText(/^Counted at/).waitFor();
});

test('the rows of a search follow the same period as the tabs', async () => {
  const { body } = await node.call('GET', `/v1/runs/${failure.id}`);

  await tab.goto(`${node.url}/ui/runs?text=invoice&until=${Date.parse(String(body['finished_at'])) - 1}`);

  await tab.getByRole('link', { name: 'Failed 0', exact: true }).waitFor();
  await tab.getByText('“invoice” was not found').waitFor();
});

test('a retrying run shows its last error beside the time of its next attempt', async () => {
  const body = { command: 'echo gateway down; exit 7', retries: 1, retry: { delay: '1h' } };
  await node.call('PUT', '/v1/queues/notify', { body });
  await node.call('POST', '/v1/jobs/notify/run?wait=false', { body: {} });
  await until('the run is retrying', async () => {
    const { text } = await node.call('GET', '/v1/runs?job=notify');
    return text.includes('"retrying"') || undefined;
  });

  await tab.goto(`${node.url}/ui/runs?job=notify`);

  await tab.getByText(/next attempt at .*; last error: exit code 7: gateway down/).waitFor();
});

test('a complete search supplies the counts of the tabs', async () => {
  const page = await newTab();
  await page.route(/\/v1\/runs\/count/, (route) => route.fulfill({ json: { count: 0, groups: [], next: 'more' } }));

  await page.goto(`${node.url}/ui/runs?text=invoice`);

  await page.getByRole('link', { name: 'All 1', exact: true }).waitFor();
});

test('a due time is read in the displayed zone', async () => {
  const page = await newTab('Asia/Tokyo');

  for (const time of ['22:00', 'tomorrow 22:00', '2030-01-02 22:00']) {
    await page.goto(`${node.url}/ui/runs`);
    await page.getByLabel('Search, or add a filter').fill(`due from: ${time}`);
    await page.keyboard.press('Enter');

    await page.getByRole('button', { name: /^Remove the filter due from: .*22:00/ }).waitFor();
    const dueMs = Number(new URL(page.url()).searchParams.get('due_since'));
    assert.equal(dueMs % (24 * HOUR_MS), 13 * HOUR_MS, time);
  }
});

test("Enter right after a job's name filters by that job", async () => {
  await tab.goto(`${node.url}/ui/runs`);

  await field.fill('bill');
  await tab.keyboard.press('Enter');

  await tab.getByRole('button', { name: 'Remove the filter job: bill' }).waitFor();
});

test('a refused selector offers neither bulk actions nor counting', async () => {
  const page = await newTab();
  const counted = new Promise<void>((resolve) =>
    page.on('response', (response) => response.url().includes('by=phase') && resolve()),
  );
  await page.route(/\/v1\/runs(\/find)?\?/, (route) => counted.then(() => route.continue()));

  await page.goto(`${node.url}/ui/runs?job=nope`);

  await page.getByRole('alert').first().waitFor();
  assert.deepEqual(await textsOf(page, '.run-tabs button'), []);
});

test('the custom period starts from the selected one', async () => {
  await tab.goto(`${node.url}/ui/runs?since=1h`);
  const earliestMs = Date.now() - HOUR_MS - MINUTE_MS;

  await tab.getByRole('button', { name: 'Last hour' }).click();
  await tab.getByRole('button', { name: 'Custom period …' }).click();
  await tab.getByRole('button', { name: 'Show runs' }).click();

  const sinceMs = Number(new URL(tab.url()).searchParams.get('since'));
  assert.ok(sinceMs >= earliestMs && sinceMs <= Date.now() - HOUR_MS, tab.url());
});

test("a waiting run's page says who requested it, and its limit stays in view while the queue's page grows", async () => {
  const page = await newTab();
  await page.goto(`${node.url}/ui/runs?key=crm-2`);
  await page.getByRole('link', { name: 'sync crm-2' }).click();
  await page.getByText(/Requested (by|via)/).waitFor();
  await page.setViewportSize({ width: 1440, height: 3_000 });
  await page.getByRole('link', { name: 'crm-api' }).click();
  await page.locator('#limit-crm-api:focus').waitFor();

  await page.evaluate("document.querySelector('.cols').style.marginTop = '5000px'");

  const isInView = 'document.activeElement.getBoundingClientRect().top < innerHeight';
  await until('the limit is in view', async () => (await page.evaluate(isInView)) || undefined);
});
