/** Large payloads and repeated requests, from the HTTP routes through the state machine to the task on a node. */
import assert from 'node:assert/strict';
import { sha256Hex } from '../../../src/base/hash.ts';
import { PAYLOAD_BYTES_MAX } from '../../../src/jobs/run.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { test } from '../../helpers/slow.ts';
import { MINUTE_MS } from '../../scheduler/machine.ts';
import { at, type Reply } from '../http-transport.ts';
import { overrides } from '../run-overrides.ts';
import { VirtualCluster } from '../virtual-cluster.ts';
import { FUNCTION, INPUTS, inputOf, noise, webhookFixture } from '../webhook-job.ts';

const RUN_URL = '/v1/jobs/deploy/run';
const BULK_URL = '/v1/jobs/deploy/runs';
const IDEMPOTENT = { 'idempotency-key': 'once' };
const delay = '1m';
const EDITS = [FUNCTION, { executor: 'container', executorConfig: { image: 'alpine' } }];
const MANY_RUNS = Array.from({ length: 300 }, (_, n) => ({ payload: String(n).padEnd(2_000, 'x'), delay }));

function idOf({ json }: Reply): string {
  return String(at(json, 'run.id') ?? at(json, 'runs.0.id'));
}

test('a maximum-size payload reaches the command intact through the single-run, bulk and queue routes', async () => {
  const fixture = webhookFixture();
  const run = { payload: noise(PAYLOAD_BYTES_MAX), delay };

  const replies = [
    await fixture.call('POST', RUN_URL, run),
    await fixture.call('POST', BULK_URL, { runs: [run] }),
    await fixture.call('POST', '/v1/queues/deploy/runs', { runs: [run] }),
  ];

  for (const reply of replies) assert.ok(fixture.stdin(idOf(reply)) === run.payload, reply.text);
  assert.ok(fixture.machine.log.every((entry) => entry.length < 256 * 1024));
});

test('a function receives a large payload unchanged and merged with its inputs, however many JSON values it contains', {
  slow: true,
}, async () => {
  const fixture = webhookFixture({ ...FUNCTION, inputs: INPUTS });
  const items = Array(200_000).fill(1);

  const reply = await fixture.call('POST', RUN_URL, {
    payload: { items, a: '$secret:x' },
    inputs: { env: 'prod' },
    delay,
  });

  assert.deepEqual(JSON.parse(inputOf(fixture.start(idOf(reply)))), { env: 'prod', note: '', items, a: '$secret:x' });
});

test('any role may send a large payload, even with text that looks like a secret reference', async () => {
  const api = overrides();
  await api.put({ executor: 'worker' });
  const payload = [noise(400_000), 'secret:own'];

  const [runner, admin] = [await api.run('scoped-runner', { payload }), await api.run('admin', { payload })];

  assert.deepEqual([runner.status, admin.status], [202, 202]);
});

test('updating a run by key replaces its payload, whether small or large, and deletes the previously stored payload', async () => {
  const fixture = webhookFixture();
  const ids = new Set<string>();

  for (const payload of ['a', noise(300_000), noise(70_000), 'b'])
    ids.add(idOf(await fixture.call('POST', RUN_URL, { payload, delay, key: 'k', on_same_key: 'update' })));

  assert.deepEqual([[...ids].map(fixture.stdin), fixture.payloadRows()], [['b'], []]);
});

test("the large payload of a batch's follow-up run is retained until the batch finishes", async () => {
  const fixture = webhookFixture();
  const { machine } = fixture;
  const payload = noise(400_000);
  const reply = await fixture.call('POST', BULK_URL, `{"runs":[{}],"then":{"job":"deploy","payload":"${payload}"}}`);
  const batch = String(at(reply.json, 'batch'));
  fixture.start(idOf(reply));
  machine.nowMs += 10 * MINUTE_MS;
  await fixture.deliver(noise(70_000));

  fixture.end(idOf(reply), 'succeeded');
  machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [batch] });

  assert.ok(fixture.stdin(String(at(machine.state.get(keys.batch(batch)), 'followUp.run'))) === payload);
});

test('a follow-up that only_if skips frees its large payload', async () => {
  const fixture = webhookFixture();
  const { machine } = fixture;
  const followUp = JSON.stringify({ job: 'deploy', only_if: 'succeeded', payload: noise(400_000) });
  const reply = await fixture.call('POST', BULK_URL, `{"runs":[{}],"then":${followUp}}`);
  fixture.start(idOf(reply));
  fixture.end(idOf(reply), 'failed');
  assert.notDeepEqual(fixture.payloadRows(), []);

  machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [String(at(reply.json, 'batch'))] });

  assert.deepEqual(fixture.payloadRows(), []);
});

test("the fields of a function's payload are inputs of its workflow run, at any size and by any route", {
  slow: true,
}, async () => {
  const fixture = webhookFixture({ ...FUNCTION, inputs: INPUTS });
  fixture.machine.put({ name: 'notify', schedule: '', parentJob: 'deploy' });

  for (const bytes of [1, 60_000, 70_000, 500_000]) {
    const run = { payload: { env: 'prod', other: noise(bytes) }, delay };
    const keyed = { key: `k${bytes}`, on_same_key: 'update' };
    await fixture.call('POST', RUN_URL, { ...keyed, payload: { note: 'replaced' }, delay });
    const replies = [
      await fixture.call('POST', RUN_URL, run),
      await fixture.call('POST', BULK_URL, { runs: [run] }),
      await fixture.call('POST', RUN_URL, { ...run, ...keyed }),
    ];

    for (const reply of replies)
      assert.deepEqual(fixture.start(idOf(reply)).workflow?.inputs, { env: 'prod', note: '' });
  }
});

test('an input that is too large to pass on is omitted and counted, and never replaced by its default', async () => {
  const fixture = webhookFixture({ ...FUNCTION, inputs: INPUTS });
  fixture.machine.put({ name: 'notify', schedule: '', parentJob: 'deploy' });
  const run = { payload: { note: noise(900_000), env: 'prod' }, delay };
  await fixture.call('POST', RUN_URL, { ...run, key: 'k' });

  const large = await fixture.call('POST', RUN_URL, run);
  const updated = await fixture.call('POST', RUN_URL, { payload: { note: 'short' }, key: 'k', on_same_key: 'update' });

  const [first, second] = [large, updated].map((reply) => fixture.start(idOf(reply)).workflow);
  assert.deepEqual([first?.inputs, first?.omittedInputs], [{ env: 'prod' }, 1]);
  assert.deepEqual([second?.inputs['note'], second?.omittedInputs], ['short', undefined]);
});

test("the fields of a queue schedule's payload are inputs of its workflow runs", async () => {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  Object.assign(cluster.context, { executors: ['function', 'shell'] });
  const call = async (method: string, url: string, body?: object) => {
    const [reply] = await cluster.send([{ method, url: `/v1/${url}`, body }]);
    assert.ok(reply !== undefined && reply.status < 300, reply?.text);
  };
  const executor = { executor: 'function', executor_config: { module: 'load.mjs' } };
  await call('POST', 'jobs', { name: 'load', schedule: '@manually', ...executor, inputs: { region: 'eu' } });
  await call('POST', 'jobs', { name: 'publish', after: ['load'], command: 'true' });

  await call('PUT', 'queues/load/schedules', {
    schedules: [{ key: 'k', schedule: '@every 1m', payload: { region: 'us' } }],
  });
  await cluster.runFor(MINUTE_MS + 1_000);

  const workflow = [...cluster.replica.rows().values()].find((row) => row.type === 'workflow');
  assert.deepEqual(workflow?.inputs, { region: 'us' });
});

test('a repeated enqueue request is deduplicated after the job was edited, even if the edit makes the request invalid', async () => {
  for (const edit of EDITS) {
    const fixture = webhookFixture();
    const send = (payload: number) => fixture.call('POST', RUN_URL, { payload, delay }, IDEMPOTENT);
    const first = await send(1);

    fixture.put(edit);

    const [samePayload, otherPayload] = [await send(1), await send(2)];
    assert.deepEqual(
      [samePayload.status, idOf(samePayload), at(samePayload.json, 'repeated')],
      [202, idOf(first), true],
    );
    assert.equal(at(otherPayload.json, 'code'), edit === FUNCTION ? 'request-id-reused' : 'invalid');
  }
});

test('a repeated bulk enqueue that spans several log entries is deduplicated after the job was edited', {
  slow: true,
}, async () => {
  for (const edit of EDITS) {
    const fixture = webhookFixture();
    const first = await fixture.call('POST', BULK_URL, { runs: MANY_RUNS }, IDEMPOTENT);

    fixture.put(edit);

    assert.deepEqual((await fixture.call('POST', BULK_URL, { runs: MANY_RUNS }, IDEMPOTENT)).json, first.json);
  }
});

test('repeating a bulk enqueue whose stored responses have the old hashes and cover only a part adds the remaining runs without duplicates', async () => {
  const fixture = webhookFixture();
  // Release 5c8facfa stores this many of these runs per log entry.
  const firstChunk = MANY_RUNS.slice(0, 108);
  const runs = firstChunk.map(() => ({ terms: { delayMs: MINUTE_MS } }));
  const intent = { type: 'run-jobs', name: 'deploy', runs, isLast: false } as const;
  const stored = await fixture.backend.submit({
    requestId: 'once',
    bodyHash: sha256Hex(JSON.stringify(firstChunk)),
    intent,
  });

  const reply = await fixture.call('POST', BULK_URL, { runs: MANY_RUNS }, IDEMPOTENT);

  const batch = fixture.machine.state.get(keys.batch(String(at(stored, 'batch'))));
  assert.deepEqual([idOf(reply), at(batch, 'runs'), at(batch, 'isWhole')], [at(stored, 'runs.0.run.id'), 300, true]);
});
