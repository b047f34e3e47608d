import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RemoteAttempts } from '../../../src/api/workers/remote-attempts.ts';
import type { Ending } from '../../../src/executors/executor.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';

test("a worker's attempt adopted from another server is assumed to be retryable until it ends", async () => {
  const runs = new RemoteAttempts(new VirtualClock(0), () => {});

  const result = new Promise<Ending>((resolve) =>
    runs.follow({ execution: 'e', graceMs: 1_000, outputBytesMax: 100, startedAtMs: 0, timeoutMs: null }, resolve),
  );

  assert.equal(runs.isTriedAgain, true);
  runs.applyReport({ execution: 'e', output: '', progress: null, end: { result: null, error: null } });
  assert.equal((await result).outcome, 'succeeded');
  assert.equal(runs.isTriedAgain, false);
});

test('an attempt adopted from another server times out at its original deadline', async () => {
  const clock = new VirtualClock(50_000);
  const runs = new RemoteAttempts(clock, () => {});

  const result = new Promise<Ending>((resolve) =>
    runs.follow({ execution: 'e', graceMs: 0, outputBytesMax: 100, startedAtMs: 0, timeoutMs: 60_000 }, resolve),
  );
  while (clock.now() < 70_000 && clock.runNext());

  assert.deepEqual([(await result).outcome, (await result).reason], ['timed-out', 'time limit of 60000 ms']);
  assert.equal(clock.now(), 60_000);
});

test('a stop keeps its reason after the grace period, and an attempt that nobody has stopped is lost', () => {
  const clock = new VirtualClock(0);
  const runs = new RemoteAttempts(clock, () => {});
  for (const execution of ['unwanted', 'slow'])
    runs.follow({ execution, graceMs: 0, outputBytesMax: 100, startedAtMs: 0, timeoutMs: 1_000 }, () => {});

  runs.cancel('unwanted', 5_000);
  while (clock.runNext());

  assert.equal(runs.size, 0);
  assert.deepEqual(runs.reasonsFor(['unwanted', 'slow', 'other']), {
    unwanted: 'cancelled',
    slow: 'timeout',
    other: 'lease-expired',
  });
});

for (const [elapsedMs, outcome] of [
  [59_999, 'failed'],
  [60_000, 'timed-out'],
] as const)
  test(`an error after ${elapsedMs} of 60000 ms is ${outcome}, even if the server's timer is late`, async (context) => {
    const clock = new VirtualClock(0);
    const runs = new RemoteAttempts(clock, () => {});
    const result = new Promise<Ending>((resolve) =>
      runs.follow({ execution: 'e', graceMs: 0, outputBytesMax: 100, startedAtMs: 0, timeoutMs: 60_000 }, resolve),
    );
    context.mock.method(clock, 'monotonic', () => elapsedMs);

    runs.applyReport({ execution: 'e', output: '', progress: null, end: { result: null, error: 'deadline exceeded' } });

    assert.equal((await result).outcome, outcome);
  });
