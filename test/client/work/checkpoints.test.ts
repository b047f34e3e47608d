/** When a worker writes its handlers' checkpoints, against a scripted server on a virtual clock. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { WrittenWorkerAnswer, WrittenWorkerCall } from '../../../src/api/workers/definitions.ts';
import { CodedError } from '../../../src/base/errors.ts';
import { FakeCluster, runHandler } from '../../../src/client/testing.ts';
import type { Handler, HandlerContext, Work, WorkContext } from '../../../src/client/work/handler.ts';
import type { AttemptSpec } from '../../../src/client/work/port.ts';
import { Worker } from '../../../src/client/worker.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { TASK } from './task.ts';

const NO_LEADER = new CodedError('no-leader', 'there is no leader');
const ENDED = new CodedError('conflict', 'the attempt is over', { reason: 'attempt-ended' });

/** Starts an attempt whose handler the test ends. `events` has the requests to save, and the reported end. */
async function startAttempt(changes: Partial<AttemptSpec> = {}) {
  const clock = new VirtualClock(0);
  const task = { ...TASK, fence: 7, ...changes };
  const server = { events: [] as string[], output: '', failure: undefined as Error | undefined, isSilent: false };
  const sleep = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));
  const call = async ({ runs = [] }: WrittenWorkerCall): Promise<WrittenWorkerAnswer> => {
    if (server.isSilent) await new Promise(() => {});
    const ended = runs.filter((run) => run.ended === true);
    server.output += runs.map(({ output = '' }) => output).join('');
    for (const { error = 'success', hand_back: handBack } of ended)
      if (!server.events.some((event) => event.startsWith('end'))) server.events.push(`end ${handBack ?? error}`);
    await sleep(10);
    return { place: 's.1', start: [task], stop: [], done: ended.map((run) => run.execution), valid_ms: 10_000 };
  };
  const sendCheckpoint = async (body: string): Promise<void> => {
    const { execution, fence, seq, checkpoint } = JSON.parse(body);
    assert.deepEqual([execution, fence], ['e', 7]);
    server.events.push(`save ${seq} ${JSON.stringify(checkpoint)}`);
    await sleep(100);
    if (server.failure !== undefined) throw server.failure;
  };
  const started: { context: HandlerContext; succeed: (result?: unknown) => void; fail: (error: Error) => void }[] = [];
  const handler: Handler = (_input, context) =>
    new Promise((succeed, fail) => started.push({ context, succeed, fail }));
  const warnings: string[] = [];
  const port = { call, sendCheckpoint, clock, note: () => {}, warn: (text: string) => void warnings.push(text) };
  const worker = new Worker(port, 'a', handler, {});
  const advance = async (ms: number): Promise<void> => {
    let isDue = false;
    clock.after(ms, () => {
      isDue = true;
    });
    for (await turn(); !isDue; await turn()) clock.runNext();
  };
  await advance(50);
  const { context, succeed, fail } = started[0] ?? assert.fail('the attempt has not started');
  /** Awaits a save, and records its outcome among the events. */
  const awaitSave = (value: unknown): void =>
    void context.save(value).then(
      () => server.events.push(`saved ${value}`),
      (error: CodedError) => server.events.push(`failed ${value} ${error.reason ?? error.code}`),
    );
  return {
    server,
    events: server.events,
    warnings,
    worker,
    advance,
    save: context.save,
    awaitSave,
    succeed,
    fail,
    context,
  };
}

test('saves that nobody awaits are written once in five seconds, with the value as it was when it was saved', async () => {
  const { events, advance, save } = await startAttempt();
  const cursor = { row: 0 };

  for (cursor.row = 1; cursor.row <= 12; cursor.row += 1) {
    save(cursor);
    await advance(990);
  }

  assert.deepEqual(events, ['save 6 {"row":6}', 'save 12 {"row":12}']);
});

test('an awaited save is written at once, and those that follow share the next request', async () => {
  const { events, advance, awaitSave } = await startAttempt();

  for (const row of [1, 2, 3]) awaitSave(row);
  await advance(6_000);

  assert.deepEqual(events, ['save 1 1', 'save 3 3', 'saved 1', 'saved 2', 'saved 3']);
});

test('an awaited save is repeated during a failover, and fails after five minutes', async () => {
  const { server, events, advance, awaitSave } = await startAttempt();
  server.failure = NO_LEADER;
  awaitSave(1);
  await advance(1_000);
  server.failure = undefined;
  await advance(1_000);
  assert.deepEqual(events, ['save 1 1', 'save 1 1', 'save 1 1', 'saved 1']);

  Object.assign(server, { failure: NO_LEADER, isSilent: true });
  awaitSave(2);
  await advance(299_000);
  assert.equal(events.at(-1), 'save 2 2');
  await advance(3_000);
  assert.equal(events.at(-1), 'failed 2 no-leader');
});

test('once the attempt has lost its run, awaited saves fail, and nothing more is sent', async () => {
  const { server, events, advance, awaitSave, save } = await startAttempt();
  server.failure = ENDED;

  awaitSave(1);
  await advance(1_000);
  awaitSave(2);
  save(3);
  await advance(6_000);

  assert.deepEqual(events, ['save 1 1', 'failed 1 attempt-ended', 'failed 2 attempt-ended']);
});

test('an awaited save fails soon after the lease has expired', async () => {
  const { server, events, advance, awaitSave } = await startAttempt({ again: true });
  Object.assign(server, { failure: NO_LEADER, isSilent: true });

  awaitSave(1);
  await advance(14_000);

  assert.equal(events.at(-1), 'failed 1 deadline');
});

test('a failed save that nobody awaits is a warning in the output, and is tried again', async () => {
  const { server, events, advance, save } = await startAttempt();
  server.failure = NO_LEADER;

  save(1);
  await advance(6_000);
  server.failure = undefined;
  await advance(15_000);

  assert.deepEqual(events, ['save 1 1', 'save 1 1']);
  assert.equal(server.output, 'carillon: a checkpoint could not be saved: there is no leader\n');
});

test('the last save precedes a failure or a hand-back, and is dropped after a success', async () => {
  const [failing, leaving, succeeding] = [await startAttempt(), await startAttempt(), await startAttempt()];
  for (const { save } of [failing, leaving, succeeding]) save(1);

  failing.fail(new Error('down'));
  void leaving.worker.close({ timeout: 0 });
  succeeding.succeed();
  for (const { advance } of [failing, leaving, succeeding]) await advance(6_000);

  assert.deepEqual(
    [failing.events, leaving.events, succeeding.events],
    [['save 1 1', 'end down'], ['save 1 1', 'end shutdown'], ['end success']],
  );
});

test('a handler that saves when its signal is aborted for a hand-back has time to do so', async () => {
  const { events, advance, save, fail, worker, context } = await startAttempt();
  const aborted = once(context.signal, 'abort');
  void worker.close({ timeout: 0 });
  await advance(50);
  await aborted;

  save(9);
  fail(new Error('aborted'));
  await advance(400);

  assert.deepEqual(events, ['save 1 9', 'end shutdown']);
});

test('a handler that ignores its signal is handed back after a short wait', async () => {
  const { events, advance, worker, context } = await startAttempt();
  assert.equal(context.signal.aborted, false);

  void worker.close({ timeout: 0 });
  await advance(350);

  assert.deepEqual(events, ['end shutdown']);
});

test('a save that comes after the hand-back is a warning', async () => {
  const { events, warnings, advance, save, worker } = await startAttempt();
  void worker.close({ timeout: 0 });
  await advance(1_000);

  save(1);
  save(2);
  await advance(6_000);

  assert.deepEqual(events, ['end shutdown']);
  assert.deepEqual(warnings, ['a handler of a: a checkpoint could not be saved: the attempt has ended']);
});

test('a last save that cannot be written delays a failure by ten seconds, and a closing worker by three', async () => {
  for (const [isClosing, waitMs] of [
    [false, 10_000],
    [true, 3_000],
  ] as const) {
    const { server, events, advance, save, fail, worker } = await startAttempt();
    server.failure = NO_LEADER;
    save(1);

    fail(new Error('down'));
    if (isClosing) void worker.close({ timeout: 0 });
    await advance(waitMs - 100);
    assert.equal(events.at(-1), 'save 1 1');
    await advance(200);

    assert.equal(events.at(-1), 'end down');
    assert.match(server.output, /carillon: a checkpoint could not be saved: the cluster did not confirm/);
  }
});

test('save throws at once for a value that is too large or no JSON', async () => {
  const { save, events, advance } = await startAttempt();

  assert.throws(() => save('é'.repeat(8_192)), { code: 'invalid', message: /16386 bytes .* limit is 16384/ });
  assert.throws(() => save(undefined), /needs a JSON value, or null/);
  assert.throws(() => save(1n), /BigInt/);
  assert.throws(() => save({ seen: new Set([1]) }), { name: 'TypeError', message: /the Set in checkpoint\.seen/ });

  await advance(6_000);
  assert.deepEqual(events, []);
});

test('runHandler gives a handler its checkpoint, and returns the one that the next attempt would get', async () => {
  const next = async (end: string, { checkpoint, save, snooze }: HandlerContext<{ row: number }>) => {
    if (end !== 'saves nothing') save(end === 'deletes' ? null : { row: (checkpoint?.row ?? 0) + 1 });
    // @ts-expect-error The type of the checkpoint is declared.
    if (end === 'never') save({ page: 1 });
    if (end !== 'succeeds') snooze('1s');
  };

  const ends = ['snoozes', 'saves nothing', 'deletes', 'succeeds'];
  const outcomes = await Promise.all(ends.map((end) => runHandler(next, end, { checkpoint: { row: 4 } })));

  assert.deepEqual(
    outcomes.map(({ checkpoint }) => checkpoint),
    [{ row: 5 }, { row: 4 }, undefined, undefined],
  );
});

test('the fake cluster passes a checkpoint to the next attempt as JSON, through middleware', async () => {
  const cluster = new FakeCluster();
  const carillon = cluster.connect({ middleware: [{ handle: (run, next) => next({ ...run }) }] });
  const queue = await carillon.queue('imports');
  queue.work(async (_payload, { checkpoint, save, snooze }) => {
    if (checkpoint !== undefined) return checkpoint;
    await save({ since: new Date(0) });
    return snooze('1s');
  });
  await queue.enqueue(1);

  await cluster.drain();
  const [second] = await cluster.drain();

  assert.deepEqual(second?.result, { since: '1970-01-01T00:00:00.000Z' });
});

test('a context that a test builds without `save` still fits a handler of the type `Work`', async () => {
  const work: Work<number> = (payload, { attempt }) => payload + attempt;
  const unused = (): never => assert.fail();
  const functions = { log: unused, progress: unused, fail: unused, snooze: unused };
  const context: WorkContext = { ...TASK, ...functions, signal: AbortSignal.abort() };

  assert.deepEqual([work(1, context), (await runHandler(work, 1)).result], [2, 2]);
});
