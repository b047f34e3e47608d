/** Requests that are repeated after retention or a deletion has removed their runs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { acceptedEvent, startByEvents } from '../../../src/api/runs/start-by-event.ts';
import { connect } from '../../../src/client/connect.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { KEPT_BACKFILLS_MAX } from '../../../src/jobs/runs/backfill.ts';
import { RESPONSE_RETENTION_MS } from '../../../src/scheduler/state/core/response-expiry.ts';
import { serve } from '../../cli/cli.ts';
import { at } from '../http-transport.ts';
import { BEARER, webhookFixture } from '../webhook-job.ts';
import { workflowFixture } from '../workflow-fixture.ts';

const KEY = { 'idempotency-key': 'may' };

function setupJob(fields: Partial<Job> = {}) {
  const hook = webhookFixture({ keepRuns: 1, keepResults: 1, ...fields });
  const finishAndRemove = async (...runs: readonly string[]) => {
    for (const run of [...runs, (await hook.deliver('newer')).run]) {
      hook.start(run);
      hook.end(run, 'succeeded');
    }
    for (const run of runs) assert.equal(hook.machine.run(run), undefined);
  };
  return { ...hook, finishAndRemove };
}

test('a repeated batch returns the IDs of removed runs, and refuses only what it refused before', async () => {
  const { call, finishAndRemove } = setupJob();
  const send = async () => (await call('POST', '/v1/jobs/deploy/runs', [{}, { delay: 'soon' }], KEY)).json;
  const first = await send();
  const id = String(at(first, 'runs.0.id'));
  await finishAndRemove(id);

  const repeated = await send();

  assert.deepEqual(repeated, { batch: at(first, 'batch'), runs: [{ id }, at(first, 'runs.1')], refused: 1 });
});

test('a duplicate webhook delivery succeeds after its run was removed, and is not listed as refused', async () => {
  const { deliver, why, finishAndRemove } = setupJob();
  const { run } = await deliver('a', { ...BEARER, ...KEY });
  await finishAndRemove(run);

  const duplicate = await deliver('a', { ...BEARER, ...KEY });

  assert.deepEqual([duplicate.status, duplicate.run, duplicate.repeated], [200, run, true]);
  assert.deepEqual((await why()).refused_deliveries ?? [], []);
});

for (const count of [1, 2])
  test(`duplicate NATS messages succeed after their runs were removed, in a group of ${count}`, async () => {
    const { context, machine, uid, finishAndRemove } = setupJob();
    const events = ['a', 'b']
      .slice(0, count)
      .map((requestId) => ({ requestId, body: Buffer.from(requestId), by: { door: 'nats' } as const }));
    const publish = async () =>
      (await startByEvents(context, machine.job(uid).job, events)).map((outcome) =>
        outcome.type === 'failed'
          ? assert.fail(String(outcome.error))
          : String(at(acceptedEvent(outcome), 'body.run.id')),
      );
    const runs = await publish();
    await finishAndRemove(...runs);

    assert.deepEqual(await publish(), runs);
  });

test('a repeated single request reports its run as expired, and the client and the CLI return its ID', async (context) => {
  const hook = setupJob();
  const { backend, url, cli } = await serve();
  Object.assign(backend, { submit: hook.backend.submit, jobs: hook.backend.jobs });
  const client = await connect(url);
  context.after(() => client.close());
  const id = await client.start('deploy', {}, { requestId: 'may' });
  await hook.finishAndRemove(id);

  const { status, json } = await hook.call('POST', '/v1/jobs/deploy/run', {}, KEY);
  const enqueued = await cli(['queue', 'enqueue', 'deploy', '--request-id', 'may']);

  assert.deepEqual([status, at(json, 'reason')], [404, 'expired']);
  await assert.rejects(client.call('run', { name: 'deploy', requestId: 'may' }), { reason: 'expired' });
  assert.deepEqual([enqueued.code, enqueued.out], [0, `${id}\n`]);
  assert.equal(await client.start('deploy', {}, { requestId: 'may' }), id);
});

test('repeated writes are reported as already accepted after their run, workflow run or backfill was removed', async () => {
  const { cluster, failing, call, ok, run } = await workflowFixture({
    a: { schedule: '@yearly', keep_runs: 1, keep_results: 1 },
    b: { after: 'a' },
  });
  const writes: [url: string, body: object | undefined][] = [];
  const write = async (url: string, body?: object) => {
    const { status, json, text } = await call('POST', url, body, KEY);
    assert.ok(status === 200 || status === 202, text);
    writes.push([url, body]);
    await cluster.runFor(500);
    return json;
  };
  const period = { from: '366d' };
  failing.add('b');
  const workflow = `/v1/workflows/${at(await write('/v1/jobs/a/run?wait=false'), 'run.workflow')}`;
  await write(`${workflow}/retry`);
  await write(`${workflow}/mark?step=b&as=succeeded`);
  failing.clear();
  const backfill = `/v1/backfills/${at(await write('/v1/jobs/a/backfills', period), 'id')}`;
  await write(`${backfill}/cancel`);
  await write(`${backfill}/resume`);
  for (let count = 0; count < KEPT_BACKFILLS_MAX; count += 1) {
    await ok('POST', '/v1/jobs/a/backfills', period);
    await cluster.runFor(500);
  }
  await run('a');
  const successes = async () => at(await ok('GET', '/v1/jobs/a'), 'success_count');
  const before = await successes();

  for (const [url, body] of writes) {
    const { status, json } = await call('POST', url, body, KEY);

    assert.deepEqual([status, at(json, 'reason')], [404, 'expired'], url);
    assert.match(String(at(json, 'detail')), /already accepted/, url);
  }
  for (const url of [`${workflow}/retry`, `${backfill}/resume`]) {
    const { status, text } = await call('POST', url, undefined, { 'idempotency-key': 'june' });
    assert.deepEqual([status, text.includes('already accepted')], [404, false]);
  }
  await cluster.runFor(500);
  assert.equal(await successes(), before);
});

/** Deletes the job with its runs, and creates it again, as an application does with its queue. */
function recreate({ machine, uid }: ReturnType<typeof setupJob>) {
  const { job } = machine.job(uid);
  machine.submit({ type: 'delete-job', name: 'deploy' });
  machine.put(job);
}

for (const size of [2, 500])
  test(`a batch of ${size} runs that were deleted with their job is refused when it is repeated`, async () => {
    const hook = setupJob();
    const send = async () => (await hook.call('POST', '/v1/jobs/deploy/runs', Array(size).fill({}), KEY)).json;
    assert.equal(at(await send(), 'refused'), 0);
    recreate(hook);

    const repeated = await send();

    assert.equal(at(repeated, 'refused'), size);
    assert.match(JSON.stringify(at(repeated, 'runs.0')), /not-found.*its job has been deleted since/);
  });

test('a repeated webhook delivery is refused if its run was deleted with the job', async () => {
  const hook = setupJob();
  await hook.deliver('a', { ...BEARER, ...KEY });
  recreate(hook);

  assert.equal((await hook.deliver('a', { ...BEARER, ...KEY })).status, 404);
});

for (const count of [1, 2])
  test(`duplicate NATS messages fail if their runs were deleted with the job, in a group of ${count}`, async () => {
    const hook = setupJob();
    const { job } = hook.machine.job(hook.uid);
    const events = ['a', 'b']
      .slice(0, count)
      .map((requestId) => ({ requestId, body: Buffer.from(requestId), by: { door: 'nats' } as const }));
    await startByEvents(hook.context, job, events);
    recreate(hook);

    const outcomes = await startByEvents(hook.context, job, events);

    assert.deepEqual(
      outcomes.map(({ type }) => type),
      Array(count).fill('failed'),
    );
  });

test('the client and the CLI fail to repeat a single request whose run was deleted with the job', async (context) => {
  const hook = setupJob();
  const { backend, url, cli } = await serve();
  Object.assign(backend, { submit: hook.backend.submit, jobs: hook.backend.jobs });
  const client = await connect(url);
  context.after(() => client.close());
  await client.start('deploy', {}, { requestId: 'may' });
  recreate(hook);

  const enqueued = await cli(['queue', 'enqueue', 'deploy', '--request-id', 'may']);

  assert.deepEqual([enqueued.code, enqueued.out], [125, '']);
  await assert.rejects(client.start('deploy', {}, { requestId: 'may' }), /its job has been deleted since/);
  await client.start('deploy', {}, { requestId: 'another' });
});

test('repeated requests count as accepted after their ephemeral job has deleted itself', async () => {
  const hook = webhookFixture({ ephemeral: true });
  const { job } = hook.machine.job(hook.uid);
  const sendBatch = async () => (await hook.call('POST', '/v1/jobs/deploy/runs', [{}], KEY)).json;
  const sendSingle = () => hook.call('POST', '/v1/jobs/deploy/run?wait=false', undefined, KEY);
  const deliver = () => hook.deliver('a', { ...BEARER, 'idempotency-key': 'june' });
  const id = String(at(await sendBatch(), 'runs.0.id'));
  for (const run of [id, String(at((await sendSingle()).json, 'run.id')), (await deliver()).run]) {
    hook.start(run);
    hook.end(run, 'succeeded');
  }
  assert.equal(hook.machine.uid('deploy'), undefined);
  hook.machine.nowMs += RESPONSE_RETENTION_MS - 1;
  hook.machine.put(job);

  const [batch, single, delivery] = [await sendBatch(), await sendSingle(), await deliver()];

  assert.deepEqual([at(batch, 'runs'), at(batch, 'refused')], [[{ id }], 0]);
  assert.deepEqual([single.status, at(single.json, 'reason')], [404, 'expired']);
  assert.deepEqual([delivery.status, delivery.repeated], [200, true]);
});

test('a repeated request is refused if its ephemeral job was deleted before it had run', async () => {
  const hook = setupJob({ ephemeral: true });
  const send = async () => (await hook.call('POST', '/v1/jobs/deploy/runs', [{}], KEY)).json;
  await send();
  recreate(hook);
  const { run } = await hook.deliver('a');
  const { job } = hook.machine.job(hook.machine.uid('deploy') ?? '');
  hook.start(run);
  hook.end(run, 'succeeded');
  hook.machine.put(job);

  assert.match(JSON.stringify(at(await send(), 'runs.0')), /not-found.*its job has been deleted since/);
});
