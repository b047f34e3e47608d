import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Ending } from '../../src/executors/executor.ts';
import { RemoteRuns } from '../../src/executors/workers/remote-runs.ts';
import { VirtualClock } from '../base/virtual-clock.ts';

test('a worker that another server has taken over is answered soon, as what it runs may end without answers', async () => {
  const runs = new RemoteRuns(new VirtualClock(0), () => {});

  const ending = new Promise<Ending>((ended) =>
    runs.follow({ execution: 'e', graceMs: 1_000, outputBytesMax: 100, startedAtMs: 0, timeoutMs: null }, ended),
  );

  assert.equal(runs.isTriedAgain, true);
  runs.applyReport({ execution: 'e', output: '', progress: null, end: { result: null, error: null } });
  assert.equal((await ending).outcome, 'succeeded');
  assert.equal(runs.isTriedAgain, false);
});

test('a run that another server has begun ends at its own time limit, and names that', async () => {
  const clock = new VirtualClock(50_000);
  const runs = new RemoteRuns(clock, () => {});

  const ending = new Promise<Ending>((ended) =>
    runs.follow({ execution: 'e', graceMs: 0, outputBytesMax: 100, startedAtMs: 0, timeoutMs: 60_000 }, ended),
  );
  while (clock.now() < 70_000 && clock.runNext());

  assert.deepEqual([(await ending).outcome, (await ending).reason], ['timed-out', 'time limit of 60000 ms']);
  assert.equal(clock.now(), 60_000);
});
