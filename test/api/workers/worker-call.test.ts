import assert from 'node:assert/strict';
import { test } from 'node:test';
import { firstSpecs, type WorkerAttemptSpec } from '../../../src/api/workers/worker-call.ts';

function tasks(count: number, inputBytes: number): readonly WorkerAttemptSpec[] {
  const task = { run: 'r', job: 'a', attempt: 1, fence: 7, scheduledAtMs: null, parents: [], timeoutMs: null };
  const input = JSON.stringify('é'.repeat(inputBytes / 2));
  return Array.from({ length: count }, (_, index) => ({ ...task, execution: `e${index}`, input, isTriedAgain: false }));
}

test('a response to a worker stays within the NATS payload limit, but has at least one attempt', () => {
  const [small, large, huge] = [tasks(1_000, 100), tasks(30, 60_000), tasks(2, 900_000)];

  assert.equal(firstSpecs(small), small);
  // An input counts twice, in case every character must be escaped.
  assert.deepEqual(firstSpecs(large), large.slice(0, 3));
  assert.deepEqual(firstSpecs(huge), huge.slice(0, 1));
  assert.deepEqual(firstSpecs([]), []);
});
