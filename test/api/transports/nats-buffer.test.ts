/** The buffer for messages on job subjects, with the real state machine behind it. */
import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Failed } from '../../../src/api/backend.ts';
import {
  type BufferLimits,
  MessageBuffer,
  REPORT_MS,
  RETRY_MS,
  SHUTDOWN_MS,
  UNAVAILABLE_MS,
} from '../../../src/api/transports/nats-buffer.ts';
import { type Labels, type LogFields, noMetrics, silentLog } from '../../../src/base/telemetry.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { DEFAULT_LIMITS } from '../../../src/raft/core/state.ts';
import { patchStatus } from '../../../src/scheduler/state/core/apply-context.ts';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { test } from '../../helpers/slow.ts';
import { Machine } from '../../scheduler/machine.ts';
import { FakeBackend, fakeContext } from '../fake-backend.ts';

interface Options {
  readonly job?: Partial<Job>;
  readonly limits?: BufferLimits;
}

function setup({ job = {}, limits }: Options = {}) {
  const machine = new Machine();
  const uid = machine.put({ executor: 'http', executorConfig: { url: 'http://127.0.0.1/', method: 'POST' }, ...job });
  const intents: Intent[] = [];
  /** While `code` is set, submissions fail with it. The submission number `unknown` is applied, but its response is lost. */
  const outage: { code: Failed['code'] | null; unknown?: number } = { code: null };
  const backend = new FakeBackend();
  backend.jobs.toRun = async (name) => (name === 'job' ? machine.state.get(keys.job(uid)) : undefined);
  backend.submit = async (submission) => {
    const { intent, requestId } = submission;
    intents.push(intent);
    if (outage.code !== null) return { type: 'failed', code: outage.code, message: outage.code };
    machine.caller = submission;
    const result = machine.submit(intent, requestId, machine.nextRequest());
    machine.caller = {};
    return intents.length === outage.unknown ? { type: 'failed', code: 'outcome-unknown', message: 'lost' } : result;
  };
  const clock = new VirtualClock();
  const dropped: Record<string, number> = {};
  const count = (_name: string, { reason = '' }: Labels = {}, by = 1): void => {
    if (by > 0) dropped[reason] = (dropped[reason] ?? 0) + by;
  };
  const warnings: (LogFields | undefined)[] = [];
  const log = { ...silentLog, warn: (_text: string, fields?: LogFields) => void warnings.push(fields) };
  const responses = new Map<string, { status: number; run?: { id: string } }>();
  const context = fakeContext(backend, { clock, log, metrics: { ...noMetrics, count } });
  const buffer = new MessageBuffer(
    context,
    (reply, { status, body }) => {
      assert.ok(!responses.has(reply));
      responses.set(reply, { ...(body as object), status });
    },
    limits,
  );
  let sentCount = 0;
  const publish = (bodies: readonly (string | Uint8Array)[], name = 'job'): void => {
    for (const body of bodies) {
      const id = String(sentCount++);
      buffer.add(name, { subject: 'orders', reply: id, requestId: id, body: Buffer.from(body), by: { door: 'nats' } });
    }
  };
  const advance = async (ms = 0): Promise<void> => {
    await nextTurn();
    for (let passedMs = 0; passedMs < ms; passedMs += RETRY_MS) {
      clock.advance(RETRY_MS);
      await nextTurn();
    }
  };
  const statuses = () => Array.from({ length: sentCount }, (_, index) => responses.get(String(index))?.status);
  /** The payloads of the runs, in creation order. */
  const payloads = () =>
    machine
      .openRuns(uid)
      .toSorted((left, right) => left.group.localeCompare(right.group))
      .map((run) => JSON.parse(run.change?.payload ?? 'null'));
  return { machine, uid, buffer, intents, outage, dropped, warnings, publish, advance, statuses, payloads };
}

function numberedBodies(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `n${index}`);
}

test('a burst of NATS messages is submitted in batches, and the runs start in message order', {
  slow: true,
}, async () => {
  const { intents, dropped, publish, advance, statuses, payloads } = setup();

  publish(numberedBodies(1_201));
  await advance();

  assert.deepEqual(payloads(), numberedBodies(1_201));
  assert.deepEqual([...new Set(statuses())], [202]);
  assert.deepEqual([intents.length, dropped], [7, {}]);
});

test('a batch of large messages fits in a log entry', { slow: true }, async () => {
  const { intents, publish, advance, payloads } = setup();

  publish(Array.from({ length: 30 }, () => '€'.repeat(20_000)));
  await advance();

  assert.equal(payloads().length, 30);
  assert.ok(intents.every((intent) => Buffer.byteLength(JSON.stringify(intent)) < DEFAULT_LIMITS.entryBytesMax));
});

test('under backpressure messages wait without a time limit, and keep their order', { slow: true }, async () => {
  const { machine, dropped, publish, advance, payloads } = setup();
  machine.submit({ type: 'set-settings', settings: { pendingRunsMax: 100 } });

  publish(numberedBodies(300));
  await advance(2 * UNAVAILABLE_MS);
  const accepted = payloads().length;
  machine.submit({ type: 'set-settings', settings: { pendingRunsMax: 1_000 } });
  await advance(RETRY_MS);

  assert.deepEqual([accepted, dropped], [90, {}]);
  assert.deepEqual(payloads(), numberedBodies(300));
});

test('resubmitting a batch after an unknown outcome creates no duplicate runs', async () => {
  const { outage, intents, publish, advance, statuses, payloads } = setup();
  outage.unknown = 2;

  publish(numberedBodies(5));
  await advance(RETRY_MS);

  assert.deepEqual(payloads(), numberedBodies(5));
  assert.deepEqual([intents.length, statuses()], [4, [202, 202, 202, 202, 202]]);
});

test('without a leader, each message is buffered for up to a minute and then dropped', async () => {
  const { outage, dropped, publish, advance, statuses, payloads } = setup();
  outage.code = 'no-leader';

  publish(['old', 'old']);
  await advance(UNAVAILABLE_MS / 2);
  publish(['young']);
  await advance(UNAVAILABLE_MS / 2);
  outage.code = null;
  await advance(RETRY_MS);

  assert.deepEqual([statuses(), payloads(), dropped], [[503, 503, 202], ['young'], { unavailable: 2 }]);
});

test('the buffer is limited by message count and by bytes, and accepts messages again once it has drained', async () => {
  const { dropped, warnings, publish, advance, statuses } = setup({ limits: { messages: 3, bytes: 1_000 } });

  publish(['a'.repeat(600), 'b'.repeat(600), 'c', 'd', 'e']);
  await advance(REPORT_MS);
  publish(['f'.repeat(900)]);
  await advance();

  assert.deepEqual([statuses(), dropped], [[202, 429, 202, 202, 429, 202], { 'buffer-full': 2 }]);
  assert.deepEqual(
    warnings.map((fields) => [fields?.['job'], fields?.['reason'], fields?.['count']]),
    [['job', 'buffer-full', 2]],
  );
});

test('when a blocked job has filled the buffer, its newest messages are evicted to make room for other jobs', async () => {
  for (const limits of [
    { messages: 4, bytes: 10_000 },
    { messages: 100, bytes: 440 },
  ]) {
    const { outage, dropped, publish, advance, statuses } = setup({ limits });
    outage.code = 'overloaded';
    const body = 'x'.repeat(100);
    publish([body, body, body, body, body], 'job');

    publish([body, body, body], 'other');
    outage.code = null;
    await advance(RETRY_MS);

    // The other job does not exist, so 404 shows that its message was submitted.
    assert.deepEqual(statuses(), [202, 202, 429, 429, 429, 404, 404, 429]);
    assert.deepEqual(dropped, { 'buffer-full': 4, refused: 2 });
  }
});

test('a bad message is dropped with its reason, and the rest of its batch is accepted', async () => {
  const { dropped, publish, advance, statuses } = setup();

  publish(['a', 'b', 'x'.repeat(1_100_000), Uint8Array.of(0xff, 0, 0x80), 'c']);
  publish(['d'], 'deleted');
  await advance();

  assert.deepEqual(statuses(), [202, 202, 400, 400, 202, 404]);
  assert.deepEqual(dropped, { 'too-large': 1, invalid: 1, refused: 1 });
});

test("messages dropped because of a job's settings have distinct reasons", async () => {
  const [noOverlap, disabled] = [setup({ job: { concurrency: 'forbid' } }), setup({ job: { disabled: true } })];

  for (const { publish } of [noOverlap, disabled]) publish(numberedBodies(3));
  await disabled.advance();

  assert.deepEqual([noOverlap.statuses(), noOverlap.dropped], [[202, 409, 409], { overlap: 2 }]);
  assert.deepEqual([disabled.statuses(), disabled.dropped], [[404, 404, 404], { disabled: 3 }]);
});

test('messages dropped for a quarantined job are not counted as dropped because of overlapping runs', async () => {
  const { machine, uid, publish, advance, statuses, dropped } = setup({ job: { concurrency: 'forbid' } });
  patchStatus(machine.state, uid, { quarantine: { sinceMs: 0, index: 1, commands: ['fire'] } });
  machine.state.meta = { ...machine.state.meta, quarantined: 1 };

  publish(numberedBodies(3));
  await advance();

  assert.deepEqual([statuses(), dropped], [[409, 409, 409], { refused: 3 }]);
});

test('shutdown submits what is buffered', { slow: true }, async () => {
  const { buffer, publish, payloads } = setup();
  publish(numberedBodies(500));

  await buffer.close();

  assert.equal(payloads().length, 500);
});

test('shutdown drops and logs what the cluster does not accept in time', async () => {
  const { buffer, outage, dropped, warnings, publish, advance, statuses } = setup();
  outage.code = 'overloaded';
  publish(numberedBodies(2));

  await Promise.all([buffer.close(), advance(SHUTDOWN_MS)]);

  assert.deepEqual([statuses(), dropped], [[503, 503], { shutdown: 2 }]);
  assert.deepEqual(
    warnings.map((fields) => [fields?.['reason'], fields?.['count']]),
    [['shutdown', 2]],
  );
});
