import assert from 'node:assert/strict';
import type { KeptFailures } from '../../../src/api/failures/schemas.ts';
import { test } from '../../helpers/slow.ts';
import { at, type Reply } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const FAILURES_URL = '/v1/queues/mail/failures';
const HOUR_MS = 3_600_000;

/** No worker connects, so each run is missed after a second. */
async function setup(fields: object = {}) {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const call = async (method: string, url: string, body?: unknown, headers: Record<string, string> = {}) =>
    (await cluster.send([{ method, url, body, headers }]))[0] as Reply;
  const put = async (overrides: object): Promise<void> => {
    const job = { name: 'mail', schedule: '@manually', timezone: 'Asia/Tokyo', executor: 'worker', start_within: '1s' };
    const { status, text } = await call('POST', '/v1/jobs', { ...job, ...overrides });
    assert.ok(status < 300, text);
  };
  const fail = async (runs: readonly object[]): Promise<readonly string[]> => {
    const { json } = await call('POST', '/v1/jobs/mail/runs', { runs });
    await call('GET', `/v1/batches/${at(json, 'batch')}?wait=50s`);
    return (at(json, 'runs') as readonly { id: string }[]).map(({ id }) => id);
  };
  const list = async (query = '') => (await call('GET', `${FAILURES_URL}?${query}`)).json as unknown as KeptFailures;
  const advance = async (ms: number): Promise<void> => {
    cluster.jump(ms);
    await cluster.runFor(20_000);
  };
  await put(fields);
  return { cluster, call, put, fail, list, advance };
}

function payloads(count: number): readonly object[] {
  return Array.from({ length: count }, (_, payload) => ({ payload }));
}

test('a bulk retry retries each failed run only once, even if the retries fail too and the request is repeated', {
  slow: true,
}, async () => {
  const { cluster, call, fail, list } = await setup();
  const failed = await fail(payloads(450));
  const retry = () => call('POST', `${FAILURES_URL}/retry?all=true`, undefined, { 'idempotency-key': 'one' });

  const first = await retry();
  await cluster.runFor(20_000);
  const second = await retry();

  const { count, groups, items } = await list();
  assert.deepEqual([first.status, at(first.json, 'retried'), at(first.json, 'next')], [200, 450, null]);
  assert.deepEqual([at(second.json, 'retried'), count, groups[0]?.error], [0, 450, 'missed: no-target']);
  assert.ok(items.length === 100 && items.every(({ run }) => !failed.includes(run)));
  const { json: audit } = await call('GET', '/v1/audit?runs=true');
  assert.match(JSON.stringify(audit), /"queue-retry"/);
});

test('failures are selected by group, time, key or run', { slow: true }, async () => {
  const { cluster, call, fail, list, advance } = await setup();
  await fail([{ payload: 1, key: 'a' }, { payload: 2, concurrency_key: 'b' }, { payload: 3 }]);
  await advance(HOUR_MS);
  const [newest] = await fail(payloads(2));
  const { id } = (await list()).groups[0] ?? {};
  const filters = [`group=${id}`, 'group=none', 'since=30m', 'until=30m', 'key=a', 'key=b', `run=${newest}`];

  const counts = [];
  for (const filter of filters) counts.push(await list(filter).then(({ count, items }) => [count, items.length]));
  const discarded = await call('POST', `${FAILURES_URL}/discard?until=30m`);

  assert.deepEqual(
    counts,
    [5, 0, 2, 3, 1, 1, 1].map((count) => [count, count]),
  );
  assert.deepEqual(discarded.json, {
    job: 'mail',
    discarded: 3,
    resolved_until: '2026-01-01T12:30:30Z',
    remaining: 2,
    next: null,
  });
  assert.ok(cluster.replica.check());
});

test('a discard request removes no failed runs if its filter is missing, empty, misspelt or sent in the body', async () => {
  const { call, fail, list } = await setup();
  await fail(payloads(1));

  const statuses = [];
  for (const query of ['', 'all=false', 'since=1h&key=', 'all=true&grup=a'])
    statuses.push((await call('POST', `${FAILURES_URL}/discard?${query}`)).status);
  statuses.push((await call('POST', `${FAILURES_URL}/discard?all=true`, { key: 'a' })).status);

  assert.deepEqual([statuses, (await list()).count], [[400, 400, 400, 400, 400], 1]);
});

test('a bulk retry reports when the backlog is full, and can be resumed from the returned cursor', {
  slow: true,
}, async () => {
  const { call, put, fail } = await setup();
  await fail(payloads(5));
  await put({ start_within: '1h', max_backlog: 3 });

  const { json } = await call('POST', `${FAILURES_URL}/retry?all=true`);
  const resumeUrl = `${FAILURES_URL}/retry?all=true&cursor=${at(json, 'next')}`;
  const whileFull = await call('POST', resumeUrl);
  await put({ start_within: '1h' });
  const last = await call('POST', resumeUrl);

  assert.deepEqual([at(json, 'retried'), at(json, 'remaining'), at(json, 'problem.code')], [3, 2, 'overloaded']);
  assert.equal(whileFull.status, 429);
  assert.deepEqual(last.json, { job: 'mail', retried: 2, skipped: 0, remaining: 0, next: null });
});

test('one failed run can be retried by its id even without a payload, but only once', async () => {
  const { cluster, call } = await setup();
  const id = at((await call('POST', '/v1/jobs/mail/run?wait=false')).json, 'run.id');
  const beforeFailure = await call('POST', `${FAILURES_URL}/retry?run=${id}`);
  await cluster.runFor(20_000);

  const first = await call('POST', `${FAILURES_URL}/retry?run=${id}`);
  const second = await call('POST', `${FAILURES_URL}/retry?run=${id}`);

  const retry = at((await call('GET', `/v1/runs/${id}`)).json, 'retried_as');
  assert.deepEqual([beforeFailure.status, at(first.json, 'retried'), at(second.json, 'retried')], [409, 1, 0]);
  assert.deepEqual([typeof retry, at(first.json, 'run'), at(second.json, 'run')], ['string', retry, retry]);
});

test('`run again` replays failed runs that are no longer in the run history, except discarded runs and runs whose key is in use', {
  slow: true,
}, async () => {
  const { call, put, fail, list, advance } = await setup();
  const failed = await fail([{ payload: 'old', key: 'k' }, ...payloads(249)]);
  await advance(2 * HOUR_MS);
  await put({ start_within: '1h' });
  await call('POST', `${FAILURES_URL}/discard?run=${failed.at(-1)}`);
  await call('POST', '/v1/jobs/mail/run?wait=false', { payload: 'new', key: 'k' });

  const { json } = await call('POST', '/v1/runs/again?job=mail&limit=1000');

  const items = at(json, 'items') as readonly { of: string; id?: string }[];
  const refused = items.filter(({ id }) => id === undefined).map(({ of }) => of);
  assert.deepEqual([items.length, refused, (await list()).count], [249, [failed[0]], 1]);
});

test('`run again` reports how many failed runs in the requested period were dropped by the retention limit', async () => {
  const { call, fail, list, advance } = await setup({ keep_runs: 2, keep_failures: 4, keep_results_for: '0s' });
  await fail(payloads(7));
  await advance(HOUR_MS);

  const recent = await call('POST', '/v1/runs/again?job=mail&since=1m');
  const all = await call('POST', '/v1/runs/again');

  assert.equal(at(recent.json, 'dropped'), undefined);
  assert.deepEqual([at(all.json, 'dropped.0.job'), at(all.json, 'dropped.0.count')], ['mail', 3]);
  assert.equal((await list()).dropped, 3);
});

test('failed runs expire even if their job is idle, and the API distinguishes an expired run from an unknown run', async () => {
  const { call, fail, list, advance } = await setup({ keep_runs: 1, keep_failures_for: '1h' });
  const failed = await fail(payloads(4));
  const [oldest = ''] = (await list()).items.map(({ run }) => run).slice(-1);

  await advance(2 * HOUR_MS);

  const { count, expired } = await list();
  const problems = [];
  for (const path of [oldest, `${oldest}/logs`, oldest.replace(/^[^-]+/, 'z')]) {
    const { status, json } = await call('GET', `/v1/runs/${path}`);
    problems.push([status, at(json, 'code'), at(json, 'reason')]);
  }
  assert.deepEqual([count, expired, failed.includes(oldest)], [0, 4, true]);
  assert.deepEqual(problems, [
    [404, 'not-found', 'expired'],
    [404, 'not-found', 'expired'],
    [404, 'not-found', 'unknown-name'],
  ]);
});

test('deleting a job reports the failed runs that were retained for it', async () => {
  const { call, fail } = await setup();
  await fail(payloads(3));

  const { json, headers } = await call('DELETE', '/v1/jobs/mail');

  assert.equal(at(json, 'deleted_failures'), 3);
  assert.equal(headers['carillon-warning'], 'deleting job mail has discarded 3 failed runs');
  assert.match((await call('GET', '/v1/audit')).text, /"failed"/);
});
