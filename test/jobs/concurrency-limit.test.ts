import assert from 'node:assert/strict';
import { test } from 'node:test';
import { limitWarnings } from '../../src/jobs/placement/concurrency-limit.ts';

const limits = [
  { name: 'db', units: 2, used: 2 },
  { name: 'held', units: 0, used: 0 },
];

test('a job that wants more units than its limit has is warned of, unless the limit holds all its jobs back', () => {
  const warned = [{ db: 2 }, { held: 1 }, { db: 3 }].map((wanted) => limitWarnings(limits, wanted));

  assert.deepEqual(warned, [
    [],
    [],
    ['limits.db: the job can never run: it needs 3 units, and the limit has 2 in all'],
  ]);
});
