import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findDefaultRisks, type RecentRun } from '../../src/jobs/default-risks.ts';
import { uncheckedStatusNote } from '../../src/jobs/options/status-codes.ts';

const JOB = { executor: 'http', executorConfig: {}, tags: null, targets: null };

function runsOn(...counts: readonly number[]): RecentRun[] {
  return counts.map((targets) => ({ targets, reason: '' }));
}

test('an error status is reported for ten runs', () => {
  const error = { targets: 1, reason: uncheckedStatusNote(503) };

  assert.deepEqual(findDefaultRisks(JOB, [...runsOn(...Array(9).fill(1)), error], false), ['expectCode']);
  assert.deepEqual(findDefaultRisks(JOB, [...runsOn(...Array(10).fill(1)), error], false), []);
});

test('several nodes are reported only for the latest run that started, and only without default-targets', () => {
  assert.deepEqual(findDefaultRisks(JOB, runsOn(0, 3, 1), false), ['targets']);
  assert.deepEqual(findDefaultRisks(JOB, runsOn(1, 3), false), []);
  assert.deepEqual(findDefaultRisks(JOB, runsOn(3), true), []);
});
