/** No sentence in the web UI shows an RFC 3339 timestamp, and the user's own text stays as it is. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { missScheduledTime } from '../helpers/blocked-runs.ts';
import { type DevNode, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { type Browser, closeTabs, startBrowser, type Tab } from './browser.ts';
import { crawlForRawTimes, rawTimesIn } from './raw-times.ts';

/** Occurs only in the user's own text. */
const OWN_TIME = '1999-12-31T23:59:58Z';
const FUTURE = '2090-01-02T03:04:00Z';
let browser: Browser;
let node: DevNode;

before(async () => {
  const args = ['--backup-dir', join(await temporaryDirectory(), 'backups'), '--backup-continuous'];
  [browser, node] = await Promise.all([startBrowser(), startDevNode({ args })]);
  await saveJob('once', { schedule: `@at ${FUTURE}` });
  await saveJob('held', { schedule: '* * * * * *' });
  await call('POST', 'jobs/held/pause?until=2d&reason=maintenance');
  await saveJob('late', { schedule: '* * * * * *', tags: { role: 'none' }, must_start_within: '1s' });
  await saveJob('extract', { schedule: '@every 1h from 2020-01-01T00:30:00Z' });
  await saveJob('load', { parent_job: 'extract', command: `echo "${OWN_TIME} disk is full"; exit 3` });
  await call('POST', 'jobs/extract/run');
  await call('PUT', 'queues/mail', {});
  await call('POST', 'jobs/mail/run?wait=false', { delay: '2d', payload: { why: OWN_TIME } });
  await saveJob('gone', { schedule: '@hourly' });
  await call('DELETE', 'jobs/gone');
  await missScheduledTime(node);
  await call('POST', 'jobs/backup/pause');
  await until('the workflow has failed', async () => {
    const { text } = await node.call('GET', '/v1/attention');
    return text.includes('failed-workflow') || undefined;
  });
  await call('POST', 'jobs/late/pause?until=1h');
});

afterEach(() => closeTabs(browser));

after(async () => {
  await browser?.close();
  await node?.stop();
});

async function call(method: string, path: string, body?: object): Promise<void> {
  const reply = await node.call(method, `/v1/${path}`, { body });
  assert.ok(reply.status < 300, reply.text);
}

function saveJob(name: string, fields: object): Promise<void> {
  return call('POST', 'jobs', { name, command: 'true', targets: 1, ...fields });
}

async function newTab(): Promise<Tab> {
  return (await browser.newContext({ timezoneId: 'Europe/Berlin' })).newPage();
}

test('no page of a node with problems shows a raw time, except in the user’s own text', async () => {
  const kindOf = (path: string): string => path.replace(/\?.*/, '').replace(/\d+-\w+-\w{12,}/, 'ID');

  const pages = await crawlForRawTimes(await newTab(), `${node.url}/ui/`, ['', 'deleted', 'admin'], kindOf);

  const times = [...pages].flatMap(([path, texts]) => texts.map((text) => `/${path}: ${text}`));
  assert.deepEqual(
    times.filter((text) => !text.includes(OWN_TIME)),
    [],
  );
  assert.ok(times.some((text) => text.startsWith('/: ') && text.includes(`${OWN_TIME} disk is full`)));
  const kinds = [...pages.keys()].map(kindOf);
  for (const kind of ['cluster', 'queues/mail', 'jobs/once/edit', 'jobs/backup/runs/ID', 'workflows/ID'])
    assert.ok(kinds.includes(kind), `${kind} is not among ${kinds}`);
});

test('cluster problems are shown in local time, but the commands in them can still be copied', async () => {
  const { body: cluster } = await node.call('GET', '/v1/cluster');
  const [text, command] = [`backups ended at ${FUTURE}`, `carillon restore /backups --as-of ${FUTURE}`];
  const problems = [{ kind: 'failed-backup', subject: '', text, advice: `Before ${FUTURE}, run ${command}` }];
  const tab = await newTab();
  await tab.route(/\/v1\/cluster$/, (route) => route.fulfill({ json: { ...cluster, problems, issues: [text] } }));

  await tab.goto(`${node.url}/ui/`);
  await tab.getByText(`2090, 04:04, run ${command}`).waitFor();
  const onOverview = await rawTimesIn(tab);
  await tab.goto(`${node.url}/ui/cluster`);
  await tab.getByText('Backups are failing.').waitFor();

  assert.deepEqual(
    [...onOverview, ...(await rawTimesIn(tab))].filter((shown) => !shown.includes(OWN_TIME)),
    [],
  );
});

test('the errors and warnings of writes are shown in local time', async () => {
  const tab = await newTab();
  await tab.route(/\/v1\/pause/, (route) =>
    route.fulfill({ status: 409, json: { detail: `refused until ${FUTURE}` } }),
  );
  await tab.route(/\/take\?/, (route) =>
    route.fulfill({ headers: { 'Carillon-Warning': `it ends at ${FUTURE}` }, json: {} }),
  );
  await tab.goto(`${node.url}/ui/`);

  await tab.getByRole('button', { name: /^Acknowledge: extract/ }).click();
  await tab.getByRole('button', { name: 'Pause all …' }).click();
  await tab.getByRole('dialog').getByRole('button', { name: 'Pause', exact: true }).click();

  await tab.getByText(/it ends at .* 2090, 04:04/).waitFor();
  await tab.getByText(/refused until .* 2090, 04:04/).waitFor();
});

test("a toast shows the server's times in local time, and leaves the user's own text as it is", async () => {
  await call('PUT', 'queues/mail/schedules', { schedules: [{ key: OWN_TIME, schedule: '@yearly' }] });
  const tab = await newTab();
  await tab.route(/\/take\?/, (route) => route.fulfill({ status: 409, json: { detail: `refused until ${FUTURE}` } }));
  await tab.goto(`${node.url}/ui/`);

  await tab
    .getByRole('button', { name: /^Acknowledge: / })
    .first()
    .click();
  await tab.locator('.notice', { hasText: '2090, 04:04' }).waitFor();
  await tab.goto(`${node.url}/ui/queues/mail`);
  await tab.locator('.queue-schedules summary', { hasText: OWN_TIME }).click();
  await tab.getByRole('button', { name: 'Remove schedule' }).click();
  await tab.getByRole('button', { name: 'Remove', exact: true }).click();

  await tab.getByText(`The schedule ${OWN_TIME} was removed.`).waitFor();
});
