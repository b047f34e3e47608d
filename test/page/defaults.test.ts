/** The defaults in the job form, in a real browser. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, afterEach, before, test } from 'node:test';
import { type DevNode, startDevNode, until } from '../helpers/dev-node.ts';
import { type Browser, closeTabs, startBrowser, type Tab } from './browser.ts';
import { addOption, fillField, fillRows } from './editor/form.ts';

const PIPEFAIL = 'Fail if any command in a pipeline fails';
const DST_RULE = { missing: 'next', repeated: 'once' };
const site = createServer((_, response) => response.writeHead(500).end());
let browser: Browser;
let node: DevNode;
let url: string;

before(async () => {
  [browser, node] = await Promise.all([startBrowser(), startDevNode(), once(site.listen(0, '127.0.0.1'), 'listening')]);
  url = `http://127.0.0.1:${(site.address() as AddressInfo).port}/`;
});

afterEach(() => closeTabs(browser));

after(async () => {
  await browser?.close();
  await node?.stop();
  site.close();
});

async function openTab(path: string, on = node): Promise<Tab> {
  const tab = await (await browser.newContext()).newPage();
  await tab.goto(`${on.url}/ui/${path}`);
  return tab;
}

async function openForm(path: string, values: Readonly<Record<string, string>>, on = node): Promise<Tab> {
  const tab = await openTab(path, on);
  if ('URL' in values) await tab.getByText(/^HTTP request$/).click();
  for (const [label, text] of Object.entries(values)) await fillField(tab, label, text);
  return tab;
}

async function save(tab: Tab, name: string, on = node): Promise<Readonly<Record<string, unknown>>> {
  await tab.getByRole('button', { name: 'Save', exact: true }).click();
  await tab.getByRole('link', { name: 'Edit', exact: true }).waitFor();
  return (await on.call('GET', `/v1/jobs/${name}`)).body;
}

async function firstOutcome(name: string, on = node): Promise<unknown> {
  await on.call('POST', `/v1/jobs/${name}/run`);
  return until('the run ends', async () => {
    const { body } = await on.call('GET', `/v1/jobs/${name}`);
    return body['success_count'] || body['error_count'] ? body['status'] : undefined;
  });
}

async function untilPlaceholder(tab: Tab, label: string, text: string): Promise<void> {
  await addOption(tab, label);
  await tab.locator(`.field:has(label:text-is("${label}")) [placeholder='${text}']`).waitFor();
}

test('a minimal shell job from the form fails with its pipeline, and has one target and the DST rule', async () => {
  const tab = await openForm('new', { Name: 'dump', Schedule: 'H 2 * * *', Command: 'false | cat' });
  assert.ok(await (await addOption(tab, PIPEFAIL)).isChecked());
  await untilPlaceholder(tab, 'Number of nodes', '1');
  for (const [part, value] of Object.entries(DST_RULE))
    assert.equal(await (await addOption(tab, `clock_change.${part}`)).inputValue(), value);

  const { targets, clock_change: rule } = await save(tab, 'dump');

  assert.deepEqual([targets, rule, await firstOutcome('dump')], [1, DST_RULE, 'failed']);
});

test('the form can set pipefail to true for a command whose pipeline is a condition', async () => {
  const tab = await openForm('new', { Name: 'tested', Schedule: '@manually', Command: '! ps ax | grep -q app' });
  await tab.getByRole('button', { name: 'Save', exact: true }).click();
  await tab.getByText('is a condition').waitFor();

  await tab.getByRole('switch', { name: PIPEFAIL }).uncheck();
  await tab.getByRole('switch', { name: PIPEFAIL }).check();

  assert.equal((await save(tab, 'tested'))['pipefail'], true);
});

test('a minimal HTTP job from the form fails with status 500, and has one target and the DST rule', async () => {
  const tab = await openForm('new', { Name: 'ping', Schedule: '30 2 * * *', URL: url });
  await untilPlaceholder(tab, 'Statuses that are a success', '2xx');

  const { targets, clock_change: rule } = await save(tab, 'ping');

  assert.deepEqual([targets, rule, await firstOutcome('ping')], [1, DST_RULE, 'failed']);
});

test('an edit keeps explicit values, also through a conflict, and resolves the implied ones again', async () => {
  const values = { Name: 'lenient', Schedule: '30 2 * * *', Command: 'false | cat' };
  const form = await openForm('new', values);
  await (await addOption(form, 'clock_change.missing')).selectOption('skip');
  await (await addOption(form, PIPEFAIL)).click();
  const created = await save(form, 'lenient');
  assert.equal(await firstOutcome('lenient'), 'success');

  const tab = await openForm('jobs/lenient/edit', {});
  await fillRows(tab, 'Node tags', [['role', 'web:2']]);
  await node.call('POST', '/v1/jobs', { body: { ...created, owner: 'Dana' } });
  await tab.getByRole('button', { name: 'Save', exact: true }).click();
  await tab.getByRole('button', { name: 'Save selection' }).click();
  await tab.getByText('Owner: Dana').waitFor();

  const { pipefail, targets, clock_change: rule } = (await node.call('GET', '/v1/jobs/lenient')).body;
  assert.deepEqual([pipefail, targets, rule], [false, null, { ...DST_RULE, missing: 'skip' }]);
});

test('an edit can turn on a field whose stored value a save would keep', async () => {
  await node.call('PUT', '/v1/jobs/kept', { body: { schedule: '@manually', command: 'false | cat', pipefail: false } });
  const tab = await openForm('jobs/kept/edit', {});

  await tab.getByLabel(PIPEFAIL, { exact: true }).click();

  assert.equal((await save(tab, 'kept'))['pipefail'], true);
});

test("a copy keeps its original's values, and a new job shows the cluster's default-targets", async (context) => {
  const own = await startDevNode({ args: ['--default-targets', 'all'] });
  context.after(() => own.stop());
  await own.call('PUT', '/v1/jobs/old', { body: { schedule: '@daily', command: 'false | cat', pipefail: false } });
  await own.call('PUT', '/v1/jobs/one', { body: { schedule: '@daily', command: 'true', targets: 1 } });

  const old = await save(await openForm('new?from=old', { Name: 'old-copy' }, own), 'old-copy', own);
  const one = await save(await openForm('new?from=one', { Name: 'one-copy' }, own), 'one-copy', own);

  assert.deepEqual([old['pipefail'], one['targets']], [false, 1]);
  await untilPlaceholder(await openForm('new', {}, own), 'Number of nodes', 'all');
});

test("a job's page shows the warning about its command once, also right after saving", async () => {
  await node.call('PUT', '/v1/jobs/hiding', { body: { schedule: '@manually', command: 'curl localhost' } });
  const tab = await openForm('jobs/hiding/edit', {});

  await save(tab, 'hiding');

  await tab.getByText('add --fail').waitFor();
  await tab.reload();
  assert.match(String(await tab.locator('.command-warning').textContent()), /add --fail/);
});

test('a new schedule of a queue is shown as inheriting', async () => {
  await node.call('PUT', '/v1/queues/mail', { body: {} });
  const tab = await openTab('queues/mail');

  await tab.getByRole('button', { name: 'Add schedule' }).click();

  await tab.locator('label:has(:checked)', { hasText: 'Inherit' }).waitFor();
});
