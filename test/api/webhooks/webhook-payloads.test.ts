/** Large webhook payloads, and the `gather` setting, which combines several deliveries into one run. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type EventOutcome, startByEvents } from '../../../src/api/runs/start-by-event.ts';
import { specOfOrder } from '../../../src/executors/spec-of-order.ts';
import { EVENT_BYTES_MAX } from '../../../src/jobs/runs/stored-payload.ts';
import { MINUTE_MS } from '../../scheduler/machine.ts';
import { BEARER, FUNCTION, githubHeaders, INPUTS, inputOf, noise, REFERENCE, webhookFixture } from '../webhook-job.ts';

test('a signed webhook body of the maximum size reaches the command intact, and is stored in log entries within the size limit', async () => {
  const hook = webhookFixture();
  const body = `{"id":12345678901234567890,"text":"${noise(EVENT_BYTES_MAX - 37)}"}`;

  const { status, run } = await hook.deliver(body, githubHeaders('push', body));

  assert.deepEqual([status, body.length], [202, EVENT_BYTES_MAX]);
  assert.ok(hook.stdin(run) === body);
  assert.ok(hook.machine.log.every((entry) => entry.length < 256 * 1024));
  assert.ok(JSON.stringify(hook.machine.run(run)).length < 1_000);
});

test('every executor that accepts a payload receives large and small payloads in the same format', async () => {
  const executors = [
    [{ executor: 'http', executorConfig: { method: 'POST', url: 'http://127.0.0.1/' } }, 'body'],
    [{ executor: 'nats', executorConfig: { url: 'nats://127.0.0.1', subject: 'a' } }, 'message'],
    [{ executor: 'worker', executorConfig: {} }, 'input'],
    [FUNCTION, 'input'],
  ] as const;
  for (const [fields, option] of executors) {
    for (const count of [1, 65_534 / 14, 65_548 / 14, 100_000]) {
      const hook = webhookFixture(fields);
      const body = `${REFERENCE}\n"`.repeat(count);

      const { run } = await hook.deliver(body);

      assert.ok(hook.start(run).config[option] === body, `${fields.executor} ${count}`);
    }
  }
});

test('a function gets a large body as JSON, with more values than an API request may have', async () => {
  const hook = webhookFixture(FUNCTION);
  const body = `{"n":1.0,"items":[${Array(200_000).fill('"\\"é"').join()}]}`;

  const { run } = await hook.deliver(body.replace(':', ': \n'));

  assert.ok(inputOf(hook.start(run)) === body);
});

test('a webhook body whose JSON is nested too deeply is passed on as text, whatever its size', async () => {
  const hook = webhookFixture(FUNCTION);
  for (const depth of [40, 200_000]) {
    const body = '['.repeat(depth) + ']'.repeat(depth);

    const { run } = await hook.deliver(body);

    assert.ok(inputOf(hook.start(run)) === JSON.stringify(body));
  }
});

test('an attempt whose payload is missing or damaged fails with a reason', async () => {
  const hook = webhookFixture();
  hook.order((await hook.deliver(noise(400_000))).run);
  const [item] = hook.items;
  assert.ok(item?.payload !== undefined);
  const { payload } = item;

  const errors = [0, 1].map((count) =>
    specOfOrder({ ...item, payload: { ...payload, parts: payload.parts.slice(0, count) } }, {}),
  );

  assert.match(errors.join(), /^the payload of the run is no longer kept,the payload of the run cannot be read/);
});

test('a webhook body above the size limit is rejected, and the rejection is recorded on the job', async () => {
  const hook = webhookFixture();

  const [raw, escaped] = [
    await hook.deliver('x'.repeat(EVENT_BYTES_MAX + 1)),
    await hook.deliver('"'.repeat(EVENT_BYTES_MAX)),
  ];

  assert.deepEqual([raw.status, raw.detail], [413, 'the request body exceeds 4194304 bytes']);
  assert.equal(escaped.status, 413);
  assert.match(
    (await hook.why()).answer,
    /; 2 webhook deliveries were refused, the last at .*: the payload has 8388610 bytes as JSON/,
  );
});

test('a burst of assignments with large payloads is sent to the node over several heartbeats', async () => {
  const hook = webhookFixture();
  for (const seed of ['a', 'b', 'c', 'd']) hook.order((await hook.deliver(noise(3_000_000, seed))).run);
  const sentAtOnce = hook.items.length;

  assert.equal(hook.outgoing.beat(), true);
  hook.outgoing.send(() => () => {});

  assert.deepEqual([sentAtOnce, hook.items.length, hook.outgoing.beat()], [3, 4, false]);
});

test("a retry shares the original run's stored payload, which is deleted with the last run that uses it", async () => {
  const hook = webhookFixture({ keepRuns: 1, keepResultsForMs: 0 });
  const body = noise(400_000);
  const { run } = await hook.deliver(body);
  hook.start(run);
  hook.end(run, 'succeeded');
  const finishOther = async () => {
    const other = (await hook.deliver('small')).run;
    hook.start(other);
    hook.end(other, 'succeeded');
  };

  const retry = hook.retry(run);
  await finishOther();

  assert.ok(retry.type === 'retried' && hook.machine.run(run) === undefined);
  assert.ok(hook.stdin(retry.run) === body);
  hook.end(retry.run, 'succeeded');
  await finishOther();
  assert.deepEqual(hook.payloadRows(), []);
});

test('the stored chunks of an abandoned upload are cleaned up later, and deleting a job deletes all its payloads', async () => {
  const hook = webhookFixture();
  for (const index of [0, 1])
    hook.machine.submit({ type: 'stage-payload', name: 'deploy', id: 'a', index, data: 'AAAA' });
  const orphanedChunks = hook.payloadRows().filter((key) => key.startsWith('payload/'));
  hook.machine.nowMs += 5 * MINUTE_MS;

  await hook.deliver(noise(3_000_000));
  assert.deepEqual([orphanedChunks.length, hook.payloadRows().filter((key) => orphanedChunks.includes(key))], [2, []]);
  hook.machine.submit({ type: 'delete-job', name: 'deploy' });
  hook.machine.apply({ type: 'purge', nowMs: hook.machine.nowMs, uid: hook.uid });

  assert.deepEqual([hook.payloadRows(), hook.machine.state.has(`purge/${hook.uid}`)], [[], false]);
});

test('when `gather` combines several deliveries into one run, the run gets the newest payload by default, whatever the payload sizes', async () => {
  for (const bodies of [
    ['a', noise(300_000)],
    [noise(300_000), 'b'],
    [noise(70_000, 'a'), noise(300_000, 'b')],
  ]) {
    const hook = webhookFixture({ gatherMs: 30_000 });
    const runs = new Set<string>();

    for (const body of [...bodies, '']) runs.add((await hook.deliver(body)).run);

    assert.ok(runs.size === 1 && hook.stdin([...runs].join()) === bodies[1]);
    assert.equal(hook.payloadRows().length, bodies[1] === 'b' ? 0 : 5);
  }
});

test('`gather_payloads: all` gives the run every payload in order, each once', async () => {
  const hook = webhookFixture({ gatherMs: 30_000, gatherPayloads: 'all' });
  const bodies = ['{"a": 1}', 'two\nlines', '', noise(400_000), ...Array.from({ length: 300 }, (_, n) => `[${n}]`)];
  const runs = new Set<string>();

  for (const [index, body] of [...bodies.entries(), [0, bodies[0]]] as [number, string][])
    runs.add((await hook.deliver(body, { ...BEARER, 'idempotency-key': `k${index}` })).run);

  const expected = [{ a: 1 }, 'two\nlines', null, bodies[3], ...Array.from({ length: 300 }, (_, n) => [n])];
  assert.deepEqual(JSON.parse(hook.stdin([...runs].join())), expected);
  assert.ok(hook.payloadRows().filter((key) => key.startsWith('payload/')).length < 7);
});

test("an event whose payload would exceed the size limit of a run's combined payloads starts a new run", async () => {
  const hook = webhookFixture({ gatherMs: 30_000, gatherPayloads: 'all' });
  const large = 'x'.repeat(EVENT_BYTES_MAX - 10);

  const runs = [await hook.deliver(large), await hook.deliver('does not fit'), await hook.deliver('c')];
  hook.put({ gatherMs: 30_000 });
  runs.push(await hook.deliver('newest only'));

  const payloads = [...new Set(runs.map(({ run }) => run))].map(hook.stdin);
  assert.deepEqual(payloads, [`["${large}"]`, '["does not fit","c"]', 'newest only']);
});

test('with `gather`, all NATS messages in one log entry are combined into the run, and the NATS message size limit still applies', async () => {
  const hook = webhookFixture({ gatherMs: 30_000, gatherPayloads: 'all' });
  const bodies = ['{"a":1}', 'b', 'x'.repeat(1_100_000), noise(1_048_576), 'c'];
  const events = bodies.map((body, index) => ({
    body: Buffer.from(body),
    requestId: `m${index}`,
    by: { door: 'nats' } as const,
  }));

  const { job } = hook.machine.job(hook.uid);
  const outcomes: EventOutcome[] = [];
  while (outcomes.length < events.length)
    outcomes.push(...(await startByEvents(hook.context, job, events.slice(outcomes.length))));

  const [first, ...others] = outcomes;
  assert.ok(first?.type === 'run');
  assert.deepEqual(
    others.map(({ type }) => type),
    ['run', 'failed', 'run', 'run'],
  );
  assert.ok(hook.stdin(first.run.id) === `[{"a":1},"b","${bodies[3]}","c"]`);
});

test('retrying a workflow run passes the original webhook payload and event to its root job', async () => {
  const hook = webhookFixture();
  hook.machine.put({ name: 'notify', schedule: '', parentJob: 'deploy' });
  const body = noise(400_000);
  const { run } = await hook.deliver(body, githubHeaders('push', body));
  hook.start(run);
  hook.end(run, 'failed');

  hook.machine.submit({ type: 'retry-workflow', workflow: hook.machine.run(run)?.workflow?.id ?? '' });

  const { config, event } = hook.start(hook.machine.openRuns(hook.uid)[0]?.id ?? '');
  assert.ok(event === 'push' && config['payload'] === Buffer.from(body).toString('base64'));
});

test('an accepted payload of nearly 64 KiB still runs once its job gains inputs', async () => {
  const hook = webhookFixture(FUNCTION);
  const inRow = await hook.deliver(`{"text":"${'x'.repeat(65_520)}"}`);
  const stored = await hook.deliver(`{"text":"${'x'.repeat(70_000)}"}`);

  hook.put({ ...FUNCTION, inputs: INPUTS });

  assert.equal(JSON.parse(inputOf(hook.start(stored.run))).env, 'staging');
  assert.deepEqual(JSON.parse(inputOf(hook.start(inRow.run))), { env: 'staging', note: '', text: 'x'.repeat(65_520) });
});
