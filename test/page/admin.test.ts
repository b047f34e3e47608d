/** The admin area, in a real browser on a server that agents can join. */
import assert from 'node:assert/strict';
import { after, before, type TestContext, test } from 'node:test';
import { startForAgents } from '../helpers/agent-identities.ts';
import type { Cluster } from '../helpers/cluster.ts';
import { accessibilityViolations } from './accessibility.ts';
import { type Browser, type Locator, startBrowser, type Tab } from './browser.ts';

let browser: Browser;
let cluster: Cluster;

before(async () => {
  cluster = await startForAgents(1);
  browser = await startBrowser();
});

after(async () => {
  await browser?.close();
  await cluster?.stop('s1');
});

async function open(t: TestContext, path: string, { token = cluster.token, width = 1_280 } = {}): Promise<Tab> {
  const context = await browser.newContext({ viewport: { width, height: 900 } });
  t.after(() => context.close());
  const tab = await context.newPage();
  await tab.goto(`${cluster.servers.get('s1')?.url}/ui/${path}`);
  await tab.getByLabel('Token', { exact: true }).fill(token);
  await button(tab, 'Sign in').click();
  return tab;
}

function button(within: Pick<Tab, 'getByRole'>, name: string): Locator {
  return within.getByRole('button', { name, exact: true });
}

async function fill(tab: Tab, fields: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, text] of Object.entries(fields)) await tab.getByRole('textbox', { name, exact: true }).fill(text);
}

function row(tab: Tab, hasText: string | RegExp): Locator {
  return tab.locator('tbody tr').filter({ hasText });
}

async function remove(tab: Tab, verb: string, name: string): Promise<void> {
  await button(tab, `${verb} ${name}`).click();
  await button(tab.getByRole('dialog'), verb).click();
  await tab.getByText(`${name} was ${verb.toLowerCase()}d.`).waitFor();
}

/** Presses a copy button, and returns what pasting yields. */
async function copyAndPaste(tab: Tab, name: string): Promise<string> {
  await button(tab, `Copy ${name}`).press('Enter');
  await tab.getByText(`The ${name} was copied.`).waitFor();
  const search = tab.locator('.find input');
  await search.press('Control+v');
  const text = await search.inputValue();
  await search.fill('');
  return text;
}

const pageHtml = async (tab: Tab): Promise<string> => String(await tab.evaluate('document.body.innerHTML'));

test('an admin creates a scoped token, copies it once, and revokes it', async (t) => {
  const tab = await open(t, '');
  await tab.getByRole('link', { name: 'Admin' }).click();
  await tab.getByText('No tokens yet').waitFor();
  await button(tab, 'New token').press('Enter');
  await tab.getByLabel('Role').selectOption('operator');
  await fill(tab, { Name: 'deploy', Jobs: 'db-*, etl', Labels: 'team=db', 'Shared limits': 'none', Expires: 'soon' });
  await fill(tab, { 'NATS subjects': 'orders.>', 'Waiting runs': '500' });
  await button(tab, 'Create').click();
  await tab.locator('[aria-invalid=true] + small').filter({ hasText: 'a future time' }).waitFor();
  assert.deepEqual(await accessibilityViolations(tab), []);

  await fill(tab, { Expires: '' });
  await tab.getByLabel('Expires').press('Enter');

  await tab.locator('.shown-once:focus').waitFor();
  await tab.locator('.write-warnings').filter({ hasText: "other teams' machines" }).waitFor();
  const token = await copyAndPaste(tab, 'token');
  const headers = { Authorization: `Bearer ${token}` };
  const { body } = await cluster.call('GET', '/v1/whoami', { headers });
  assert.deepEqual(
    ['role', 'jobs', 'labels', 'limits', 'subjects', 'max_waiting', 'expires_at'].map((field) => body[field]),
    ['operator', ['db-*', 'etl'], { team: 'db' }, [], ['orders.>'], 500, null],
  );
  await row(tab, /deploy.*operator.*jobs db-\*.*may use no limits.*at most 500 waiting.*never/).waitFor();
  assert.deepEqual(await accessibilityViolations(tab), []);
  await button(tab, 'Done').click();
  assert.ok(!(await pageHtml(tab)).includes(token));

  await button(tab, 'Revoke deploy').press('Enter');
  await button(tab, 'Cancel').press('Escape');
  await tab.locator('[aria-label="Revoke deploy"]:focus').waitFor();
  await remove(tab, 'Revoke', 'deploy');
  await cluster.call('GET', '/v1/whoami', { headers, status: 401 });
});

test('an admin sets, replaces and deletes a secret, whose value is never shown', async (t) => {
  const tab = await open(t, 'admin/secrets');
  await tab.getByText('No secrets yet').waitFor();
  await button(tab, 'New secret').click();
  await fill(tab, { Name: '../db', Value: 'correct horse' });
  assert.equal(await button(tab, 'Save').isDisabled(), true);
  await fill(tab, { Name: 'db' });
  await button(tab, 'Save').click();
  await tab.getByText('Secret db was saved.').waitFor();
  assert.ok(!(await pageHtml(tab)).includes('correct horse'));

  await button(tab, 'Update db').click();
  assert.equal(await tab.getByLabel('Value').inputValue(), '');
  await fill(tab, { Value: 'pin' });
  assert.deepEqual(await accessibilityViolations(tab), []);
  assert.equal(await button(tab, 'Replace').isDisabled(), true);
  await tab.getByLabel('Store it although it is too short to be masked').check();
  await button(tab, 'Replace').click();
  await tab.getByRole('dialog').waitFor({ state: 'detached' });

  await remove(tab, 'Delete', 'db');
  assert.deepEqual((await cluster.call('GET', '/v1/secrets')).items, []);
});

test('the command for a reusable, ephemeral join token does not contain the token', async (t) => {
  const tab = await open(t, 'admin/join-tokens');
  await button(tab, 'New join token').click();
  await fill(tab, { Uses: 'unlimited', Expires: 'never' });
  await tab.getByLabel('Ephemeral').click();

  await button(tab, 'Create').click();

  assert.match(await copyAndPaste(tab, 'command'), / --join-token-file join-token$/);
  await row(tab, /ephemeral: agents expire after 10m/).waitFor();
  await remove(tab, 'Revoke', (await copyAndPaste(tab, 'token')).split('_')[2] ?? '');
});

test('an agent joins with the command that the page shows, and an admin revokes it', async (t) => {
  const tab = await open(t, 'admin/agents');
  await tab.getByText('No agents yet').waitFor();
  await tab.getByRole('link', { name: 'Add an agent' }).click();
  await button(tab, 'New join token').click();
  await fill(tab, { Description: '<b>rack 7</b>', Tags: 'role=web' });
  assert.deepEqual(await accessibilityViolations(tab), []);
  await button(tab, 'Create').click();
  // Simulate plain HTTP, where the Clipboard API is unavailable.
  await tab.evaluate("Object.defineProperty(navigator, 'clipboard', { value: undefined }) && true");

  const [program, command, ...flags] = (await copyAndPaste(tab, 'command')).split(' ');
  const agents = await Promise.all([
    cluster.startAgent('web1', flags.slice(flags.indexOf('--join-token'))),
    cluster.startAgent('old1', ['--cluster-key-file', cluster.keyFile, '--encryption', 'required']),
  ]);
  t.after(() => Promise.all(agents.map((agent) => agent.stop('SIGKILL'))));

  assert.deepEqual([program, command, ...flags.slice(0, 2)], ['carillon', 'agent', '--join', cluster.peers[0]]);
  await row(tab, /<b>rack 7<\/b>.*used up.*1 of 1.*role=web/).waitFor();
  await remove(tab, 'Revoke', flags.at(-1)?.split('_')[2] ?? '');
  await tab.getByRole('link', { name: 'Agents' }).click();
  await row(tab, /web1.*online.*now.*identity.*role=web/).waitFor();
  await row(tab, /old1.*online.*cluster key/).waitFor();
  assert.equal(await button(tab, 'Revoke old1').isVisible(), false);
  assert.deepEqual(await accessibilityViolations(tab), []);

  await remove(tab, 'Revoke', 'web1');
  await row(tab, /web1.*revoked/).waitFor();
  assert.deepEqual((await cluster.call('GET', '/v1/identities')).items, []);
});

test('an operator sees no admin area', async (t) => {
  const { body } = await cluster.call('POST', '/v1/tokens/ann', { body: { role: 'operator' }, status: 201 });

  const tab = await open(t, 'admin/secrets', { token: String(body['token']) });

  await tab.getByRole('heading', { name: 'This page is for admins' }).waitFor();
  assert.equal(await tab.getByRole('link', { name: 'Admin' }).isVisible(), false);
});

test('an admin list shows a loading indicator, and the error if loading fails', async (t) => {
  const tab = await open(t, 'admin');
  let respond = (): void => {};
  const responseGate = new Promise<void>((resolve) => {
    respond = resolve;
  });
  await tab.route(/v1\/secrets$/, async (route) => {
    await responseGate;
    await route.fulfill({ status: 409, json: { detail: 'upgrade the others first' } });
  });

  await tab.getByRole('link', { name: 'Secrets' }).click();

  await tab.getByText('Loading…').waitFor();
  respond();
  await tab.getByRole('alert').filter({ hasText: 'upgrade the others first' }).waitFor();
  assert.doesNotMatch(await pageHtml(tab), /No secrets yet|Loading…/);
});

test('every admin page fits a phone, and long lists can be filtered', async (t) => {
  const long = 'x'.repeat(63);
  await cluster.call('POST', `/v1/tokens/${long}`, { body: { role: 'runner', jobs: [long] }, status: 201 });
  await cluster.call('PUT', `/v1/secrets/${long}`, { body: { value: 'a long value' } });
  for (let rack = 0; rack < 11; rack += 1)
    await cluster.createJoinToken({ description: `rack ${rack}`, tags: { long } });
  const tab = await open(t, 'admin', { width: 360 });

  for (const name of ['Tokens', 'Secrets', 'Agents', 'Join tokens']) {
    await tab.getByRole('link', { name, exact: true }).click();
    await tab.getByRole('table', { name: new RegExp(`^${name}$`, 'i') }).waitFor();
    assert.equal(await tab.evaluate('document.documentElement.scrollWidth'), 360, name);
    assert.deepEqual(await accessibilityViolations(tab), [], name);
  }
  await tab.getByLabel('Filter join tokens').fill('RACK 10');
  assert.equal(await tab.evaluate("document.querySelectorAll('tbody tr').length"), 1);
});
