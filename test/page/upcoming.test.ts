/** The page Upcoming, with a week of mixed jobs. */
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { type DevNode, startDevNode } from '../helpers/dev-node.ts';
import { accessibilityViolations } from './accessibility.ts';
import { type Browser, closeTabs, startBrowser, type Tab } from './browser.ts';

let browser: Browser;
let node: DevNode;

function jobs(name: string, count: number, fields: (index: number) => object): readonly object[] {
  return Array.from({ length: count }, (_, index) => ({ name: `${name}-${index}`, command: 'true', ...fields(index) }));
}

async function put(body: readonly object[]): Promise<void> {
  assert.equal((await node.call('PUT', '/v1/jobs', { body })).status, 200);
}

before(async () => {
  [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
  await put([
    ...jobs('poll', 60, (index) => ({ schedule: `${index} * * * *` })),
    ...jobs('nightly', 20, (index) => ({ schedule: `${index} 3 * * *` })),
    ...jobs('weekly', 7, (index) => ({ schedule: `0 4 * * ${index}`, metadata: { team: 'db' } })),
    ...jobs('verify', 1, () => ({ parent_job: 'nightly-0' })),
  ]);
});

afterEach(() => closeTabs(browser));

after(async () => {
  await browser?.close();
  await node?.stop();
});

async function openTab(query = '', width = 1_440): Promise<Tab> {
  const context = await browser.newContext({ viewport: { width, height: 900 }, timezoneId: 'Europe/Berlin' });
  const tab = await context.newPage();
  await tab.goto(`${node.url}/ui/upcoming${query}`);
  return tab;
}

/** The names of the listed jobs without their numbers, and how many of each follow one another. */
async function kinds(tab: Tab): Promise<readonly string[]> {
  const names = await tab.evaluate("[...document.querySelectorAll('.due tbody a')].map((link) => link.textContent)");
  const all = (names as string[]).map((name) => name.replace(/-\d+$/, ''));
  return [...new Set(all)].map((kind) => `${all.lastIndexOf(kind) - all.indexOf(kind) + 1} ${kind}`);
}

for (const width of [1_440, 390])
  test(`at ${width} px, a week shows the weekly and nightly jobs, and the keyboard unfolds the frequent ones`, async () => {
    const tab = await openTab('', width);
    await tab.getByText('All 87 due jobs, the rarest first').waitFor();
    assert.deepEqual(await kinds(tab), ['7 weekly', '20 nightly']);

    await tab
      .getByRole('link', { name: /^nightly-/ })
      .first()
      .press('Tab');
    for (let presses = 0; presses < 19; presses += 1) await tab.keyboard.press('Tab');
    assert.match(String(await tab.evaluate('document.activeElement.textContent')), /^60 frequent jobs/);
    await tab.keyboard.press('Enter');

    await tab.locator('.due').getByRole('link', { name: 'poll-59' }).waitFor();
    assert.deepEqual(await kinds(tab), ['7 weekly', '20 nightly', '60 poll']);
    await tab.getByText('1 job triggered by other jobs: verify-0').waitFor();
    assert.deepEqual(await accessibilityViolations(tab, true), []);
    assert.equal(await tab.evaluate('document.documentElement.scrollWidth'), width);
  });

test('a window and a label narrow the list, and a reversed window is explained', async () => {
  const tab = await openTab();
  const day = new Date(Date.now() + 2 * 86_400_000).toISOString().slice(0, 10);

  await tab.getByLabel('From').fill(`${day}T02:00`);
  await tab.getByLabel('To', { exact: true }).fill(`${day}T08:00`);
  await tab.getByText('All 81 due jobs').waitFor();
  await tab.getByLabel('Label').fill('team=db');
  await tab.getByText(/^1 due job/).waitFor();
  assert.deepEqual(await kinds(tab), ['1 weekly']);

  await tab.getByLabel('To', { exact: true }).fill(`${day}T01:00`);
  await tab.getByRole('alert').filter({ hasText: 'is not after the start' }).waitFor();
  assert.deepEqual(await kinds(tab), []);
  await tab.getByRole('button', { name: 'week' }).click();
  await tab.getByText('All 7 due jobs').waitFor();
});

test('more jobs than fit on a page are counted, and the next page shows them', async () => {
  await put(jobs('report', 150, () => ({ schedule: '0 5 * * *' })));
  const tab = await openTab();
  await tab.getByText('200 of 237 due jobs').waitFor();

  await tab.getByRole('button', { name: 'Next' }).click();

  await tab.getByText('37 of 237 due jobs').waitFor();
  assert.deepEqual(await kinds(tab), ['37 poll']);
});
