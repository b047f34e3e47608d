/** Sign-in and permissions in the web UI, in a real browser on a node with a token. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { type DevNode, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { type Browser, type Context, closeTabs, startBrowser, type Tab } from './browser.ts';
import { click, fillField, summaryOf } from './editor/form.ts';

const ADMIN_TOKEN = 'a-token-that-nobody-guesses';
let browser: Browser;
let node: DevNode;

before(async () => {
  const file = join(await temporaryDirectory(), 'token');
  await writeFile(file, ADMIN_TOKEN, { mode: 0o600 });
  [browser, node] = await Promise.all([startBrowser(), startDevNode({ args: ['--api-token-file', file] })]);
  await call('POST', '/v1/jobs', { name: 'report', schedule: '@manually', command: 'true', targets: 1 });
});

afterEach(() => closeTabs(browser));

after(async () => {
  await browser?.close();
  await node?.stop();
});

async function call(method: string, path: string, body?: unknown): Promise<Readonly<Record<string, unknown>>> {
  const headers = { authorization: `Bearer ${ADMIN_TOKEN}` };
  const reply = await node.call(method, path, { headers, ...(body === undefined ? {} : { body }) });
  assert.ok(reply.status < 300, reply.text);
  return JSON.parse(reply.text) as Readonly<Record<string, unknown>>;
}

async function createToken(name: string, role: string): Promise<string> {
  return String((await call('POST', `/v1/tokens/${name}`, { role }))['token']);
}

async function signIn(token: string, path: string): Promise<{ readonly context: Context; readonly tab: Tab }> {
  const context = await browser.newContext();
  const tab = await context.newPage();
  await tab.goto(`${node.url}/ui/${path}`);
  await tab.getByLabel('Token').fill(token);
  await tab.getByRole('button', { name: 'Sign in' }).click();
  return { context, tab };
}

test('signing in and out applies to all tabs of a browser, without cookies', async () => {
  const { context, tab } = await signIn('another-one', 'nodes');
  await tab.getByText('Invalid token').waitFor();
  await tab.getByLabel('Token').fill(ADMIN_TOKEN);
  await tab.getByRole('button', { name: 'Sign in' }).click();
  await tab.getByRole('heading', { name: 'All nodes online' }).waitFor();
  const second = await context.newPage();
  await second.goto(`${node.url}/ui/cluster`);
  await second.getByRole('heading', { name: /is the leader/ }).waitFor();

  await second.getByRole('button', { name: 'admin' }).click();
  await second.getByRole('button', { name: 'Sign out' }).click();

  for (const page of [tab, second]) await page.getByRole('heading', { name: 'Sign in' }).waitFor();
  assert.deepEqual(await context.cookies(), []);
});

test("signing in with a metrics token returns to the sign-in form, which shows the token's role", async () => {
  const { tab } = await signIn(await createToken('prometheus', 'metrics'), 'nodes');

  await tab.locator('.token [role=alert]').filter({ hasText: 'has the role metrics' }).waitFor();
  await tab.getByLabel('Token').fill(ADMIN_TOKEN);
  await tab.getByRole('button', { name: 'Sign in' }).click();
  await tab.getByRole('heading', { name: 'All nodes online' }).waitFor();
});

for (const [role, offered, missing] of [
  ['viewer', ['Definition'], ['Run now', 'More', 'Edit']],
  ['runner', ['Run now', 'More', 'Definition'], ['Edit']],
  ['operator', ['Run now', 'More', 'Edit'], ['Definition']],
] as const) {
  test(`the job page offers the ${role} role these actions: ${offered.join(', ')}`, async () => {
    const { tab } = await signIn(await createToken(`a-${role}`, role), 'jobs/report');

    await tab.getByRole('button', { name: `a-${role}` }).waitFor();
    const isShown = async (name: string) =>
      (await tab.getByRole('button', { name, exact: true }).isVisible()) ||
      (await tab.getByRole('link', { name, exact: true }).isVisible());
    for (const name of offered) assert.ok(await isShown(name), name);
    for (const name of missing) assert.ok(!(await isShown(name)), name);
  });
}

test('a viewer reads the definition of a job and cannot change it', async () => {
  const { tab } = await signIn(await createToken('reader', 'viewer'), 'jobs/report/edit');

  await tab.getByRole('heading', { name: 'Definition of report' }).waitFor();
  await tab.getByText('Editing jobs requires the operator role').waitFor();

  assert.ok(await tab.getByLabel('Command', { exact: true }).isDisabled());
  assert.ok(!(await tab.getByRole('button', { name: 'Save' }).isVisible()));
});

test('a revoked token leads to the sign-in page, which shows the reason', async () => {
  const { tab } = await signIn(await createToken('leaver', 'operator'), 'jobs');
  await tab.getByRole('link', { name: 'report', exact: true }).waitFor();

  await call('DELETE', '/v1/tokens/leaver');

  await tab.getByRole('heading', { name: 'Sign in' }).waitFor();
  await tab.getByText(/does not know the token, which may have been revoked/).waitFor();
});

test('a scoped token is offered no action that would affect other jobs', async () => {
  await call('POST', '/v1/jobs', { name: 'other', schedule: '@manually', command: 'true', targets: 1 });
  const { token } = await call('POST', '/v1/tokens/team', { role: 'operator', jobs: 'rep*' });
  const { tab } = await signIn(String(token), '');

  await tab.getByRole('link', { name: 'New job' }).waitFor();
  assert.ok(!(await tab.getByRole('button', { name: 'Pause all' }).isVisible()));
  await tab.goto(`${node.url}/ui/nodes`);
  await tab.getByRole('heading', { name: 'All nodes online' }).waitFor();
  assert.ok(!(await tab.getByRole('button', { name: 'Drain' }).isVisible()));
});

test("a scoped token creates a job in its scope, and like a viewer does not see the names of the cluster's receivers", async () => {
  await call('PUT', '/v1/receivers/pager', { type: 'slack', url: `${node.url}/unused` });
  const viewer = await signIn(await createToken('onlooker', 'viewer'), 'jobs/report/edit');
  assert.match(await summaryOf(viewer.tab), /A receiver of the cluster/);
  const scope = { jobs: 'shop-*', labels: { team: 'shop' }, nodes: { server: 'true' } };
  const { token } = await call('POST', '/v1/tokens/shop', { role: 'operator', ...scope });
  const { tab } = await signIn(String(token), 'new');
  await fillField(tab, 'Command', 'echo counted');
  await fillField(tab, 'Name', 'Stock');
  assert.match(await summaryOf(tab), /may not/);

  await fillField(tab, 'Name', 'Shop stock');

  assert.match(await summaryOf(tab), /On dev.*A receiver of the cluster all problems/);
  await click(tab, 'Save and run now');
  await tab.locator('.log-line').filter({ hasText: 'counted' }).waitFor();
});
