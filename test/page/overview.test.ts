/** The overview page, and searching for runs. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { ATTENTION_KINDS } from '../../src/jobs/attention.ts';
import { manualPath } from '../../src/jobs/manual-links.ts';
import { PROBLEM_KINDS } from '../../src/jobs/problems/cluster-kinds.ts';
import { type DevNode, startDevNode, until } from '../helpers/dev-node.ts';
import { type Browser, type Context, startBrowser, type Tab } from './browser.ts';

let browser: Browser;
let node: DevNode;
let context: Context | undefined;

before(async () => {
  [browser, node] = await Promise.all([startBrowser(), startDevNode()]);
  const saveJob = (name: string, schedule: string, command: string, fields: object = {}) =>
    node.call('POST', '/v1/jobs', { body: { name, schedule, command, targets: 1, ...fields } });
  await saveJob('noisy', '* * * * * *', 'exit 1');
  await saveJob('backup', '@manually', 'echo "disk is full" >&2; exit 3');
  await node.call('POST', '/v1/jobs/backup/run');
  await saveJob('mended', '@manually', 'exit 4');
  await node.call('POST', '/v1/jobs/mended/run');
  await saveJob('mended', '@manually', 'true');
  await node.call('POST', '/v1/jobs/mended/run');
  await saveJob('one-by-one', '* * * * * *', 'sleep 600', { concurrency: 'queue' });
});

after(async () => {
  await browser?.close();
  await node?.stop();
});

/** Closes the previous tab, which would keep polling. */
async function newTab(width = 1_280): Promise<Tab> {
  await context?.close();
  context = await browser.newContext({ viewport: { width, height: 844 } });
  return context.newPage();
}

async function openTab(path: string): Promise<Tab> {
  const tab = await newTab();
  await tab.goto(`${node.url}/ui/${path}`);
  return tab;
}

test('the overview separates current problems from earlier failures, and links a problem to the page where it can be fixed', async () => {
  const tab = await openTab('');
  const problem = tab.locator('.need').filter({ hasText: /^backup .*exit code 3: disk is full/ });
  await tab.getByRole('row', { name: /^mended failed exit code 4.*recovered/ }).waitFor();

  await problem.getByRole('link', { name: 'The latest run failed' }).click();
  await tab.getByRole('button', { name: /^(Run again|Retry)$/ }).click();

  await until('the job has run', async () => {
    const { items } = await node.call('GET', '/v1/jobs/backup/runs');
    return items.length === 2 ? true : undefined;
  });
});

test('the overview stops showing "Everything is healthy" when the request for problems fails', async () => {
  const tab = await newTab();
  let response: { readonly status: number; readonly json: object } = {
    status: 200,
    json: { items: [], total: 0, jobs: 0, acknowledged: 0 },
  };
  await tab.route(/\/v1\/attention/, (route) => route.fulfill(response));
  await tab.goto(`${node.url}/ui/`);
  await tab.getByRole('heading', { name: 'Everything is healthy.' }).waitFor();

  response = { status: 404, json: { detail: 'no such route' } };

  await tab.getByRole('heading', { name: 'Could not check what needs attention.' }).waitFor();
  await tab.goto(`${node.url}/ui/`);
  await tab.getByRole('heading', { name: 'Could not check what needs attention.' }).waitFor();
  await tab.getByRole('link', { name: /^backup failed/ }).waitFor();
});

test('the overview of a cluster that awaits a restore shows how to proceed, and does not invite a first job', async () => {
  const tab = await newTab();
  const { body } = await node.call('GET', '/v1/cluster');
  const refusal = 'writes are refused\nto start empty: carillon restore --start-empty';
  await tab.route(/\/v1\/cluster$/, (route) =>
    route.fulfill({ json: { ...body, awaits_restore: true, write_refusal: refusal } }),
  );
  await tab.route(/\/v1\/jobs\?/, (route) => route.fulfill({ json: [], headers: { 'x-total-count': '0' } }));

  await tab.goto(`${node.url}/ui/`);

  await tab.getByRole('heading', { name: 'The cluster awaits a restore, and refuses writes.' }).waitFor();
  await tab.getByText('To start empty: carillon restore --start-empty').waitFor();
});

test('the overview shows 200 problems in six rows, fits a phone screen, and can filter the problems by kind', async () => {
  const { body } = await node.call('GET', '/v1/attention?job=backup');
  const [failed] = body['items'] as readonly object[];
  const items = Array.from({ length: 200 }, (_, index) => ({ ...failed, job: `${'long'.repeat(20)}-${index}` }));
  const backlog = { ...items[199], kind: 'growing-backlog', summary: 'behind, with 600 runs waiting' };
  const json = { items: [...items, backlog], total: 201, jobs: 200, acknowledged: 0 };
  const tab = await newTab(390);
  await tab.route(/\/v1\/attention/, (route) => route.fulfill({ json }));

  await tab.goto(`${node.url}/ui/`);

  await tab.getByRole('heading', { name: '200 jobs need attention.' }).waitFor();
  await tab.getByRole('button', { name: 'Show 50 of 194 more' }).waitFor();
  assert.deepEqual(
    await tab.evaluate("[document.querySelectorAll('.need').length, document.documentElement.scrollWidth]"),
    [6, 390],
  );
  await tab.getByRole('button', { name: 'Backlog 1' }).click();
  await tab.getByRole('link', { name: 'Behind, with 600 runs waiting' }).click();
  assert.match(tab.url(), /\/queues\/(long)+-199$/);
});

test('the overview shows every kind of problem with its link to the manual', async () => {
  const [failed] = (await node.call('GET', '/v1/attention?job=backup')).body['items'] as readonly object[];
  const { body: cluster } = await node.call('GET', '/v1/cluster');
  const items = ATTENTION_KINDS.map((kind) => ({ ...failed, kind, summary: `<${kind}>` }));
  const problems = Object.keys(PROBLEM_KINDS).map((kind) => ({ kind, subject: '', text: `<${kind}>`, advice: '' }));
  const tab = await newTab();
  await tab.route(/\/v1\/attention/, (route) =>
    route.fulfill({ json: { items, total: items.length, jobs: 1, acknowledged: 0 } }),
  );
  await tab.route(/\/v1\/cluster$/, (route) => route.fulfill({ json: { ...cluster, problems } }));

  await tab.goto(`${node.url}/ui/`);

  for (const { kind } of [...items, ...problems])
    await tab
      .locator(`.need:has-text("<${kind}>") a[href$="${manualPath({ problem: kind })}"]`)
      .first()
      .waitFor();
});

test('the overview shows jobs with the same error in one row, which opens their list', async () => {
  const names = ['report-1', 'report-2', 'report-3', 'report-4'];
  for (const name of names) {
    await node.call('POST', '/v1/jobs', {
      body: { name, schedule: '@manually', command: 'echo "db1: refused" >&2; exit 1' },
    });
    await node.call('POST', `/v1/jobs/${name}/run`);
  }
  const tab = await openTab('');
  const rows = tab.locator('.need').filter({ hasText: /db1: refused/ });

  await rows.filter({ hasText: /^4 jobs .*report-3 and 1 more/ }).waitFor();
  assert.equal(await rows.count(), 1);
  await tab.getByRole('button', { name: 'Show jobs' }).click();
  await tab.getByRole('button', { name: 'Acknowledge: report-4' }).click();
  await rows.filter({ hasText: /^3 jobs / }).waitFor();
  for (const name of names) await node.call('DELETE', `/v1/jobs/${name}`);
});

test('an invalid period in the URL falls back to the last 24 hours', async () => {
  const tab = await openTab('?since=monday');

  await tab.getByRole('link', { name: 'mended failed' }).waitFor();

  assert.equal(await tab.getByLabel('Period').inputValue(), '24h');
});

test('the menu keeps working when a page fails to render', async () => {
  const tab = await openTab('jobs');
  await tab.getByRole('link', { name: 'backup', exact: true }).waitFor();
  // Simulate a browser that does not support a job's time zone.
  await tab.evaluate(`globalThis.formatted = Object.getOwnPropertyDescriptor(Intl.DateTimeFormat.prototype, 'format');
    Object.defineProperty(Intl.DateTimeFormat.prototype, 'format', { get() { throw new RangeError('Invalid time zone') } }); null`);

  await tab.getByRole('link', { name: 'Runs', exact: true }).click();
  await tab.getByRole('heading', { name: 'This page cannot be shown' }).waitFor();
  await tab.evaluate("Object.defineProperty(Intl.DateTimeFormat.prototype, 'format', globalThis.formatted); null");
  await tab.getByRole('link', { name: 'Jobs', exact: true }).click();

  await tab.getByRole('link', { name: 'backup', exact: true }).waitFor();
});

test('the run finder suggests jobs for a case-insensitive part of the name, and counting by job reveals rare jobs', async () => {
  const tab = await openTab('runs?group=job');
  await tab.locator('.counts a').filter({ hasText: 'backup' }).waitFor();

  await tab.getByLabel('Search, or add a filter').fill('MEND');
  await tab.getByRole('option', { name: 'job: mended' }).click();

  const jobs = async () =>
    String(
      await tab.evaluate(
        "[...new Set([...document.querySelectorAll('.run-rows td.key b')].map((cell) => cell.textContent))].join()",
      ),
    );
  await until('only that job is listed', async () => ((await jobs()) === 'mended' ? true : undefined));
});

test('a run blocked by another run of its job shows the reason', async () => {
  const run = await until('a run is queued', async () => {
    const { body } = await node.call('GET', '/v1/runs?job=one-by-one&state=pending');
    return (body['items'] as readonly { readonly id: string }[])[0];
  });

  const tab = await openTab(`jobs/one-by-one/runs/${run.id}`);

  await tab.getByText(/for other runs of the job to finish\. /).waitFor();
});

test('a missing worker is shown on the overview, in the run list and on the job page', async () => {
  await node.call('POST', '/v1/jobs', {
    body: { name: 'resize', schedule: '@manually', executor: 'worker', targets: 1 },
  });
  await node.call('POST', '/v1/jobs/resize/run?wait=false');
  const reason = 'no worker program was connected for the job';

  const overview = await openTab('');
  await overview.getByRole('row', { name: new RegExp(`^resize waiting .*${reason}`) }).waitFor();
  for (const path of ['runs?job=resize', 'jobs/resize']) {
    const tab = await openTab(path);
    await tab.locator('td.why').filter({ hasText: reason }).waitFor();
    const width = await tab.evaluate("document.querySelector('td.why').getBoundingClientRect().width");
    assert.ok(Number(width) > 100, `${path}: ${width} px`);
  }
});

test("an unscheduled job's page shows its next delayed run", async () => {
  await node.call('POST', '/v1/jobs', { body: { name: 'remind', schedule: '@manually', command: 'true', targets: 1 } });
  const tab = await openTab('jobs/remind');
  await tab.getByText(/^Only on demand, /).waitFor();
  assert.doesNotMatch(String(await tab.evaluate('document.body.textContent')), /No future runs/);

  await node.call('POST', '/v1/jobs/remind/run', { body: { delay: '2d' } });

  await tab
    .locator('.head p')
    .filter({ hasText: /^Only on demand, .* Next: / })
    .getByRole('link', { name: 'delayed run' })
    .click();
  await tab
    .getByRole('row', { name: /delayed until .*\d/ })
    .getByRole('link', { name: 'remind' })
    .click();
  await tab.getByText(/^Waiting until [^Z]*\. Requested (by |via API)/).waitFor();
});

test('while the only server is down, the page does not claim that jobs keep running', async () => {
  const tab = await openTab('nodes');
  await tab.getByRole('heading', { name: 'All nodes online' }).waitFor();
  // Chromium is offline on a machine that has only a loopback interface.
  await tab.evaluate("Object.defineProperty(navigator, 'onLine', { value: true }); null");

  await node.stop();

  await tab.getByText(/It is the only server, so no runs start until it is back/).waitFor();
  assert.doesNotMatch(String(await tab.evaluate('document.body.textContent')), /Jobs keep running/);
});
