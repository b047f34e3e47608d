/** Undoing deletions, importing a crontab and downloading a backup, with the keyboard in a browser of phone width. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { carillon, type DevNode, type Reply, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { accessibilityViolations } from './accessibility.ts';
import { type Browser, closeTabs, type Locator, startBrowser, type Tab } from './browser.ts';
import { operate } from './editor/keyboard.ts';

const ADMIN = 'the-token-of-the-administrator-0123456789';
const CRONTAB =
  '# Nightly dump\n30 2 * * * ./dump.sh\n*/5 * * * * /usr/bin/wall%grüße\n61 * * * * /bin/wrong\nnonsense\n';
let browser: Browser;
let node: DevNode;
let tokenFile: string;

before(async () => {
  const directory = await temporaryDirectory();
  tokenFile = join(directory, 'token');
  await writeFile(tokenFile, ADMIN, { mode: 0o600 });
  const args = ['--api-token-file', tokenFile, '--backup-dir', join(directory, 'backups'), '--backup-continuous'];
  [browser, node] = await Promise.all([startBrowser(), startDevNode({ args })]);
});

afterEach(() => closeTabs(browser));

after(async () => {
  await browser?.close();
  await node?.stop();
});

async function call(method: string, path: string, body?: object): Promise<Reply['body']> {
  const reply = await node.call(method, `/v1/${path}`, { body, headers: { Authorization: `Bearer ${ADMIN}` } });
  assert.ok(reply.status < 300, reply.text);
  return reply.body;
}

async function saveJob(name: string, fields: object = { schedule: '@yearly' }): Promise<void> {
  await call('POST', 'jobs', { name, command: 'true', ...fields });
}

async function open(path: string, token: unknown = ADMIN): Promise<Tab> {
  const tab = await (await browser.newContext({ viewport: { width: 375, height: 800 }, timezoneId: 'UTC' })).newPage();
  await tab.goto(`${node.url}/ui/${path}`);
  await tab.getByLabel('Token', { exact: true }).fill(String(token));
  await tab.keyboard.press('Enter');
  return tab;
}

function button(tab: Tab, name: string): Locator {
  return tab.getByRole('button', { name, exact: true });
}

async function press(tab: Tab, name: string): Promise<void> {
  await tab.locator('button:enabled', { hasText: name }).first().waitFor();
  await operate(tab, name, '{Enter}');
}

async function assertUsable(tab: Tab): Promise<void> {
  assert.deepEqual(await accessibilityViolations(tab, true), []);
  assert.equal(await tab.evaluate('document.documentElement.scrollWidth <= innerWidth'), true);
}

async function deleteListed(tab: Tab): Promise<void> {
  await tab.locator('tbody input').first().waitFor();
  await tab.evaluate(`document.querySelector('thead input').click()`);
  await press(tab, 'Delete …');
  await button(tab, 'Delete').press('Enter');
}

test('Undo restores parents before their dependent jobs, keeps a pause, and never replaces a new job', async () => {
  await saveJob('extract');
  await saveJob('extract');
  await saveJob('load', { parent_job: 'extract' });
  await saveJob('reused');
  await call('POST', 'jobs/extract/pause?reason=outage&hold=true');
  const tab = await open('jobs');
  await deleteListed(tab);
  await tab.getByText('extract, load, reused were deleted.').waitFor();
  await tab.getByText(/but not its backlog.* from the archive/).waitFor();
  await tab.getByText('No jobs yet').waitFor();
  await assertUsable(tab);
  await saveJob('reused', { schedule: '@monthly' });

  await press(tab, 'Undo');

  await tab.getByText('reused was not changed: a job with this name exists again').waitFor();
  const { paused, disabled, on_pause: onPause = 'run' } = await call('GET', 'jobs/extract');
  assert.match(JSON.stringify(paused), /outage/);
  assert.match(JSON.stringify(paused), /"hold":true/);
  assert.deepEqual([disabled, onPause], [false, 'run']);
  assert.equal((await call('GET', 'jobs/load'))['parent_job'], 'extract');
  assert.equal((await call('GET', 'jobs/reused'))['schedule'], '@monthly');
});

test('a pasted crontab is previewed with its warnings, and creates paused jobs only once', async () => {
  const tab = await open('jobs');
  await tab.getByRole('link', { name: 'Import a crontab' }).press('Enter');
  await button(tab, 'Preview').waitFor();
  await operate(tab, 'Crontab', CRONTAB);
  await press(tab, 'Preview');
  await tab.getByText('2 jobs to create, 2 lines skipped').waitFor();
  await tab.getByText('set it in the field “Home directory”').waitFor();
  await assertUsable(tab);

  await press(tab, 'Create 2 jobs');

  await tab.getByText('2 of 2 jobs created').waitFor();
  await assertUsable(tab);
  const { paused, disabled, executor_config: config } = await call('GET', 'jobs/wall');
  assert.match(JSON.stringify(paused), /imported from a crontab/);
  assert.equal(disabled, false);
  assert.match(Buffer.from((config as { payload: string }).payload, 'base64').toString(), /^grüße/);
  await press(tab, 'Preview');
  await tab.getByText(/jobs to create, 4 lines skipped/).waitFor();
});

test('a scoped token finds, restores and imports only jobs in its scope', async () => {
  for (const team of ['shop', 'bank']) {
    await saveJob(`${team}-report`, { schedule: '@yearly', metadata: { team } });
    await call('DELETE', `jobs/${team}-report`);
  }
  const { token } = await call('POST', 'tokens/shop', { role: 'operator', labels: { team: 'shop' } });
  const tab = await open('jobs', token);
  await tab.getByRole('link', { name: 'Recently deleted' }).press('Enter');
  await button(tab, 'Restore shop-report').waitFor();
  assert.equal(await tab.getByText('bank-report').isVisible(), false);
  await assertUsable(tab);

  await operate(tab, 'Restore shop-report', '{Enter}');
  await assertUsable(tab);
  await press(tab, 'Restore');
  await tab.getByRole('heading', { name: 'shop-report', exact: true }).waitFor();

  await tab.goto(`${node.url}/ui/import`);
  await tab.getByLabel('Crontab').fill('@yearly /bin/stock');
  await press(tab, 'Preview');
  await tab.getByText(/^Skipped: .*team=shop/).waitFor();
  await operate(tab, 'Labels', 'team=shop', '{Enter}');
  await tab.getByLabel('Create the jobs paused').press('Space');
  await press(tab, 'Create 1 job');
  await tab.getByText('stock was created.').waitFor();
  assert.equal((await call('GET', 'jobs/stock'))['paused'], null);

  await tab.goto(`${node.url}/ui/cluster`);
  await tab.getByRole('row', { name: /^Last backup/ }).waitFor();
  assert.equal(await tab.getByRole('row', { name: /^Location/ }).isVisible(), false);
  assert.equal(await button(tab, 'Download a backup').isVisible(), false);
});

test('a viewer sees backups, deleted jobs and a preview, but is offered no action', async () => {
  await saveJob('invoices');
  await call('DELETE', 'jobs/invoices');
  const tab = await open('cluster', (await call('POST', 'tokens/guest', { role: 'viewer' }))['token']);
  await tab.getByRole('row', { name: /^Location .*backups$/ }).waitFor();
  assert.equal(await button(tab, 'Download a backup').isVisible(), false);

  await tab.getByLabel('Find a job, run or node').fill('invoi');
  await tab.getByRole('link', { name: /invoices ?deleted job/ }).press('Enter');
  await tab.getByText(/^Deleted .* by /).waitFor();
  assert.equal(await button(tab, 'Restore invoices').isVisible(), false);

  await tab.goto(`${node.url}/ui/import`);
  await tab.getByLabel('Crontab').fill('@yearly ann /bin/tidy');
  await tab.getByText('Choose Yes or No.').waitFor();
  await tab.getByLabel('User column').selectOption('yes');
  await press(tab, 'Preview');
  await tab.getByText('Creating jobs requires the operator role.').waitFor();
  assert.equal(await button(tab, 'Create 1 job').isVisible(), false);
});

test('deleted jobs are listed once each in pages, and the command that `job delete` prints restores one', async () => {
  for (const name of ['page-a', 'page-b', 'page-a']) {
    await saveJob(name);
    await call('DELETE', `jobs/${name}`);
  }
  await saveJob('page-c');
  await saveJob('page-c');

  const { error } = await node.cli('job', 'delete', 'page-c', '--token-file', tokenFile);
  const command = /carillon (job restore-version page-c \d+)/.exec(error)?.[1] ?? assert.fail(error);
  const restored = await node.cli(...command.split(' '), '--token-file', tokenFile);

  assert.equal(restored.code, 0, restored.error);
  const first = await call('GET', 'deleted-jobs?find=PAGE&limit=1');
  const rest = await call('GET', `deleted-jobs?find=PAGE&cursor=${first['next']}`);
  const names = [first, rest].map(({ items }) => (items as { name: string }[]).map(({ name }) => name));
  assert.deepEqual([names, rest['next']], [[['page-a'], ['page-b']], null]);
});

test('an admin sees the last backup and the archive, and downloads a valid backup', async () => {
  await saveJob('kept');
  const tab = await open('cluster');
  await tab.getByRole('row', { name: /^Last backup .*\d\d:\d\d/ }).waitFor({ timeout: 90_000 });
  await tab.getByRole('row', { name: /^Restorable .*\d to .*\d/ }).waitFor({ timeout: 90_000 });
  await tab.getByRole('row', { name: /^Next backup .*00:00 \(in / }).waitFor();
  await tab.getByText('Backups are healthy.').waitFor();

  const [download] = await Promise.all([tab.waitForEvent('download'), press(tab, 'Download a backup')]);

  await tab.getByText(`carillon restore ${download.suggestedFilename()}`).waitFor();
  const shown = await carillon(['backup', 'show', await download.path()]);
  assert.equal(shown.code, 0, shown.error);
  await assertUsable(tab);
});
