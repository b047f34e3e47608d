/** The warnings and suggested commands in the preview of a crontab. */
import assert from 'node:assert/strict';
import { after, afterEach, test } from 'node:test';
import { startDevNode } from '../helpers/dev-node.ts';
import { accessibilityViolations } from './accessibility.ts';
import { closeTabs, type Locator, startBrowser, type Tab } from './browser.ts';

const [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
afterEach(() => closeTabs(browser));
after(() => Promise.all([browser.close(), node.stop()]));

async function preview(lines: readonly string[]): Promise<Tab> {
  const tab = await (await browser.newContext({ viewport: { width: 390, height: 800 }, timezoneId: 'UTC' })).newPage();
  await tab.goto(`${node.url}/ui/import`);
  await tab.getByLabel('Crontab').fill(lines.join('\n'));
  await button(tab, 'Preview').click();
  await tab.getByText(/jobs? to create/).waitFor();
  return tab;
}

function button(tab: Tab, name: string): Locator {
  return tab.getByRole('button', { name, exact: true });
}

async function occurrences(tab: Tab, text: string): Promise<number> {
  return String(await tab.locator('main').textContent()).split(text).length - 1;
}

async function commandOf(job: string): Promise<unknown> {
  const { executor_config: config } = (await node.call('GET', `/v1/jobs/${job}`)).body;
  return (config as Record<string, unknown>)['command'];
}

test('a warning that lines share is stated once, with their numbers', async () => {
  const relative = ['./a.sh', './b.sh', './c.sh', '/bin/d', './e.sh'];
  const commands = [...relative, 'curl http://localhost/', 'echo $USER', 'du /home/$USER'];

  const tab = await preview(['MAILTO=ops@example.org', ...commands.map((command) => `@yearly ${command}`)]);

  for (const text of ['cron starts the command in the home', 'no --mail-host', 'reads $USER', 'add --fail'])
    assert.equal(await occurrences(tab, text), 1, text);
  await tab.getByText('Lines 2–4, 6: cron starts the command').waitFor();
  await tab.getByText('All jobs: notify sends email').waitFor();
  await tab.getByText('Lines 8, 9 are skipped: the command reads $USER').waitFor();
  await tab.locator('li', { hasText: 'curl http' }).getByText('add --fail').waitFor();
});

test('a job is created with the suggested command only if that was accepted, also after another preview', async () => {
  const login = 'PGPASSWORD=hunter2secret';
  const tab = await preview([`@yearly ${login} /bin/one &> /dev/null`, '@yearly /bin/two &> /dev/null']);
  assert.equal(await occurrences(tab, 'where /bin/sh is dash'), 1);

  for (const line of [1, 2]) await button(tab, `Use this command for line ${line}`).press('Enter');
  await button(tab, 'Keep the original command for line 2').waitFor();
  assert.equal(await occurrences(tab, 'where /bin/sh is dash'), 0);
  await tab.keyboard.press('Enter');
  await tab.getByText('where /bin/sh is dash').waitFor();
  assert.deepEqual(await accessibilityViolations(tab, true), []);
  await tab.getByLabel('Name prefix').fill('db');
  await button(tab, 'Preview').click();
  await button(tab, 'Create 2 jobs').click();

  await tab.getByText('2 of 2 jobs created').waitFor();
  assert.equal(await commandOf('db-one'), `${login} /bin/one > /dev/null 2>&1`);
  assert.equal(await commandOf('db-two'), '/bin/two &> /dev/null');
  assert.equal(await occurrences(tab, 'Use this command'), 0);
});

test('one click accepts all suggested commands of a crontab with 300 lines', async () => {
  const lines = Array.from({ length: 300 }, (_, at) => `@yearly /bin/task${at}${at % 10 === 0 ? ' &> /dev/null' : ''}`);
  const tab = await preview(lines);
  assert.equal(await occurrences(tab, 'where /bin/sh is dash'), 1);

  await button(tab, 'Use all 30 suggested commands').click();

  await button(tab, 'Keep the original command for line 291').waitFor();
  assert.equal(await occurrences(tab, '> /dev/null 2>&1'), 30);
  assert.equal(await occurrences(tab, 'where /bin/sh is dash'), 0);
});
