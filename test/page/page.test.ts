/** End-to-end tests of the web UI, in a real browser on a real cluster. */
import assert from 'node:assert/strict';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, before, test } from 'node:test';
import type { Cluster } from '../helpers/cluster.ts';
import { startDevNode, until } from '../helpers/dev-node.ts';
import { accessibilityViolations } from './accessibility.ts';
import { type Browser, startBrowser, type Tab } from './browser.ts';
import { startDemo } from './demo.ts';

let browser: Browser;
let cluster: Cluster;

before(async () => {
  [browser, cluster] = await Promise.all([startBrowser(), startDemo()]);
});

after(async () => {
  await browser?.close();
  await cluster?.close();
});

/** Opens a tab on a follower, so that the leader can be killed, and collects page errors. */
async function openTab(path = ''): Promise<{ readonly tab: Tab; readonly errors: string[]; readonly origin: string }> {
  const leader = await cluster.leader();
  const [, server] = [...cluster.servers].find(([name]) => name !== leader) ?? [];
  const origin = server?.url ?? '';
  const tab = await (await browser.newContext()).newPage();
  const errors: string[] = [];
  tab.on('pageerror', ({ message }) => errors.push(message));
  tab.on('request', (request) => {
    if (!request.url().startsWith(origin) && !request.url().startsWith('blob:'))
      errors.push(`requested ${request.url()}`);
  });
  await tab.goto(`${origin}/ui/${path}`);
  return { tab, errors, origin };
}

test('a job created in the editor fires, and its output is shown live', async () => {
  const { tab, errors } = await openTab('new');

  await tab.getByLabel('Name', { exact: true }).fill('count');
  await tab.getByLabel('Schedule', { exact: true }).fill('61 * * * *');
  await tab.getByText(/Allowed: .*59/).waitFor();
  await tab.getByLabel('Schedule', { exact: true }).fill('* * * * * *');
  await tab.getByText(/^Every second \(.*\)\.$/).waitFor();
  await tab.getByLabel('Command', { exact: true }).fill('for n in 1 2 3 4 5 6; do echo "line $n"; sleep 0.5; done');
  await tab.getByRole('button', { name: 'Save', exact: true }).click();
  await tab.getByRole('heading', { name: 'count', exact: true }).waitFor();
  await tab.locator('.history').getByRole('link').first().waitFor();
  await tab.getByRole('button', { name: 'Run now' }).click();
  await tab.locator('.log-line').filter({ hasText: 'line 1' }).waitFor();
  await tab.getByText('Running').first().waitFor();
  await tab.locator('.log-line').filter({ hasText: 'line 6' }).waitFor();

  await tab.getByText('Succeeded').first().waitFor();
  assert.deepEqual(errors, []);
});

test("a link to Dkron's web UI, as in its emails, opens the job", async () => {
  const { tab, errors, origin } = await openTab('nodes');

  await tab.goto(`${origin}/#/jobs/reindex-search/show/executions`);

  await tab.getByRole('heading', { name: 'reindex-search', exact: true }).waitFor();
  assert.equal(tab.url(), `${origin}/ui/jobs/reindex-search`);
  assert.deepEqual(errors, []);
});

test('a run can be cancelled', async () => {
  const body = { name: 'sleeper', schedule: '@manually', command: 'echo begun; sleep 600', targets: 1 };
  await cluster.call('POST', '/v1/jobs', { body, status: 201 });
  const { tab } = await openTab('jobs/sleeper');

  await tab.getByRole('button', { name: 'Run now' }).click();
  await tab.locator('.log-line').filter({ hasText: 'begun' }).waitFor();
  await tab.getByRole('button', { name: 'Cancel run', exact: true }).click();

  await tab.getByText('Cancelled').first().waitFor();
});

test("a job's missed times can be backfilled", async () => {
  const body = { name: 'gone', schedule: '* * * * * *', command: 'date', targets: 1, start_within: '1s' };
  await cluster.call('POST', '/v1/jobs', { body: { ...body, tags: { role: 'nowhere' } }, status: 201 });
  await until('a scheduled run is missed', async () => {
    const { body: job } = await cluster.call('GET', '/v1/jobs/gone', { status: 200 });
    return job['missed'] ?? undefined;
  });
  await cluster.call('POST', '/v1/jobs', { body, status: 201 });
  const { tab } = await openTab('jobs/gone');

  await tab.getByRole('button', { name: 'More' }).click();
  await tab.getByRole('button', { name: 'Backfill …' }).click();
  await tab.getByRole('button', { name: /^Start [1-9]/ }).click();

  await tab
    .getByText(/backfill for/)
    .first()
    .waitFor();
  await cluster.call('DELETE', '/v1/jobs/gone', { status: 200 });
});

test('the overview shows a job that was paused after failures as paused, with no next run', async () => {
  const body = { name: 'failing', schedule: '* * * * * *', command: 'exit 9', targets: 1, pause_after: 2 };
  await cluster.call('POST', '/v1/jobs', { body, status: 201 });
  const { tab } = await openTab();

  const problem = tab.locator('.need').filter({ hasText: /^failing .*The latest run failed/ });
  await problem.filter({ hasText: 'Paused until resumed: 2 failed runs in a row.' }).waitFor();

  assert.doesNotMatch((await problem.textContent()) ?? '', /Next run/);
  await cluster.call('DELETE', '/v1/jobs/failing', { status: 200 });
});

test('user-supplied HTML is shown as text', async () => {
  const html = '<img src="/none" onerror="globalThis.isFooled = true">';
  const body = { name: 'html', displayname: html, schedule: '@manually', command: `echo '${html}'`, targets: 1 };
  await cluster.call('POST', '/v1/jobs', { body: { ...body, metadata: { html } }, status: 201 });
  const { tab } = await openTab('jobs/html');

  await tab.getByRole('heading', { name: html }).waitFor();
  await tab.getByRole('button', { name: 'Run now' }).click();
  await tab.locator('.log-line').filter({ hasText: html }).waitFor();

  assert.equal(await tab.evaluate('globalThis.isFooled'), undefined);
});

test('no page has a serious accessibility violation', async () => {
  const { tab, origin } = await openTab();
  const run = await until('something has run', async () => {
    const { body } = await cluster.call('GET', '/v1/runs?limit=1', { status: 200 });
    return (body['items'] as readonly { readonly id: string; readonly job: string }[])[0];
  });
  const pages = ['', 'jobs', 'jobs/ping-partners', `jobs/${run.job}/runs/${run.id}`, 'new', 'jobs/ping-partners/edit'];

  for (const path of [...pages, 'runs', 'upcoming', 'nodes', 'cluster']) {
    await tab.goto(`${origin}/ui/${path}`);
    await tab.locator('.card:visible').first().waitFor();
    assert.deepEqual(await accessibilityViolations(tab), [], path);
  }
});

test('the web UI works behind a proxy with a path prefix', async () => {
  const { url } = cluster.anyServer;
  const proxy = createServer((incoming, outgoing) => {
    const path = (incoming.url ?? '').replace(/^\/tools\/bells/, '');
    const { method, headers } = incoming;
    const upstream = request(new URL(path, url), { method, headers: { accept: headers.accept } }, (response) => {
      outgoing.writeHead(response.statusCode ?? 502, response.headers);
      response.pipe(outgoing);
    });
    upstream.on('error', () => outgoing.destroy());
    incoming.pipe(upstream);
  });
  await new Promise<void>((resolve) => {
    proxy.listen(0, '127.0.0.1', resolve);
  });
  const tab = await (await browser.newContext()).newPage();

  await tab.goto(`http://127.0.0.1:${(proxy.address() as AddressInfo).port}/tools/bells/`);
  await tab.getByRole('link', { name: 'Jobs', exact: true }).click();
  await tab.getByRole('link', { name: 'ping-partners', exact: true }).click();
  await tab.getByRole('heading', { name: 'ping-partners' }).waitFor();

  assert.match(tab.url(), /\/tools\/bells\/ui\/jobs\/ping-partners$/);
  await tab.goto(tab.url());
  await tab.getByRole('heading', { name: 'ping-partners' }).waitFor();
  proxy.closeAllConnections();
  proxy.close();
});

test('changes appear immediately, and an idle page sends no requests', async () => {
  const node = await startDevNode();
  const saveJob = (name: string) =>
    node.call('POST', '/v1/jobs', { body: { name, schedule: '@manually', command: 'true', targets: 1 } });
  const tab = await (await browser.newContext()).newPage();
  const requests: string[] = [];
  tab.on('request', (request) => requests.push(new URL(request.url()).pathname));
  await saveJob('first');
  await tab.goto(`${node.url}/ui/jobs`);
  await tab.getByRole('link', { name: 'first', exact: true }).waitFor();
  assert.equal(requests.filter((path) => path === '/v1/events').length, 1);
  // Wait for the refresh that follows the start of the event stream.
  await tab.waitForTimeout(5_000);
  requests.length = 0;

  // Without the event stream, the page would poll every two seconds.
  await tab.waitForTimeout(5_000);
  assert.equal(requests.join(), '');
  await saveJob('second');
  await tab.getByRole('link', { name: 'second', exact: true }).waitFor();

  assert(requests.includes('/v1/jobs'));
  assert(!requests.includes('/v1/events'));
  await node.stop();
});

test('the page keeps updating without a reload when the leader dies', async () => {
  const { tab } = await openTab('cluster');
  const oldLeader = await cluster.leader();
  await tab.getByRole('heading', { name: `${oldLeader} is the leader` }).waitFor();
  await tab.evaluate('globalThis.isSame = true');

  await cluster.stop(oldLeader, 'SIGKILL');

  const leader = await cluster.leader();
  await tab.getByRole('heading', { name: `${leader} is the leader, 1 server is unreachable` }).waitFor();
  await tab.getByRole('link', { name: 'Runs', exact: true }).click();
  const newestRunTime = () => tab.locator('.run-rows td.time').first().textContent();
  const initialRunTime = await newestRunTime();
  await until('new runs are shown', async () => ((await newestRunTime()) === initialRunTime ? undefined : true));
  assert.equal(await tab.evaluate('globalThis.isSame'), true);
});
