/** The warnings in the preview of a crontab. */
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

test('a command is imported as it is written, with its warning', async () => {
  const tab = await preview(['@yearly /bin/one &> /dev/null']);
  assert.equal(await occurrences(tab, 'where /bin/sh is dash'), 1);
  assert.deepEqual(await accessibilityViolations(tab, true), []);

  await button(tab, 'Create 1 job').click();

  await tab.getByText('1 of 1 job created').waitFor();
  const { executor_config: config } = (await node.call('GET', '/v1/jobs/one')).body;
  assert.equal((config as Record<string, unknown>)['command'], '/bin/one &> /dev/null');
});
