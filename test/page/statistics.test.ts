/** The ranking of jobs and a job's chart, in a real browser. */
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { type DevNode, startDevNode } from '../helpers/dev-node.ts';
import { accessibilityViolations } from './accessibility.ts';
import { type Browser, closeTabs, startBrowser, type Tab } from './browser.ts';
import { startYear, YEAR_JOBS } from './statistics-history.ts';

let browser: Browser;
let node: DevNode;
let serveYear: (tab: Tab) => Promise<void>;

before(async () => {
  [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
  for (const name of YEAR_JOBS) await saveJob(node, name);
  serveYear = await startYear();
});

afterEach(() => closeTabs(browser));

after(async () => {
  await browser?.close();
  await node?.stop();
});

async function saveJob(on: DevNode, name: string): Promise<void> {
  const reply = await on.call('POST', '/v1/jobs', {
    body: { name, schedule: '@manually', command: 'true', targets: 1 },
  });
  assert.equal(reply.status, 201, reply.text);
}

async function openYear(path: string, options: Parameters<Browser['newContext']>[0] = {}): Promise<Tab> {
  const tab = await (await browser.newContext(options)).newPage();
  await serveYear(tab);
  await tab.goto(`${node.url}/ui/${path}`);
  return tab;
}

function textsOf(tab: Tab, selector: string): Promise<unknown> {
  return tab.evaluate(`[...document.querySelectorAll('${selector}')].map(({ textContent }) => textContent)`);
}

test('the job list ranks jobs by success rate or by change, and keeps the choice in the URL', async () => {
  const tab = await openYear('jobs');

  await tab.getByRole('link', { name: 'Statistics' }).press('Enter');
  await tab.getByRole('heading', { name: '2 jobs had failed or missed runs' }).waitFor();
  await tab.getByText('4 jobs, today and in the previous 30 days (UTC), compared with the period before.').waitFor();
  await tab.getByRole('row', { name: /^geo-import 58 succeeded, 4 failed 62 93\.5% −1\.6 points/ }).waitFor();
  assert.deepEqual(await textsOf(tab, '.ranking .key a'), ['broken', 'geo-import', 'rollup', 'weekly']);
  await tab.getByRole('button', { name: 'Duration change' }).press('Enter');
  await tab.reload();

  await tab.getByRole('heading', { name: '1 job has become slower' }).waitFor();
  await tab.locator('.ranking tbody tr:first-child', { hasText: 'rollup' }).getByText('2.7× slower').waitFor();
});

test('the ranking is filtered by label, and its period carries over to the job page', async () => {
  const tab = await openYear('jobs?rank=duration');

  await tab.getByLabel('Label', { exact: true }).fill('team');
  await tab.getByText('Not filtered by label: write it as key=value.').waitFor();
  await tab.getByLabel('Label', { exact: true }).fill('team=db');
  await tab.getByRole('button', { name: '1 year' }).click();
  await tab.getByText('2 jobs, today and in the previous 365 days').waitFor();
  await tab.getByRole('link', { name: 'rollup' }).click();

  await tab.getByText(/^364 succeeded, 1 failed\./).waitFor();
});

test("the keyboard selects a day in a job's chart, and a screen reader gets its figures", async () => {
  const tab = await openYear('jobs/rollup');
  const chart = tab.getByRole('slider');

  for (const key of ['PageDown', 'PageDown', 'PageDown', 'ArrowRight']) await chart.press(key);
  await tab.getByText('Figures by day').press('Enter');

  assert.match(
    (await chart.getAttribute('aria-valuetext')) ?? '',
    /: 1 succeeded; mean 8 s, longest 8 s; edited: retries$/,
  );
  await tab.getByRole('row', { name: /1 succeeded; edited: retries 8 s 8 s$/ }).waitFor();
  assert.deepEqual(await textsOf(tab, '.day-chart .tick.value'), ['0', '6 s', '12 s', 'runs']);
  assert.match((await tab.locator('[role=slider] .timeout').getAttribute('d')) ?? '', /^M46 38\.8H/);
});

test('a timeout far above the durations is stated but not drawn, and a gap has no runs', async () => {
  const tab = await openYear('jobs/weekly');

  await tab.getByRole('slider').press('End');

  await tab.getByText('timeout 12 h, above the chart').waitFor();
  assert.deepEqual(await textsOf(tab, '.day-chart .tick.value'), ['0', '1 s', '2 s', 'runs']);
  assert.match((await tab.getByRole('slider').getAttribute('aria-valuetext')) ?? '', /: no runs$/);
});

test('a job that only failed has outcomes, but no axis of durations', async () => {
  const tab = await openYear('jobs/broken');

  await tab.getByText(/^5 failed\./).waitFor();

  assert.deepEqual(await textsOf(tab, '.day-chart .tick.value'), ['runs']);
});

test('a job with more edits than versions marks the retained ones, and says that older ones are missing', async () => {
  const tab = await openYear('jobs/geo-import?period=6m');

  await tab.getByText(/Edits before .* are no longer kept\./).waitFor();

  // The current version, and 50 earlier ones.
  assert.equal((await tab.locator('[role=slider] .edit').getAttribute('d'))?.match(/M/g)?.length, 51);
});

test('a new job shows its first run, and when its statistics begin', async () => {
  await saveJob(node, 'fresh');
  const tab = await (await browser.newContext()).newPage();
  await tab.goto(`${node.url}/ui/jobs/fresh`);
  await tab.getByText('No run finished in this period.').waitFor();
  await tab.getByText(/Statistics begin on .*, when the job was created/).waitFor();

  await node.call('POST', '/v1/jobs/fresh/run');

  await tab.getByText(/: 1\ssucceeded; mean \d/).waitFor();
  await tab.locator('.day-chart circle').waitFor();
});

test('the pages fit a desktop and a phone, and have no accessibility violations', async () => {
  for (const [width, colorScheme] of [
    [1_440, 'light'],
    [390, 'dark'],
  ] as const)
    for (const [path, selector] of [
      ['jobs?rank=change', '.ranking'],
      ['jobs/geo-import?period=1y', '.day-chart'],
    ] as const) {
      const tab = await openYear(path, { viewport: { width, height: 900 }, colorScheme });
      await tab.locator(selector).waitFor();

      await tab.evaluate(`document.querySelector('.statistics summary')?.click()`);

      assert.deepEqual(await accessibilityViolations(tab, true), [], `${path} at ${width}`);
      assert.equal(await tab.evaluate('document.documentElement.scrollWidth'), width, path);
    }
});
