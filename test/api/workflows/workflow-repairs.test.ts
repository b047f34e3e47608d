/** Marking, rerunning and approving workflow steps, and cleanup steps, through the API of a virtual cluster. */

import assert from 'node:assert/strict';
import type { Attention } from '../../../src/api/problems/schemas.ts';
import type { RetriedWorkflow } from '../../../src/api/workflows/schemas.ts';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { DIAMOND, documentsOf, statesOf, workflowFixture } from '../workflow-fixture.ts';

const WITH_APPROVAL = { a: {}, b: { after: 'a', approve_within: '20s' }, c: { after: 'b' } };

async function setup(jobs: Record<string, object>, ...failing: string[]) {
  const fixture = await workflowFixture(jobs);
  for (const job of failing) fixture.failing.add(job);
  const first = await fixture.run('a');
  const post = (path: string) =>
    fixture.call('POST', `/v1/workflows/${first.id}/${path}`, undefined, { 'carillon-caller': 'ann' });
  const change = async (path: string) => {
    const { status, text } = await post(path);
    assert.equal(status, 200, text);
    return fixture.get(first.id, 'wait=2s');
  };
  return { ...fixture, first, post, change };
}

for (const markedState of ['succeeded', 'skipped'])
  test(`marking a failed step as ${markedState} runs its descendants, removes it from the failed runs, and records who marked it`, {
    slow: true,
  }, async () => {
    const { change, ok } = await setup(DIAMOND, 'b');
    const failureCount = async () => (at(await ok('GET', '/v1/queues/b/failures'), 'items') as unknown[]).length;
    const failuresBefore = await failureCount();

    const finishedWorkflow = await change(`mark?step=b&as=${markedState}&reason=loaded+manually`);

    assert.equal(statesOf(finishedWorkflow), `a succeeded, b ${markedState}, c succeeded, d succeeded`);
    assert.deepEqual(
      [finishedWorkflow.state, finishedWorkflow.retries, failuresBefore, await failureCount()],
      ['succeeded', 0, 1, 0],
    );
    const { mark, history } = finishedWorkflow.steps[1] ?? {};
    assert.match(`${mark?.by} ${mark?.reason} ${history?.map(({ state }) => state)}`, /^ann.* loaded manually failed$/);
    assert.match(JSON.stringify(await ok('GET', '/v1/audit?job=b&operation=workflow-mark')), /loaded manually/);
  });

test('an invalid request to mark or rerun a workflow step is rejected with the reason', async () => {
  const { post } = await setup(DIAMOND, 'b');

  for (const [path, expected] of [
    ['mark?step=d&as=succeeded', /a job before it did not succeed/],
    ['mark?step=c&as=skipped', /no work undone/],
    ['mark?step=b&as=approved', /not waiting for an approval/],
    ['mark?step=x&as=skipped', /has not reached/],
    ['mark?step=b', /is required/],
    [`mark?step=b&as=skipped&reason=${'x'.repeat(201)}`, /at most 200/],
    ['retry?only=', /is empty/],
    ['retry?only=b&from=b', /cannot be used together/],
  ] as const)
    assert.match((await post(path)).text, expected);
});

test('rerunning a single step starts none of its descendants, even with `after_any`, but a later workflow retry continues with them', {
  slow: true,
}, async () => {
  const { change, failing } = await setup({ ...DIAMOND, e: { after: 'b, c', after_any: true } }, 'b');
  const runCountsAfter = async (path: string) => (await change(path)).steps.map(({ history }) => history?.length);
  failing.clear();

  assert.deepEqual(await runCountsAfter('retry?only=a'), [2, 1, 1, 0, 1]);
  assert.deepEqual(await runCountsAfter('retry?only=b'), [2, 2, 1, 0, 1]);
  assert.deepEqual(await runCountsAfter('retry'), [2, 2, 1, 1, 1]);
});

test("the wait before a retry does not count towards a workflow run's duration", { slow: true }, async () => {
  const { first, change, slow, run } = await setup(DIAMOND, 'b');
  slow.add('a');
  await run('a');

  const { duration_ms: ms, created_at: start, finished_at: end } = await change('retry');

  assert.ok(Number(ms) > Number(first.duration_ms));
  assert.ok(Number(ms) <= Date.parse(end ?? '') - Date.parse(start) - 2_000);
});

test('retrying a date range retries only the failed workflow runs in that range, once per request ID', {
  slow: true,
}, async () => {
  const { call, get, run, failing } = await workflowFixture({ ...DIAMOND, a: { schedule: '0 2 * * *' } });
  const ids: string[] = [];
  failing.add('b');
  for (const day of [3, 1, 2, 4]) ids.push((await run('a', { scheduled_at: `2025-01-0${day}T02:00:00+09:00` })).id);
  const retry = (job: string) =>
    call('POST', `/v1/jobs/${job}/workflows/retry?date=2025-1-2..2025-01-03`, undefined, { 'idempotency-key': job });
  const retries = async () => {
    const counts = [];
    for (const id of ids) counts.push((await get(id, 'wait=2s')).retries);
    return counts;
  };

  const preview = await call('POST', '/v1/jobs/a/workflows/retry?date=2025-1-2..2025-01-03&preview=true');
  assert.deepEqual(await retries(), [0, 0, 0, 0]);
  const items = at((await retry('a')).json, 'items') as RetriedWorkflow[];

  assert.deepEqual(
    at(preview.json, 'items'),
    items.map((item) => ({ ...item, changed_steps: 0 })),
  );
  assert.deepEqual(
    items.map((item) => item.logical_date),
    ['2025-01-02', '2025-01-03'],
  );
  assert.deepEqual(await retries(), [1, 0, 1, 0]);
  await retry('a');
  assert.match((await retry('b')).text, /its root is job 'a'/);
  assert.deepEqual(await retries(), [1, 0, 1, 0]);
});

for (const concurrency of ['forbid', 'queue', 'replace'])
  test(`workflow runs retried by date range run one at a time in jobs with concurrency ${concurrency}`, {
    slow: true,
  }, async () => {
    const { cluster, ok, run, list, failing } = await workflowFixture({
      a: { schedule: '0 2 * * *', concurrency },
      b: { after: 'a', concurrency },
    });
    for (const day of [1, 2, 3, 4, 5]) {
      failing.add(day < 4 ? 'b' : 'a');
      await run('a', { scheduled_at: `2025-01-0${day}T02:00:00+09:00` });
    }
    const starts: Record<string, number[]> = { a: [], b: [] };
    cluster.fateOf = ({ job }) => {
      starts[job]?.push(cluster.nowMs);
      return { runMs: 1_000, outcome: 'succeeded', outputBytes: 0 };
    };

    await ok('POST', '/v1/jobs/a/workflows/retry?date=2025-01-01..');
    cluster.replica.check();
    await cluster.runFor(10_000);

    assert.deepEqual(
      (await list()).items.map(({ state }) => state),
      Array(5).fill('succeeded'),
    );
    for (const times of Object.values(starts))
      assert.ok(
        times.every((ms, n) => ms - (times[n - 1] ?? 0) >= 1_000),
        `${times}`,
      );
    cluster.replica.check();
  });

test('retrying a date range retries each date once, and reports workflow runs that a backfill has superseded', {
  slow: true,
}, async () => {
  const { ok, run, failing } = await workflowFixture({ ...DIAMOND, a: { schedule: '0 2 * * *' } });
  const runForDay = async (day: number) => (await run('a', { scheduled_at: `2025-01-0${day}T02:00:00+09:00` })).id;
  failing.add('b');
  const [first, second, failedAgain] = [await runForDay(1), await runForDay(2), await runForDay(2)];
  failing.clear();
  const repaired = await runForDay(1);

  const items = at(await ok('POST', '/v1/jobs/a/workflows/retry?date=2025-01-01..'), 'items') as RetriedWorkflow[];

  assert.deepEqual(
    items.map((item) => [item.id, item.changed_steps, item.superseded_by]),
    [
      [first, 0, repaired],
      [failedAgain, 2, null],
      [second, 0, failedAgain],
    ],
  );
});

test('a job no longer counts as failing after an operator marks its failed step as resolved, until it fails again', async () => {
  const { change, ok, run } = await setup(DIAMOND, 'b');
  const isStillFailing = async () => at(await ok('GET', '/v1/failures'), 'items.0.is_lasting');

  await change('mark?step=b&as=succeeded');
  assert.equal(await isStillFailing(), false);
  await run('a');
  assert.equal(await isStillFailing(), true);
});

test("a step whose approval was rejected appears in its job's history like a run that was cancelled before it started", async () => {
  const { cluster, change, ok } = await setup(WITH_APPROVAL);

  await change('mark?step=b&as=rejected');

  assert.match(JSON.stringify(await ok('GET', '/v1/jobs/b/fires')), /"outcome":"skipped".*"reason":"stopped"/);
  cluster.replica.check();
});

test('a step runs once it is approved, and every further run needs a new approval', { slow: true }, async () => {
  const { first, change, post, call } = await setup(WITH_APPROVAL, 'b');

  const failed = await change('mark?step=b&as=approved');

  assert.deepEqual([first.state, first.steps[1]?.awaits_approval], ['waiting', true]);
  assert.deepEqual([failed.steps[1]?.state, failed.steps[1]?.mark?.as], ['failed', 'approved']);
  assert.match((await post('mark?step=b&as=approved')).text, /already approved/);
  for (const path of ['/v1/jobs/b/run', '/v1/runs/again?job=b', '/v1/queues/b/failures/retry?all=true'])
    assert.match((await call('POST', path)).text, /requires an approval/, path);
  for (const path of ['retry', 'retry?from=a', 'retry?only=b']) {
    assert.equal((await change(path)).steps[1]?.awaits_approval, true, path);
    assert.equal((await post('mark?step=b&as=succeeded')).status, 409);
    assert.equal(statesOf(await change('mark?step=b&as=rejected')), 'a succeeded, b cancelled, c upstream-failed');
  }
});

test('the attention list includes a pending approval, but not a failed step that an operator has marked as resolved', async () => {
  const { first, change, ok } = await setup(WITH_APPROVAL, 'b');
  const problems = async () =>
    ((await ok('GET', '/v1/attention')) as Attention).items.map(({ kind, job, workflow }) => [kind, job, workflow]);

  assert.deepEqual(await problems(), [['pending-approval', 'b', first.id]]);
  await change('mark?step=b&as=approved');
  assert.deepEqual(await problems(), [['failed-workflow', 'a', first.id]]);
  await change('mark?step=b&as=skipped');
  assert.deepEqual(await problems(), []);
});

test('a step that is not approved in time is missed', { slow: true }, async () => {
  const { first, get, post } = await setup(WITH_APPROVAL);

  const finishedWorkflow = await get(first.id, 'wait=30s');

  assert.equal(statesOf(finishedWorkflow), 'a succeeded, b missed, c upstream-failed');
  assert.equal(finishedWorkflow.steps[1]?.why, 'it was not approved in time');
  assert.match((await post('mark?step=b&as=approved')).text, /deadline has passed/);
});

test('with after_any, each run needs its own approval', { slow: true }, async () => {
  const { change } = await setup({ ...DIAMOND, d: { after: 'b, c', after_any: true, approve_within: '1h' } });

  const afterApprovals = [await change('mark?step=d&as=approved'), await change('mark?step=d&as=approved')];

  assert.deepEqual(
    afterApprovals.map(({ state, steps }) => `${state} ${steps[3]?.history?.length}`),
    ['waiting 1', 'succeeded 2'],
  );
});

test('a job that requires an approval can have no other trigger', async () => {
  const { call } = await workflowFixture({ a: {} });

  for (const fields of [{}, { after: 'a', schedule: '@daily' }, { after: 'a', nats_subjects: ['orders'] }]) {
    const [job] = documentsOf({ b: { ...fields, approve_within: '1h' } });
    assert.match((await call('POST', '/v1/jobs', job)).text, /only parent jobs start the job/);
  }
});

const WITH_CLEANUP = {
  a: {},
  b: { after: 'a' },
  c: { after: 'b' },
  d: { after: 'a, c always' },
  e: { after: 'c ended' },
};

test('a cleanup step runs even if its parent never ran because of an upstream failure or skip, unlike a step that needs its parent to finish', async () => {
  const { first, ok, run } = await setup(WITH_CLEANUP, 'b');
  await ok('POST', '/v1/jobs/b/pause');

  assert.equal(statesOf(first), 'a succeeded, b failed, c upstream-failed, d succeeded, e upstream-failed');
  assert.equal(statesOf(await run('a')), 'a succeeded, b skipped, c skipped, d succeeded, e skipped');
});

test('a cancelled workflow run still runs a cleanup step whose other conditions are met', { slow: true }, async () => {
  const { slow, run, ok, get } = await workflowFixture(WITH_CLEANUP);
  const cancelDuring = async (job: string) => {
    slow.add(job);
    const { id } = await run('a');
    await ok('POST', `/v1/workflows/${id}/cancel`);
    return statesOf(await get(id, 'wait=30s'));
  };

  assert.equal(await cancelDuring('b'), 'a succeeded, b cancelled, c cancelled, d succeeded, e cancelled');
  assert.equal(await cancelDuring('a'), 'a cancelled, b cancelled, c cancelled, d cancelled, e cancelled');
});
