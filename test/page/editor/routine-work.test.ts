/** Edits, descriptions, secrets and receivers without a terminal, at phone width. `SCREENSHOTS` is a folder for pictures. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { type DevNode, type Reply, startDevNode, temporaryDirectory, until } from '../../helpers/dev-node.ts';
import { contentOf, startMailServer } from '../../helpers/mail-server.ts';
import { startWebReceiver } from '../../helpers/web-receiver.ts';
import { accessibilityViolations } from '../accessibility.ts';
import { type Browser, closeTabs, startBrowser, type Tab } from '../browser.ts';
import { addOption, fillField, summaryOf, untilSaved } from './form.ts';
import { operate } from './keyboard.ts';

const ADMIN_TOKEN = 'a-token-that-nobody-guesses';
const WIDTH = 360;
const RUNBOOK = 'https://example.org/runbook';
const DESCRIPTION = `Dumps <b>all</b> tables.\nIf it fails, call Ann (see ${RUNBOOK}).`;
let browser: Browser;
let node: DevNode;

before(async () => {
  const file = join(await temporaryDirectory(), 'token');
  await writeFile(file, ADMIN_TOKEN, { mode: 0o600 });
  [browser, node] = await Promise.all([startBrowser(), startDevNode({ args: ['--api-token-file', file] })]);
});
afterEach(() => closeTabs(browser));
after(() => Promise.all([browser?.close(), node?.stop()]));

async function call(method: string, path: string, body?: unknown, token = ADMIN_TOKEN): Promise<Reply> {
  const reply = await node.call(method, `/v1/${path}`, { body, headers: { authorization: `Bearer ${token}` } });
  assert.ok(reply.status < 300, reply.text);
  return reply;
}

function putJob(name: string, fields: object = {}): Promise<Reply> {
  return call('POST', 'jobs', { name, schedule: '@manually', command: 'exit 3', ...fields });
}

async function createToken(name: string, fields: object): Promise<string> {
  return String((await call('POST', `tokens/${name}`, fields)).body['token']);
}

async function open(path: string, token = ADMIN_TOKEN): Promise<Tab> {
  const tab = await (await browser.newContext({ viewport: { width: WIDTH, height: 900 } })).newPage();
  await tab.goto(`${node.url}/ui/${path}`);
  await tab.getByLabel('Token', { exact: true }).fill(token);
  await tab.keyboard.press('Enter');
  return tab;
}

function press(tab: Tab, role: 'button' | 'link' | 'checkbox', name: string | RegExp): Promise<void> {
  return tab.getByRole(role, { name, exact: true }).press(role === 'checkbox' ? 'Space' : 'Enter');
}

async function inspect(tab: Tab, name: string): Promise<void> {
  const folder = process.env['SCREENSHOTS'];
  if (folder !== undefined) await tab.screenshot({ path: join(folder, `${name}.png`) });
  assert.equal(await tab.evaluate('document.documentElement.scrollWidth'), WIDTH, name);
  assert.deepEqual(await accessibilityViolations(tab, true), [], name);
}

test('with a scoped token, Cancel discards an edit, changes are listed, and a warning appears once with its job', async () => {
  await putJob('team-a', { notify: { to: ['ann@example.org'] } });
  const tab = await open('jobs/team-a/edit', await createToken('team', { role: 'operator', jobs: ['team-*'] }));
  await fillField(tab, 'Command', 'test a != b');
  assert.equal(await tab.evaluate('getComputedStyle(document.activeElement).fontVariantLigatures'), 'none');

  await press(tab, 'link', 'Cancel');
  await press(tab, 'link', 'Edit');
  await tab.getByText('No changes yet.').waitFor();
  await operate(tab, 'Retries', '2');
  await (await addOption(tab, 'notes')).fill(DESCRIPTION);
  await operate(tab, 'Save');

  const changes = await tab.getByLabel('Unsaved changes').textContent();
  assert.equal(changes, `2 changesRetries: not set → 2Description: not set → ${DESCRIPTION}`);
  assert.match(await summaryOf(tab), /Ask an admin to set up email/);
  await inspect(tab, 'changes');
  await tab.keyboard.press('Enter');
  await tab.getByText('Warning: team-a: notify sends email').waitFor();
  await tab.getByRole('link', { name: RUNBOOK }).waitFor();
  await press(tab, 'link', 'Edit');
  assert.match(await summaryOf(tab), /notify sends email/);
  assert.equal(await tab.locator('.write-warnings').textContent(), '');
});

test('a viewer reads a description as text with links, and is offered nothing to create', async () => {
  await call('PUT', 'limits/other?units=1');
  await putJob('described', { description: DESCRIPTION, command: 'test a != b', limits: { other: 1 } });

  const tab = await open('jobs/described', await createToken('reader', { role: 'viewer' }));

  assert.equal(await tab.locator('.job-description').textContent(), DESCRIPTION);
  assert.equal(await tab.locator('.job-description a').getAttribute('href'), RUNBOOK);
  assert.equal(await tab.evaluate(`getComputedStyle(document.querySelector('.command')).fontVariantLigatures`), 'none');
  await inspect(tab, 'description');
  await tab.goto(`${node.url}/ui/jobs/described/edit`);
  await summaryOf(tab);
  assert.doesNotMatch(String(await tab.locator('main').textContent()), /Manage receivers|New shared limit|No changes/);
});

test('"Set up email" leads back to the draft, whose addresses then get alerts with the description', async (t) => {
  const smtp = await startMailServer();
  t.after(() => smtp.close());
  await putJob('dump', { description: DESCRIPTION });
  const tab = await open('jobs/dump/edit');
  await fillField(tab, 'Notify', 'ann@example.org');
  await tab.keyboard.press('Enter');

  await press(tab, 'link', 'Set up email');
  await tab.getByRole('dialog').waitFor();
  const fields = { Name: 'ops', Address: 'ops@example.org', 'SMTP server': '127.0.0.1', Port: String(smtp.port) };
  for (const [name, text] of Object.entries(fields)) await operate(tab, name, text);
  await inspect(tab, 'email');
  await tab.keyboard.press('Enter');
  await tab.getByText('The test notification to ops was delivered.').waitFor();
  await press(tab, 'link', 'Back to the job');
  assert.doesNotMatch(await summaryOf(tab), /no mail server/);
  await press(tab, 'button', 'Save');
  await untilSaved(tab);
  await closeTabs(browser);
  await call('POST', 'jobs/dump/run');

  for (const address of ['ann@example.org', 'ops@example.org']) {
    const mail = await until(
      `an alert to ${address}`,
      async () => smtp.mails.slice(1).find(({ to }) => to.includes(address)),
      40_000,
    );
    assert.ok(contentOf(mail, 'text/plain').includes(DESCRIPTION), mail.text);
    assert.match(contentOf(mail, 'text/html'), /&lt;b&gt;all.*<br>.*<a href="https:\/\/example.org\/runbook">/);
  }
});

test('editing a receiver keeps its URL, and changing its URL keeps its selection of jobs', async (t) => {
  const hook = await startWebReceiver();
  t.after(() => hook.close());
  await call('PUT', 'receivers/chat', { type: 'slack', url: `${hook.url}/old`, on: 'failed' });
  const tab = await open('admin/notifications');

  await press(tab, 'button', 'Edit chat');
  await inspect(tab, 'edit-receiver');
  await press(tab, 'checkbox', /Only for jobs/);
  await press(tab, 'button', 'Save');
  await tab.getByText('Receiver chat was saved.').waitFor();
  await tab.getByText('jobs that list it in Notify').waitFor();
  await press(tab, 'button', 'Test chat');
  await tab.getByText('The test notification to chat was delivered.').waitFor();
  await press(tab, 'button', 'Edit chat');
  await press(tab, 'checkbox', /Change the destination/);
  await operate(tab, 'URL', `${hook.url}/new`, '{Enter}');
  await until('a second test', async () => hook.requests[1]);

  assert.deepEqual(
    hook.requests.map(({ path }) => path),
    ['/old', '/new'],
  );
  assert.match((await call('GET', 'messages')).text, /"name":"chat"[^}]*"on":\[\]/);
});

test('the jobs that use a secret are shown before its deletion, as far as the caller may see them', async () => {
  await call('PUT', 'secrets/db', { value: 'a-long-value' });
  await putJob('shop-sync', { env: { KEY: `\${secret:db}` } });
  await putJob('payroll', { webhook_secret: `\${secret:db}` });
  const scoped = await createToken('shop', { role: 'operator', jobs: ['shop-*'], secrets: ['db'] });
  const { items } = await call('GET', 'secrets', undefined, scoped);
  const tab = await open('admin/secrets');

  await tab.getByRole('link', { name: 'payroll' }).waitFor();
  await inspect(tab, 'secrets');
  await press(tab, 'button', 'Delete db');
  await tab.getByText('It is used by payroll, shop-sync').waitFor();
  await press(tab, 'button', 'Delete');

  await tab.getByRole('link', { name: 'payroll' }).waitFor({ state: 'detached' });
  assert.deepEqual(items[0]?.['used_by'], { count: 1, jobs: ['shop-sync'] });
});

test('pickers lead to where their items are created, and the draft is kept', async () => {
  const tab = await open('new');

  await addOption(tab, 'Shared limits');
  await press(tab, 'button', 'New shared limit');
  await tab.getByRole('dialog').getByRole('textbox', { name: 'Name' }).fill('database');
  await inspect(tab, 'limit');
  await tab.keyboard.press('Enter');
  await tab.getByRole('dialog').waitFor({ state: 'detached' });
  await addOption(tab, 'holidays');
  await inspect(tab, 'pickers');
  await press(tab, 'link', 'Manage calendars');
  await tab.getByRole('button', { name: 'New calendar' }).waitFor();
  await tab.evaluate('history.back()');

  assert.equal(await tab.getByLabel('Shared limits: name 1').inputValue(), 'database');
  assert.match((await call('GET', 'limits')).text, /"database"/);
});
