import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fullJob } from '../../../../src/jobs/job.ts';
import { withPlacement } from '../../../../src/scheduler/state/core/apply-context.ts';

const JOB = fullJob({ name: 'mail', schedule: '@manually', executor: 'worker' });

test('a run with only a payload is placed without copying its job', () => {
  assert.equal(withPlacement(JOB, { payload: '1', acceptedFor: 'worker' }), JOB);
});

test("a run's node, tags and targets each override its job's", () => {
  for (const change of [{ node: 'a1' }, { tags: { role: 'web' } }, { targets: 2 }])
    assert.deepEqual(withPlacement(JOB, change), { ...JOB, ...change });
});
