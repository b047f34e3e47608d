/** Requests that are stored in several log entries, on a real server. */
import assert from 'node:assert/strict';
import type { Backend } from '../../src/api/backend.ts';
import { test } from '../helpers/slow.ts';
import { at } from './http-transport.ts';
import { VirtualCluster } from './virtual-cluster.ts';

type Result = Awaited<ReturnType<Backend['submit']>>;

const OVERLOADED: Result = { type: 'failed', code: 'overloaded', message: 'too many requests' };
const REFUSED: Result = { type: 'refused', code: 'conflict', message: 'not now' };
/** 600 KB in 200,000 characters. */
const MULTIBYTE_RUNS = Array(20).fill({ payload: '語'.repeat(10_000) });
const jobs = (count: number) =>
  Array.from({ length: count }, (_, n) => ({ name: `job-${n}`, schedule: '@manually', command: 'true' }));

async function start() {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const call = async (method: string, url: string, body?: unknown, headers: Record<string, string> = {}) =>
    (await cluster.send([{ method, url, body, headers }]))[0] ?? assert.fail();
  await call('PUT', '/v1/queues/mail', {});
  const backend = cluster.server.running?.backend ?? assert.fail();
  /** Lets `skipped` submissions through, then passes the next submission to `replace`. */
  const intercept = (skipped: number, replace: (submit: () => Promise<Result>) => Result | Promise<Result>): void => {
    const submit = backend.submit.bind(backend);
    let count = 0;
    backend.submit = async (...args) => (count++ === skipped ? replace(() => submit(...args)) : submit(...args));
  };
  const waiting = async () => at((await call('GET', '/v1/queues/mail?consistent=true')).json, 'waiting');
  const failRuns = async () => {
    cluster.fateOf = () => ({ runMs: 0, outcome: 'failed', outputBytes: 0 });
    await call('PUT', '/v1/jobs', jobs(2));
    for (const { name } of jobs(2)) await call('POST', `/v1/jobs/${name}/run`, { payload: 1 });
  };
  return { call, intercept, waiting, failRuns };
}

for (const url of ['/v1/jobs/mail/runs', '/v1/queues/mail/runs']) {
  test(`${url} splits a large request into log entries by size in bytes, not characters`, async () => {
    const { call, waiting } = await start();

    const { status, json } = await call('POST', url, { runs: MULTIBYTE_RUNS });

    assert.deepEqual([status, at(json, 'refused'), await waiting()], [202, 0, 20]);
  });

  test(`${url} reports its partial progress when the cluster is overloaded, and repeating the request completes it`, {
    slow: true,
  }, async () => {
    const { call, intercept, waiting } = await start();
    intercept(1, () => OVERLOADED);

    const { status, text } = await call('POST', url, { runs: MULTIBYTE_RUNS });

    const [, count, id = ''] = /first (\d+) of 20 runs .* request ID (\S+)/.exec(text) ?? [];
    assert.deepEqual([status, Number(count)], [504, await waiting()]);
    const repeatedReply = await call('POST', url, { runs: MULTIBYTE_RUNS }, { 'idempotency-key': id });
    assert.deepEqual([repeatedReply.status, await waiting()], [202, 20]);
  });
}

test('a bulk save that fails partway reports the jobs that were already saved', { slow: true }, async () => {
  const { call, intercept } = await start();

  intercept(1, () => REFUSED);
  const refused = await call('PUT', '/v1/jobs', jobs(51));
  intercept(1, () => OVERLOADED);
  const interrupted = await call('PUT', '/v1/jobs', jobs(51));

  assert.deepEqual([at(refused.json, '49.outcome'), at(refused.json, '50.outcome')], ['created', 'refused']);
  assert.equal(interrupted.status, 504);
  assert.match(interrupted.text, /50 of 51 jobs were saved/);
});

test('a Dkron restore reports the jobs that it saved before it failed', async () => {
  const { call, intercept } = await start();
  const file = JSON.stringify(jobs(2).map((job) => ({ ...job, success_count: 1 })));
  intercept(1, () => REFUSED);

  const { text } = await call(
    'POST',
    '/v1/restore',
    `--x\r\nContent-Disposition: form-data; name="file"\r\n\r\n${file}\r\n--x--\r\n`,
  );

  assert.match(text, /2 of 2 jobs were saved/);
});

test('a replay reports the runs that it created before the disks filled', async () => {
  const { call, intercept, failRuns } = await start();
  await failRuns();
  intercept(1, () => ({ type: 'failed', code: 'storage-low', message: 'the disks are full' }));

  const { status, json } = await call('POST', '/v1/runs/again');

  assert.deepEqual(
    [status, typeof at(json, 'items.0.id'), at(json, 'items.1.problem.code')],
    [202, 'string', 'storage-low'],
  );
});

test('a bulk retry reports the runs that it retried even if its token is revoked during the write', async () => {
  const { call, intercept, failRuns } = await start();
  await failRuns();
  const token = String(at((await call('POST', '/v1/tokens/box', { role: 'operator' })).json, 'token'));
  intercept(1, (submit) => submit().finally(() => call('DELETE', '/v1/tokens/box')));

  const { status, json } = await call('POST', '/v1/queues/job-0/failures/retry?all=true', undefined, {
    authorization: `Bearer ${token}`,
  });

  assert.deepEqual([status, at(json, 'retried')], [200, 1]);
});
