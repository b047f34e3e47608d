/** Repairs that race with each other, or with retention. */
import assert from 'node:assert/strict';
import { DiskReader } from '../../../src/api/state/disk-reader.ts';
import { test } from '../../helpers/slow.ts';
import { at, type Reply } from '../http-transport.ts';
import { workflowFixture } from '../workflow-fixture.ts';

const [EARLIER, TIME] = ['2026-01-01T11:30:00Z', '2026-01-01T12:30:00Z'];
const [RUN, BACKFILL] = ['/v1/jobs/bill/run?wait=false', '/v1/jobs/bill/backfills'];
const warningOf = (reply: Reply | undefined) => String(reply?.headers['carillon-warning'] ?? '');

/** The job has run for `TIME`. */
async function setup(outcome: 'failed' | 'succeeded', keptRuns = 1) {
  const fixture = await workflowFixture({
    bill: { schedule: '30 * * * *', keep_runs: keptRuns, keep_results_for: '0s' },
  });
  const { cluster, failing, call } = fixture;
  if (outcome === 'failed') failing.add('bill');
  cluster.crash(cluster.server);
  cluster.jump(Date.parse(TIME) - cluster.nowMs);
  await cluster.start();
  await cluster.runFor(2_000);
  const post = async (url: string, body?: object, headers?: Record<string, string>) => {
    const reply = await call('POST', url, body, headers);
    await cluster.runFor(500);
    return reply;
  };
  return { ...fixture, post };
}

test('a plain backfill warns of a repair that wins the race for its time', { slow: true }, async () => {
  const { cluster, slow } = await setup('failed');
  slow.add('bill');

  const [, backfill] = await cluster.send([
    { method: 'POST', url: '/v1/runs/retry?job=bill' },
    { method: 'POST', url: BACKFILL, body: { times: [TIME] } },
  ]);

  assert.match(warningOf(backfill), /already/);
});

test('missing spares a success that its own runs displace, and warns once the result is unknown', {
  slow: true,
}, async () => {
  const { cluster, post } = await setup('succeeded');

  await post(BACKFILL, { times: [EARLIER, TIME], missing: true });

  assert.equal(cluster.replica.runIds.length, 2);
  assert.match((await post(`${BACKFILL}/check`, { times: [TIME], missing: true })).text, /no longer kept/);
  assert.match(warningOf(await post(`${RUN}&missing=true`, { scheduled_at: TIME })), /no longer kept/);
});

test('repeating a request whose run is gone warns, but cancelling the new run does not', { slow: true }, async () => {
  const { post } = await setup('succeeded');
  const key = { 'idempotency-key': 'order' };
  const first = at((await post(RUN, {}, key)).json, 'run.id');
  await post(RUN);

  const again = await post(`${RUN}&again=${first}`, {}, key);

  assert.match(warningOf(again), /no longer kept/);
  assert.equal(warningOf(await post(`/v1/runs/${at(again.json, 'run.id')}/stop`)), '');
});

test('a bulk workflow retry spares a missed root that succeeded in a cancelled backfill', { slow: true }, async () => {
  const jobs = { bill: { schedule: '30 * * * *', catch_up: 'none' }, send: { after: 'bill' } };
  const { cluster, slow, start, ok } = await workflowFixture(jobs);
  cluster.crash(cluster.server);
  cluster.jump(3_000_000);
  await cluster.start();
  await cluster.runFor(2_000);
  slow.add('send');
  const backfill = await start('bill', { scheduled_at: TIME });
  await cluster.runFor(500);
  await ok('POST', `/v1/workflows/${backfill}/cancel`);
  await cluster.runFor(20_000);

  const retried = await ok('POST', '/v1/jobs/bill/workflows/retry?date=2026-01-01');

  assert.equal(at(retried, 'items.0.superseded_by'), backfill);
});

test('a workflow retry warns of a step that succeeded while it was being cancelled', { slow: true }, async () => {
  const { cluster, start, ok, call } = await workflowFixture({ bill: {}, send: { after: 'bill' } });
  cluster.fateOf = () => ({ runMs: 900, outcome: 'succeeded', outputBytes: 0 });
  const id = await start('bill');
  await cluster.runFor(300);
  await ok('POST', `/v1/workflows/${id}/cancel`);
  await cluster.runFor(1_000);

  assert.match(warningOf(await call('POST', `/v1/workflows/${id}/retry`)), /runs twice/);
});

test('the start of a backfill examines its times once, in several turns', { slow: true }, async (context) => {
  const { cluster, call } = await setup('succeeded');
  const times = Array.from({ length: 500 }, (_, at) => new Date(Date.parse(TIME) - at * 3_600_000).toISOString());
  const reruns = context.mock.method(cluster.context.backend.backfills, 'reruns');
  const { get } = DiskReader.prototype;
  let [reads, readsMax] = [0, 0];
  context.mock.method(DiskReader.prototype, 'get', function (this: DiskReader, key: string) {
    if (key.startsWith('job/') && reads++ === 0) setImmediate(() => (reads = 0));
    readsMax = Math.max(readsMax, reads);
    return get.call(this, key);
  });

  await call('POST', BACKFILL, { times });

  assert.deepEqual([reruns.mock.callCount(), readsMax < times.length], [1, true]);
});

for (const outcome of ['succeeded', 'failed'] as const)
  test(`a failed workflow run needs attention unless a concurrent one succeeded: ${outcome}`, {
    slow: true,
  }, async () => {
    const { cluster, call, ok } = await workflowFixture({ bill: { schedule: '30 * * * *' }, send: { after: 'bill' } });
    for (const root of ['succeeded', 'failed'] as const) {
      cluster.fateOf = ({ job }) => ({
        runMs: job === 'bill' ? 900 : 0,
        outcome: job === 'bill' ? root : outcome,
        outputBytes: 0,
      });
      await call('POST', RUN, { scheduled_at: EARLIER });
      await cluster.runFor(300);
    }
    await cluster.runFor(5_000);

    assert.equal(at(await ok('GET', '/v1/runs?job=bill&state=failed'), 'items.0.repair.state'), 'done');
    const problems = at(await ok('GET', '/v1/attention'), 'items') as { kind: string }[];
    assert.equal(
      problems.some(({ kind }) => kind === 'failed-workflow'),
      outcome === 'failed',
    );
  });
