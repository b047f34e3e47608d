/** Smoke test of the web UI: every main page shows a real node's data, without errors in the browser. */
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { type DevNode, type Reply, startDevNode, until } from '../helpers/dev-node.ts';
import { type Browser, startBrowser, type Tab } from './browser.ts';

/** Generous, because other tests may be using the CPUs. */
const WAIT_MS = 45_000;

let browser: Browser;
let node: DevNode;
let tab: Tab;
const errors: string[] = [];

before(async () => {
  // Both must settle before `after` can stop them.
  const started = await Promise.allSettled([openTab(), startNodeWithData()]);
  for (const result of started) if (result.status === 'rejected') throw result.reason;
  await tab.goto(`${node.url}/ui/`);
});

afterEach(() => assert.deepEqual(errors.splice(0), []));

after(async () => {
  await browser?.close();
  await node?.stop();
});

test('the overview shows a problem with its cause, a queue, a workflow and a schedule', async () => {
  await openMenu('Overview');

  await expectText('.need', /^extract.*failed at step load.*exit code 3: disk is full/);
  await expectText('.glance tr', /^emailswaiting/);
  await expectText('.glance tr', /^extractfailed/);
  await expectText('.score .name', /^cleanup$/);
});

test('the job list links to a job, its definition and the output of its run', async () => {
  await openMenu('Jobs');
  await expectText('tbody tr', /extract/);

  await follow('extract');
  await expectText('h1', /^extract$/);
  await tab.locator('.history').getByRole('link').first().click();
  await expectText('.log-line', /extracted 42 rows/);

  await tab.goto(`${node.url}/ui/jobs/extract/edit`);
  assert.equal(await tab.getByLabel('Command', { exact: true }).inputValue(), 'echo "extracted $((6 * 7)) rows"');
});

test('the run list shows the outcome of each run', async () => {
  await openMenu('Runs');

  await expectText('tbody tr', /extract.*succeeded/i);
  await expectText('tbody tr', /load.*failed/i);
});

test('the workflow list links to a workflow run, and the grid shows its failure', async () => {
  await openMenu('Workflows');

  await tab
    .getByRole('row', { name: /extract/ })
    .filter({ hasText: 'failed' })
    .getByRole('link')
    .first()
    .click();
  await expectText('.head p', /Failed after .*: load failed, 1 job blocked, 1 job succeeded/);
  await expectText('.workflow-steps tr', /^report.*upstream failed/);

  await tab.goto(`${node.url}/ui/workflows/grid/extract`);
  await tab
    .getByRole('row', { name: /^load/ })
    .getByRole('gridcell', { name: /^failed/ })
    .waitFor();
});

test('the queue list counts the backlog, and links to the waiting runs', async () => {
  await openMenu('Queues');

  await tab
    .getByRole('row', { name: /^emails no workers 2 0 0 1 0/ })
    .getByRole('link')
    .click();

  await expectText('h1', /^emails$/);
  await expectText('summary', /order-2/);
});

test('the upcoming runs and the calendars are listed', async () => {
  await openMenu('Upcoming');
  await expectText('tbody tr', /cleanup/);

  await follow('Calendars');
  await expectText('h2', /holidays/);
});

test('the node and cluster pages show the server', async () => {
  await openMenu('Nodes');
  await expectText('tbody tr', /^dev.*role=etl/);

  await openMenu('Cluster');
  await expectText('.servers tr', /^dev.*leader.*up to date/);
  await expectText('.facts tr', /^Memory[1-9]/);
});

test('the admin pages list tokens, secrets, agents and join tokens', async () => {
  await openMenu('Admin');
  await expectText('tbody tr', /deploy.*operator/);

  await follow('Secrets');
  await expectText('tbody tr', /db-password/);

  await follow('Agents');
  await tab.getByText('No agents yet').waitFor();

  await follow('Join tokens');
  await tab.getByText('No join tokens').waitFor();
});

test('a job is created in the form, and shows its output when it is run', async () => {
  await openMenu('Jobs');
  await follow('New job');

  await tab.getByLabel('Name', { exact: true }).fill('greet');
  await tab.getByLabel('Schedule', { exact: true }).fill('@manually');
  await tab.getByLabel('Command', { exact: true }).fill('echo hello | tr a-z A-Z');
  await tab.getByRole('button', { name: 'Save', exact: true }).click();
  await tab.getByRole('button', { name: 'Run now' }).click();

  await expectText('.log-line', /HELLO/);
  await expectText('.head', /Succeeded/);
  const { items } = await call('GET', 'jobs/greet/runs');
  assert.deepEqual(
    items.map(({ state }) => state),
    ['succeeded'],
  );
});

async function openTab(): Promise<void> {
  browser = await startBrowser();
  tab = await (await browser.newContext({ timezoneId: 'Asia/Tokyo' })).newPage();
  tab.setDefaultTimeout(WAIT_MS);
  tab.on('pageerror', ({ message }) => errors.push(`page error: ${message}`));
  tab.on('console', (message) => {
    // Chromium also logs each error response, which the next listener checks.
    const isResponse = message.text().startsWith('Failed to load resource: the server responded');
    if (message.type() === 'error' && !isResponse) errors.push(`console error: ${message.text()}`);
  });
  tab.on('response', (response) => {
    // The form validates the job while it is still incomplete.
    const isValidation = response.status() === 400 && response.url().includes('/v1/check');
    if (response.status() >= 400 && !isValidation) errors.push(`status ${response.status()}: ${response.url()}`);
  });
  tab.on('requestfailed', (request) => {
    const reason = request.failure()?.errorText;
    // Leaving a page cancels its requests and streams.
    if (reason !== 'net::ERR_ABORTED') errors.push(`${reason}: ${request.url()}`);
  });
}

async function startNodeWithData(): Promise<void> {
  node = await startDevNode({ args: ['--tag', 'role=etl'] });
  await call('PUT', 'calendars/holidays', { closed: ['12-25'] });
  await call('POST', 'tokens/deploy', { role: 'operator' });
  await call('PUT', 'secrets/db-password', { value: 'correct horse' });
  await call('PUT', 'queues/emails', {});
  await call('POST', 'jobs/emails/runs', { runs: [{ key: 'order-1' }, { key: 'order-2' }, { delay: '1h' }] });
  for (const job of [
    { name: 'cleanup', schedule: '@every 30m', command: 'true' },
    { name: 'extract', schedule: '@manually', command: 'echo "extracted $((6 * 7)) rows"' },
    { name: 'load', after: ['extract'], command: 'echo "disk is full"; exit 3' },
    { name: 'report', after: ['load'], command: 'true' },
  ])
    await call('POST', 'jobs', { schedule: '', timezone: 'Europe/Berlin', targets: 1, ...job });
  const { id } = (await call('POST', 'jobs/extract/run?wait=false')).body['run'] as { readonly id: string };
  const finishedAt = async () => (await call('GET', `workflows/${id}?wait=5s`)).body['finished_at'] ?? undefined;
  await until('the workflow run has finished', finishedAt, WAIT_MS);
}

async function call(method: string, path: string, body?: unknown): Promise<Reply> {
  const reply = await node.call(method, `/v1/${path}`, { body, timeoutMs: WAIT_MS });
  assert.ok(reply.status < 300, reply.text);
  return reply;
}

/** Waits for the page to change, so that no assertion matches the previous one. */
async function openMenu(name: string): Promise<void> {
  await tab.locator('.top .menu').getByRole('link', { name, exact: true }).click();
  await tab.locator('.top .menu [aria-current=page]').filter({ hasText: name }).waitFor();
}

function follow(name: string): Promise<void> {
  return tab.locator('main').getByRole('link', { name, exact: true }).first().click();
}

async function expectText(selector: string, text: RegExp): Promise<void> {
  try {
    await tab.locator(`main ${selector}`).filter({ hasText: text }).first().waitFor();
  } catch (cause) {
    const details = [await tab.locator('main').textContent(), ...errors].join('\n');
    throw new Error(`${tab.url()} has no "${selector}" that matches ${text}:\n${details}`, { cause });
  }
}
