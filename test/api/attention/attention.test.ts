/** `GET /v1/attention` lists the job problems that need an operator. A job's `take` route acknowledges its problem. */
import assert from 'node:assert/strict';
import type { RetryingRuns } from '../../../src/api/failures/schemas.ts';
import { problemsOf } from '../../../src/api/problems/rule.ts';
import type { Attention } from '../../../src/api/problems/schemas.ts';
import { figuresOf, QueueHistory, SAMPLE_MS } from '../../../src/api/queues/queue-history.ts';
import type { ServerBackend } from '../../../src/api/server-backend.ts';
import { createPromMetrics } from '../../../src/base/metrics/prom-metrics.ts';
import { refreshAttentionMetrics } from '../../../src/monitoring/telemetry/attention-metrics.ts';
import { refreshQueueMetrics } from '../../../src/monitoring/telemetry/queue-metrics.ts';
import { hasUnresolvedFailure, NEW_STATUS } from '../../../src/scheduler/state/model/status-row.ts';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { DIAMOND, workflowFixture } from '../workflow-fixture.ts';

const NIGHTLY = { ...DIAMOND, a: { schedule: '0 0 3 * * *' } };

async function setup(jobs: Record<string, object> = { idle: {} }) {
  const fixture = await workflowFixture(jobs);
  const { ok, cluster } = fixture;
  const read = async (query = '') => (await ok('GET', `/v1/attention?${query}`)) as Attention;
  return {
    ...fixture,
    read,
    backend: cluster.context.backend as ServerBackend,
    lines: async (query = '') => (await read(query)).items.map(({ job, kind, count }) => `${job} ${kind} ${count}`),
    async fill(name: string, length: number, fields: object = { command: 'true' }) {
      await ok('PUT', `/v1/queues/${name}`, fields);
      await ok('POST', `/v1/jobs/${name}/runs`, { runs: Array.from({ length }, (_, payload) => ({ payload })) });
    },
  };
}

test('a queue whose attempts all fail needs attention until its retries succeed', async () => {
  const { cluster, failing, fill, read, lines, ok } = await setup();
  failing.add('mail');
  await fill('mail', 8);

  await cluster.runFor(12_000);
  const {
    items: [item],
  } = await read();
  const retrying = (await ok(
    'GET',
    `/v1/queues/mail/retrying?group=${item?.group}&limit=3&sample=false`,
  )) as RetryingRuns;
  const otherGroup = await ok('GET', '/v1/queues/mail/retrying?group=00000000');
  const sample = (await ok('GET', '/v1/queues/mail/retrying?limit=3&sample=true')) as RetryingRuns;
  failing.clear();
  await cluster.runFor(10_000);

  assert.deepEqual(
    [item?.kind, item?.summary, item?.is_queue],
    ['failing-attempts', '16 attempts failed, 8 runs retrying', true],
  );
  assert.deepEqual(
    [retrying.groups.map(({ count }) => count), retrying.items.length, at(otherGroup, 'count')],
    [[8], 3, 0],
  );
  assert.deepEqual([sample.items, sample.count, sample.total, sample.is_cut], [retrying.items, 3, 8, true]);
  assert.deepEqual(await lines(), []);
});

test('a busy queue with an occasional retry needs no attention', { slow: true }, async () => {
  const { cluster, fill, lines, ok } = await setup();
  let attempts = 0;
  cluster.fateOf = () => ({ runMs: 1_000, outcome: ++attempts % 7 === 0 ? 'failed' : 'succeeded', outputBytes: 0 });
  await fill('mail', 120);

  for (let round = 0; round < 10; round += 1) {
    await cluster.runFor(2_000);
    assert.deepEqual(await lines(), []);
  }
  assert.ok(Number(at(await ok('GET', '/v1/jobs/mail'), 'error_count')) > 10);
});

test('the attention list counts failed runs exactly, sorts acknowledged problems last, and drops discarded failures', {
  slow: true,
}, async () => {
  const { cluster, failing, fill, read, lines, ok } = await setup({ backup: {} });
  failing.add('mail').add('backup');
  await fill('mail', 260, { command: 'true', retries: 0 });
  await ok('POST', '/v1/jobs/backup/run?wait=false');
  await cluster.runFor(10_000);

  const before = await lines();
  await ok('POST', '/v1/jobs/backup/take');
  const { items, ...counts } = await read('limit=1');
  await ok('POST', '/v1/queues/mail/failures/discard?all=true');

  assert.deepEqual(before, ['backup failed-run 1', 'mail unretried-failures 260']);
  assert.deepEqual([items.map(({ job }) => job), counts], [['mail'], { total: 2, jobs: 1, acknowledged: 1 }]);
  assert.deepEqual(await lines('job=mail'), []);
});

test('a backlog without workers needs attention after a minute, unless its queue is paused', {
  slow: true,
}, async () => {
  const { cluster, fill, lines, ok } = await setup();
  await fill('mail', 4, {});
  const initially = await lines();

  await cluster.runFor(61_000);
  const afterOneMinute = await lines();
  await ok('POST', '/v1/jobs/mail/pause');

  assert.deepEqual([initially, afterOneMinute, await lines()], [[], ['mail unattended-backlog 4'], []]);
});

test('a backlog is a problem if it grows for two minutes, or is ten minutes old and will not drain soon', () => {
  const isBehind = (minutes: number, growth: number): boolean =>
    problemsOf(
      { backlog: { count: 50, sinceMs: 0, run: 'run' } },
      { nowMs: minutes * 60_000, isDisabled: false, isPaused: false, blocker: () => 'slot', growth: () => growth },
    ).some(({ kind }) => kind === 'growing-backlog');

  assert.deepEqual([isBehind(2, 10), isBehind(10, 0), isBehind(10, -1)], [true, true, true]);
  assert.deepEqual([isBehind(1, 10), isBehind(9, 0), isBehind(10, -50)], [false, false, false]);
});

test('bursts caused by a rate limit do not affect whether a backlog is reported as a problem', () => {
  const problemCounts = (initial: number, arrivalsPerSecond: number, fromSecond: number): number[] => {
    let nowMs = 0;
    const history = new QueueHistory({ now: () => nowMs, monotonic: () => nowMs });
    const seen = new Set<number>();
    for (; nowMs < (fromSecond + 180) * 1_000; nowMs += 1_000) {
      const waiting = initial + (arrivalsPerSecond * nowMs) / 1_000 - 200 * Math.floor(nowMs / 61_000);
      const figures = { ...figuresOf(NEW_STATUS), waiting };
      history.track('uid', figures);
      if (nowMs % SAMPLE_MS === 0) history.sample(() => figures);
      const growth = (spanMs: number) => history.growth('uid', figures, spanMs);
      const backlog = { count: waiting, sinceMs: 0, run: 'run' };
      const problems = problemsOf(
        { backlog },
        { nowMs, isDisabled: false, isPaused: false, blocker: () => 'rate', growth },
      );
      if (nowMs >= fromSecond * 1_000) seen.add(problems.length);
    }
    return [...seen];
  };

  assert.deepEqual([problemCounts(500, 4, 120), problemCounts(9_000, 0, 600)], [[1], [1]]);
  assert.deepEqual([problemCounts(900, 1, 120), problemCounts(3_000, 0, 600)], [[0], [0]]);
});

test('when a scheduled or dependent run is missed because no node has a required tag, the problem reports that tag', async () => {
  const unplaceable = { tags: { role: 'none' }, start_within: '1s' };
  const { cluster, start, read } = await setup({
    a: {},
    child: { after: 'a', ...unplaceable },
    report: { schedule: '5 0 * * * *', ...unplaceable },
  });
  await start('a');
  await cluster.runFor(20_000);

  for (const job of ['report', 'child']) {
    const { items } = await read(`job=${job}`);
    assert.equal(items.find(({ kind }) => kind === 'missed')?.cause, 'no node matched the tag role=none', job);
  }
});

test('a missed scheduled time and a NATS stream that cannot be consumed are both listed as problems', async () => {
  const { cluster, backend, read } = await setup({
    orders: {},
    report: { schedule: '5 0 * * * *', tags: { role: 'none' }, start_within: '1s' },
  });
  const jobs = [{ name: 'orders', deliveries: [], natsProblem: 'stream not found' }];

  await cluster.settled(backend.submit({ requestId: 'one', bodyHash: '', intent: { type: 'note-deliveries', jobs } }));
  await cluster.runFor(20_000);

  const { items } = await read();
  assert.deepEqual(
    items.map(({ job, kind }) => `${job} ${kind}`),
    ['orders broken-source', 'report missed'],
  );
  assert.equal(items[0]?.cause, 'stream not found');
  assert.match(items[0]?.since ?? '', /^2026-01-01T12:00/);
});

test('a failed workflow run is listed as one problem, which is resolved by a retry but not by a backfill of an earlier date', {
  slow: true,
}, async () => {
  const { failing, run, get, read, lines, ok } = await setup(NIGHTLY);
  failing.add('b');
  const { id } = await run('a');
  await ok('POST', '/v1/jobs/a/take');
  failing.clear();

  const backfill = await run('a', { scheduled_at: '2025-12-01T18:00:00Z' });
  const [{ items, acknowledged }, failures] = [await read(), await ok('GET', '/v1/failures')];
  await ok('POST', `/v1/workflows/${id}/retry`);
  await get(id, 'wait=2s');

  assert.equal(backfill.state, 'succeeded');
  assert.deepEqual(
    items.map(({ job, summary, workflow, count, is_workflow }) => [job, summary, workflow, count, is_workflow]),
    [['a', 'the workflow run for 2026-01-01 failed at step b', id, 1, true]],
  );
  assert.deepEqual([acknowledged, at(failures, 'items.0.is_lasting')], [1, true]);
  assert.deepEqual(await lines(), []);
});

for (const [kind, body, isLasting] of [
  ['an older workflow run resolves', {}, false],
  ['a backfill of an earlier date does not resolve', { scheduled_at: '2025-12-01T18:00:00Z' }, true],
] as const)
  test(`a job's status follows the run that ended last, and ${kind} its failure`, { slow: true }, async () => {
    const { cluster, failing, slow, run, ok } = await setup({ a: NIGHTLY.a, b: { after: 'a', concurrency: 'allow' } });
    const status = async () => at(await ok('GET', '/v1/jobs/b'), 'status');
    slow.add('b');
    await run('a', body);
    slow.clear();
    failing.add('b');
    await run('a');
    const before = await status();

    await cluster.runFor(20_000);

    assert.deepEqual([before, await status()], ['failed', 'success']);
    const statuses = [...cluster.replica.rows().values()].filter((row) => row.type === 'status');
    assert.equal(statuses.some(hasUnresolvedFailure), isLasting);
  });

test('a scoped token sees its own failed step, and no step of another team', async () => {
  const { failing, run, ok, call } = await setup(DIAMOND);
  failing.add('b');
  await run('a');
  const bearer = (json: Parameters<typeof at>[0]) => ({ authorization: `Bearer ${at(json, 'token')}` });
  const admin = bearer(await ok('POST', '/v1/tokens/admin', { role: 'admin' }));
  const seenBy = async (job: string) => {
    const { json } = await call('POST', `/v1/tokens/${job}`, { role: 'viewer', jobs: [job] }, admin);
    const { items, total } = (await call('GET', '/v1/attention', undefined, bearer(json))).json as Attention;
    return [total, ...items.flatMap(({ summary, run }) => [summary, run !== null])];
  };

  assert.deepEqual(await seenBy('a'), [1, 'the workflow run for 2026-01-01 failed', false]);
  assert.deepEqual(await seenBy('b'), [1, '1 failed run to retry or discard', true]);
  assert.deepEqual(await seenBy('c'), [0]);
});

test('the metrics of a queue that needs attention are exported even if the limit on exported queues is reached', {
  slow: true,
}, async () => {
  const { cluster, backend, failing, fill, run } = await setup(DIAMOND);
  failing.add('small').add('a');
  await fill('large', 30, {});
  await fill('medium', 20, {});
  await fill('small', 3);
  await run('a');
  await cluster.runFor(12_000);
  const metrics = createPromMetrics();
  const options = { ...cluster.context, attention: backend.attention, metrics, queuesMax: 1, isLeader: () => true };

  await cluster.settled(refreshAttentionMetrics(options).then((urgent) => refreshQueueMetrics({ ...options, urgent })));

  const text = await metrics.text();
  for (const line of [
    'carillon_job_attention{job_name="small",kind="failing-attempts"} 6',
    'carillon_queue_failed_attempts_total{job_name="small"} 6',
    'carillon_queue_failed_attempts_total{job_name="large"} 0',
    'carillon_workflow_runs_total{job_name="a",state="failed"} 1',
    'carillon_attention_jobs 2',
    'carillon_queues_omitted 1',
  ])
    assert.ok(text.includes(`${line}\n`), line);
});

for (const [kind, scheduledAt, unmetDeadlines] of [
  ['a backfill of an earlier date meets no deadline', '2025-12-01T12:00:05Z', 1],
  ['a backfill of the same time meets the deadline', '2026-01-01T12:00:05Z', 0],
  ['a manual run meets the deadline', undefined, 0],
] as const)
  test(`after a root or dependent job with must_succeed_by has failed, ${kind}`, { slow: true }, async () => {
    for (const job of ['a', 'b']) {
      const deadline = { must_succeed_by: '20s', notify: { to: ['ops@example.org'] } };
      const { cluster, failing, run } = await setup({
        a: { schedule: '5 0 * * * *', ...deadline },
        b: { after: 'a', ...deadline },
      });
      const deadlines = () =>
        [...cluster.replica.rows()]
          .flatMap(([, row]) => (row.type === 'check' ? row.checks : []))
          .filter(({ what }) => what === 'not-succeeded').length;
      failing.add(job);
      await cluster.runFor(8_000);
      const before = deadlines();
      failing.clear();

      await run('a', { scheduled_at: scheduledAt });

      assert.deepEqual([before, deadlines()], [1, unmetDeadlines], job);
    }
  });

for (const [fields, route] of [
  [{ retries: 0 }, 'failures'],
  [{ retry: { delay: '1h' } }, 'retrying'],
] as const)
  test(`the cause of a problem is the commonest error, not the newest (${route})`, async () => {
    const { cluster, fill, read, ok } = await setup();
    for (const [outcome, runs] of [
      ['timed-out', 6],
      ['failed', 1],
    ] as const) {
      cluster.fateOf = () => ({ runMs: 10, outcome, outputBytes: 0 });
      await fill('mail', runs, { command: 'true', ...fields });
      await cluster.runFor(6_000);
    }

    const [item] = (await read()).items;

    const { count, items } = (await ok('GET', `/v1/queues/mail/${route}?group=${item?.group}`)) as RetryingRuns;
    assert.deepEqual([count, items[0]?.error], [6, item?.cause]);
  });

test('the list of failures finds a failed run behind more than 250 newer runs, whether or not it is a kept failure', {
  slow: true,
}, async () => {
  const { cluster, failing, fill, ok } = await setup();
  const fields = { command: 'true', retries: 0, keep_runs: 300 };
  const latest = async () => at(await ok('GET', '/v1/failures'), 'items.0.run');
  failing.add('mail');
  await fill('mail', 1, fields);
  await cluster.runFor(500);
  const run = await latest();
  failing.clear();

  await fill('mail', 260, fields);
  await cluster.runFor(10_000);
  const whileKept = await latest();
  await ok('POST', '/v1/queues/mail/failures/discard?all=true');

  assert.deepEqual([typeof run, whileKept, await latest()], ['string', run, run]);
});

test('a failed workflow run needs attention until each of its failures is discarded', { slow: true }, async () => {
  const { ok, failing, run } = await workflowFixture({ a: {}, b: { after: 'a' }, c: { after: 'a' } });
  failing.add('b').add('c');
  await run('a');
  const afterDiscard = async (job: string) => {
    await ok('POST', `/v1/queues/${job}/failures/discard?all=true`);
    return ((await ok('GET', '/v1/attention')) as Attention).items.map(({ kind }) => kind);
  };

  assert.deepEqual([await afterDiscard('b'), await afterDiscard('c')], [['failed-workflow'], []]);
});

test('a failed scheduled run needs no attention once it is discarded', { slow: true }, async () => {
  const { cluster, failing, lines, ok } = await setup({ report: { schedule: '5 0 * * * *' } });
  failing.add('report');
  await cluster.runFor(8_000);
  const before = await lines();

  await ok('POST', '/v1/runs/discard?job=report&phase=owed');

  assert.deepEqual([before, await lines()], [['report failed-run 1'], []]);
});
