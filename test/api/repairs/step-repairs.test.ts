/** A dependent job can be repaired in its workflow run, or backfilled on its own. */
import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { at, type Reply } from '../http-transport.ts';
import { workflowFixture } from '../workflow-fixture.ts';

const SLOW = { slow: true } as const;
const TIME = '2026-01-01T12:30:00Z';
const BULK = 'jobs/a/workflows/retry?date=2026-01-01';
const warningOf = (reply: Reply) => String(reply.headers['carillon-warning'] ?? '');

async function setup({ a: root, ...jobs }: Record<string, object>) {
  const a = { schedule: '30 * * * *', catch_up: 'none', ...root };
  const fixture = await workflowFixture({ a, ...jobs });
  const { cluster, call, ok, failing, list } = fixture;
  const post = async (path: string, body?: object, headers?: Record<string, string>) => {
    const reply = await call('POST', `/v1/${path}`, body, headers);
    await cluster.runFor(500);
    return reply;
  };
  return {
    ...fixture,
    post,
    /** Lets `TIME` pass, and returns its workflow run. */
    async fire(failed: readonly string[] = [], lateMs = 0) {
      for (const job of failed) failing.add(job);
      cluster.crash(cluster.server);
      cluster.jump(Date.parse(TIME) + lateMs - cluster.nowMs);
      await cluster.start();
      await cluster.runFor(2_000);
      failing.clear();
      return (await list()).items[0]?.id;
    },
    missing: (job: string, time: unknown = TIME) =>
      post(`jobs/${job}/run?wait=false&missing=true`, { scheduled_at: time }),
    missed: async (job: string) => at(await ok('GET', `/v1/jobs/${job}/missed?times=9&consistent=true`), '0.times.0'),
    triggerOf: (job: string) => new Date(cluster.replica.fires(job)[0]?.lastMs ?? 0).toISOString(),
    runsOf: (...names: string[]) =>
      names.map((name) => cluster.replica.createdRuns.filter(({ job }) => job === name).length),
  };
}

for (const time of ['scheduled', 'trigger'])
  test(`a bulk workflow retry skips and counts the steps of a backfill for the ${time} time`, SLOW, async () => {
    const jobs = { b: { after: 'a' }, c: { after: 'a' }, d: { after: 'b' } };
    const { fire, missing, post, runsOf, triggerOf } = await setup(jobs);
    await fire(['b', 'c']);
    await missing('b', time === 'trigger' ? triggerOf('b') : TIME);

    for (const query of ['&preview=true', '']) assert.match(warningOf(await post(BULK + query)), /skipped 2 steps/);

    assert.deepEqual(runsOf('b', 'c', 'd'), [2, 2, 1]);
  });

test('a bulk workflow retry warns of a backfilled step that follows an owed one', SLOW, async () => {
  const { fire, missing, post, runsOf } = await setup({ b: { after: 'a' }, c: { after: 'b' } });
  await fire(['b']);
  await missing('c');

  for (const query of ['&preview=true', '']) assert.match(warningOf(await post(BULK + query)), /runs twice/);

  assert.deepEqual(runsOf('b', 'c'), [2, 2]);
});

for (const parent of ['a', 'b'])
  test(`a step that succeeded while being cancelled is repeated only for a descendant: ${parent}`, SLOW, async () => {
    const jobs = { b: { after: 'a' }, c: { after: 'a' }, d: { after: parent } };
    const { cluster, missing, post, runsOf } = await setup(jobs);
    cluster.fateOf = ({ job }) => ({
      runMs: job === 'b' ? 900 : 0,
      outcome: job === 'c' ? 'failed' : 'succeeded',
      outputBytes: 0,
    });
    await missing('a', '2026-01-01T11:30:00Z');
    await post('runs/cancel?job=b');
    await cluster.runFor(1_000);

    assert.match(warningOf(await post(BULK)), parent === 'b' ? /runs twice/ : /skipped 1 step/);
    assert.deepEqual(runsOf('b', 'c'), [parent === 'b' ? 2 : 1, 2]);
  });

test('the preview of a bulk workflow retry skips what its write skips', SLOW, async () => {
  const { fire, missing, post } = await setup({ b: { after: 'a' } });
  await fire(['b']);
  const backfill = at((await missing('b')).json, 'run.id');

  for (const query of ['&preview=true', ''])
    assert.equal(at((await post(BULK + query)).json, 'items.0.superseded_by'), backfill);
});

test('missing skips the scheduled time of a successful step, and warns of its trigger time', SLOW, async () => {
  const { fire, missing, post, triggerOf } = await setup({ b: { after: 'a' }, c: { after: 'b' } });
  await fire();

  assert.equal((await missing('c')).status, 409);
  assert.match((await post('jobs/c/backfills/check', { times: [triggerOf('c')], missing: true })).text, /already/);
  assert.match(warningOf(await missing('c', triggerOf('c'))), /may already be done/);
});

for (const first of ['backfill', 'retry'])
  test(`a shed step is owed until a ${first} repairs it, and runs once`, SLOW, async () => {
    const { fire, missing, missed, post, runsOf, get } = await setup({ b: { after: 'a', max_backlog: 1 } });
    await post('jobs/b/run', { delay: '9h' });
    const id = (await fire()) ?? '';
    await post('runs/cancel?job=b');
    const [trigger, before] = [await missed('b'), await get(id)];

    if (first === 'retry') await post(BULK);
    await missing('b', trigger);
    await post(BULK);

    assert.deepEqual(runsOf('b'), [2]);
    assert.deepEqual([before.steps[1]?.reason, at(before, 'steps.1.repair.state')], ['shed', 'owed']);
    if (first === 'backfill') assert.equal(at(await get(id), 'steps.1.repair.state'), 'done');
  });

for (const lateMs of [0, 600_000])
  test(`retrying a ${lateMs ? 'missed' : 'failed'} root warns of an overlap, or avoids it`, SLOW, async () => {
    const { fire, post, slow } = await setup({ a: { concurrency: 'forbid' }, b: { after: 'a' } });
    const id = await fire(['a'], lateMs);
    slow.add('a');
    await post('jobs/a/run?wait=false');

    assert.match((await post(`workflows/${id}/retry?as_scheduled=true`)).text, /would overlap/);
    assert.match(warningOf(await post(`workflows/${id}/retry`)), /can overlap.*--as-scheduled/);
  });

test('retrying a cancelled workflow run warns of an early start, or keeps the due time', SLOW, async () => {
  const { start, post } = await setup({ b: { after: 'a' } });
  const id = await start('a', { delay: '9h' });
  const retry = async (query: string) => {
    await post(`workflows/${id}/cancel`);
    return post(`workflows/${id}/retry${query}`);
  };

  const kept = await retry('?as_scheduled=true');

  assert.deepEqual([at(kept.json, 'steps.0.state'), warningOf(kept)], ['delayed', '']);
  assert.match(warningOf(await retry('')), /was due later/);
});

test('workflow retries and repeated requests warn of nodes that have succeeded', SLOW, async () => {
  const { cluster, fire, post } = await setup({ b: { after: 'a', targets: 2 } });
  let attempts = 0;
  cluster.fateOf = ({ job }) => ({
    runMs: 0,
    outcome: job === 'b' && ++attempts % 2 === 0 ? 'failed' : 'succeeded',
    outputBytes: 0,
  });
  const id = await fire();
  const send = (query = '') => post(`jobs/b/run?wait=false${query}`, {}, { 'idempotency-key': 'order' });

  for (const path of [`${BULK}&preview=true`, BULK, `workflows/${id}/retry`])
    assert.match(warningOf(await post(path)), /partially failed run of b/);
  assert.match(warningOf(await send(`&again=${at((await send()).json, 'run.id')}`)), /partially failed run of b/);
});

test('a repeated request warns of an overlap when it starts a run', SLOW, async () => {
  const { post, failing, slow } = await setup({ a: { concurrency: 'forbid' } });
  const send = (query = '') => post(`jobs/a/run?wait=false${query}`, {}, { 'idempotency-key': 'order' });
  failing.add('a');
  const failed = at((await send()).json, 'run.id');
  slow.add('a');
  await post('jobs/a/run?wait=false');

  assert.match((await post(`runs/${failed}/retry?as_scheduled=true`)).text, /would overlap/);
  assert.match(warningOf(await send(`&again=${failed}`)), /can overlap.*run retry/);
  assert.equal(warningOf(await send(`&again=${failed}`)), '');
});

test('a time that was backfilled with other inputs is still listed as missed', SLOW, async () => {
  const { fire, post, missed, missing } = await setup({ a: { inputs: { city: { default: 'Rome' } } } });
  await fire([], 600_000);

  await post('jobs/a/backfills', { times: [TIME], inputs: { city: 'Paris' } });
  assert.equal(await missed('a'), TIME);
  await missing('a');
  assert.equal(await missed('a'), undefined);
});

test('a bulk workflow retry says how to continue after a root that succeeded while being cancelled', SLOW, async () => {
  const { cluster, missing, post, runsOf } = await setup({ b: { after: 'a' } });
  cluster.fateOf = () => ({ runMs: 900, outcome: 'succeeded', outputBytes: 0 });
  const id = at((await missing('a', '2026-01-01T11:30:00Z')).json, 'run.workflow');
  await post('runs/cancel?job=a');
  await cluster.runFor(1_000);

  assert.match((await post(BULK)).text, new RegExp(`workflow mark ${id} a","superseded_by":null`));
  await post(`workflows/${id}/mark?step=a&as=succeeded`);

  assert.deepEqual(runsOf('a', 'b'), [1, 1]);
});

test("a backfill of one parent does not repair a step's run for another parent", SLOW, async () => {
  const jobs = { b: { after: 'a' }, c: { after: 'a' }, x: { after: 'b, c', after_any: true } };
  const { fire, missing, post, runsOf } = await setup(jobs);
  await fire(['b', 'x']);
  await missing('b');
  assert.deepEqual(runsOf('b', 'x'), [2, 2]);

  await post(BULK);

  assert.deepEqual(runsOf('b', 'x'), [2, 3]);
});

for (const stage of ['is running', 'awaits approval'])
  test(`a bulk workflow retry leaves the remaining steps to a backfill that ${stage}`, SLOW, async () => {
    const jobs = { b: { after: 'a' }, c: { after: 'a' }, d: { after: 'b', approve_within: '1h' }, e: { after: 'd' } };
    const { fire, missing, post, runsOf, slow } = await setup(jobs);
    await fire(['b', 'c']);
    if (stage === 'is running') slow.add('b');
    await missing('b');

    for (const query of ['&preview=true', '']) assert.match(warningOf(await post(BULK + query)), /skipped 3 steps/);

    assert.deepEqual(runsOf('b', 'c'), [2, 2]);
  });

for (const failed of [['b'], ['b', 'c']])
  test(`a join runs once after a backfill of b and a bulk workflow retry of ${failed}`, SLOW, async () => {
    const { fire, missing, post, runsOf } = await setup({ b: { after: 'a' }, c: { after: 'a' }, d: { after: 'b, c' } });
    await fire(failed);
    await missing('b');

    await post(BULK);

    assert.deepEqual(runsOf('d'), [1]);
  });

for (const isFailing of [false, true])
  test(`a workflow needs attention until the steps after a backfilled one succeed: ${isFailing}`, SLOW, async () => {
    const { fire, missing, failing, ok } = await setup({ b: { after: 'a' }, c: { after: 'b' } });
    await fire(['b']);
    if (isFailing) failing.add('c');

    await missing('b');

    const kind = at(await ok('GET', '/v1/attention?job=a&consistent=true'), 'items.0.kind');
    assert.equal(kind, isFailing ? 'failed-workflow' : undefined);
  });

test('a workflow retry warns of a discarded step, unless the step is marked', SLOW, async () => {
  const { fire, post, runsOf } = await setup({ b: { after: 'a' }, c: { after: 'a' } });
  const id = await fire(['b', 'c']);
  await post('runs/discard?job=b&phase=owed');

  assert.match(warningOf(await post(`${BULK}&preview=true`)), /discarded failure of b .*workflow mark/);

  await post(`workflows/${id}/mark?step=b&as=skipped`);
  await post('runs/discard?job=c&phase=owed');

  assert.match(warningOf(await post(BULK)), /discarded failure of c /);
  assert.deepEqual(runsOf('b', 'c'), [1, 2]);
});

for (const as of ['succeeded', 'skipped'] as const)
  test(`the retry of a step marked as ${as} warns that it repeats descendants, which --only spares`, SLOW, async () => {
    const steps = { b: { after: 'a' }, only: { after: 'a' }, leaf: { after: 'a' }, plain: { after: 'a' } };
    const children = { c: { after: 'b' }, d: { after: 'only' }, e: { after: 'plain' } };
    const { fire, get, post, runsOf } = await setup({ ...steps, ...children });
    const failed = await get(String(await fire(Object.keys(steps))));
    const retry = async (name: string): Promise<string> =>
      warningOf(await post(`runs/${failed.steps.find(({ job }) => job === name)?.run}/retry`));
    for (const step of ['b', 'only', 'leaf']) await post(`workflows/${failed.id}/mark?step=${step}&as=${as}`);

    await post('runs/retry?job=b&phase=failed');
    await post(`workflows/${failed.id}/retry?only=only`);
    assert.deepEqual(runsOf('b', 'c', 'only', 'd'), [1, 1, 2, 1]);

    assert.match(await retry('b'), /marked step of b also repeats its descendants.*--only/);
    assert.deepEqual([await retry('b'), await retry('leaf'), await retry('plain')], ['', '', '']);
    assert.deepEqual(runsOf('b', 'c', 'leaf', 'e'), [2, 2, 2, 1]);
  });

for (const outcome of ['succeeded', 'failed'] as const)
  test(
    `a missed workflow run is settled by a cancelled backfill only if all steps succeed: ${outcome}`,
    SLOW,
    async () => {
      const { cluster, fire, missing, post, ok } = await setup({ b: { after: 'a' } });
      await fire([], 600_000);
      cluster.fateOf = ({ job }) => ({
        outputBytes: 0,
        ...(job === 'b' ? { runMs: 900, outcome } : { runMs: 0, outcome: 'succeeded' }),
      });

      await post(`workflows/${at((await missing('a')).json, 'run.workflow')}/cancel`);
      await cluster.runFor(1_000);

      const kind = at(await ok('GET', '/v1/attention?job=a&consistent=true'), 'items.0.kind');
      assert.equal(kind, outcome === 'failed' ? 'failed-workflow' : undefined);
    },
  );

test('a job can be backfilled after its ephemeral parent is gone', SLOW, async () => {
  const { call, fire, missing, runsOf } = await setup({
    a: { schedule: `@at ${TIME}`, ephemeral: true },
    b: { after: 'a' },
  });
  await fire();
  assert.equal((await call('GET', '/v1/jobs/a')).status, 404);

  assert.equal((await missing('b', '2026-01-01T11:30:00Z')).status, 202);

  assert.deepEqual(runsOf('b'), [2]);
});

test('a backfill for a time before 1970 runs once', SLOW, async () => {
  const { missing, runsOf } = await setup({ b: { after: 'a' } });

  for (const status of [202, 409]) assert.equal((await missing('a', '1969-12-31T23:59:59Z')).status, status);

  assert.deepEqual(runsOf('a', 'b'), [1, 1]);
});
