import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Lateness, latenessOf } from '../../bench/same-second.ts';

/** Takes the start times of each job, for bursts at 1,000 and 2,000. */
function lateness(...jobs: readonly number[][]): Lateness[] {
  const starts = jobs.flatMap((times, job) => times.map((atMs) => ({ job, atMs })));
  return latenessOf(starts, jobs.length, [1_000, 2_000]);
}

test('a start counts for its own burst, even after the next burst is due', () => {
  assert.deepEqual(lateness([2_100, 2_200], [1_009, 2_000]), [
    { first: 9, last: 1_100 },
    { first: 0, last: 200 },
  ]);
});

test('a missing, repeated or early start fails the bursts, even if the total is right', () => {
  assert.throws(() => lateness([1_001], [1_001, 2_001, 2_002]), /1 missing and 1 repeated/);
  assert.throws(() => lateness([1_001, 1_999]), /1 ms early/);
});
