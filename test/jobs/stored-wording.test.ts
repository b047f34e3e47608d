/** The texts in these tests are those that 0.17 has stored, and must not change. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { factsOfRefusal, restoreOfPause } from '../../src/jobs/stored-wording.ts';

test('a refusal that has only a text keeps its meaning', () => {
  for (const [message, facts] of [
    ['run r1 was made, and is no longer kept', { reason: 'expired', subject: { kind: 'run', name: 'r1' } }],
    ["there is no join token 'a'", { reason: 'unknown-name', subject: { kind: 'join token', name: 'a' } }],
    ['the time is no longer missing: it is done or in progress', { reason: 'time-not-missing' }],
    ['the cluster has had jobs, and a whole backup goes into a new one only', { reason: 'cluster-not-new' }],
    ["this server has not seen the job's latest version yet: try again", { reason: 'stale-job' }],
    ["job 'a' is disabled", {}],
  ] as const)
    assert.deepEqual(factsOfRefusal({ message }), facts);
});

test("a recorded reason takes precedence over a refusal's text", () => {
  assert.equal(factsOfRefusal({ message: "there is no job 'a'", reason: 'stale-job' }).reason, 'stale-job');
});

test("a restore's pause that has only a text keeps its meaning", () => {
  const reasons = ['restored from a backup', 'restored from a backup, and paused before: audit', 'restored'];

  const restores = reasons.map((reason) => restoreOfPause({ reason }));

  assert.deepEqual(restores, [{ earlierReason: null }, { earlierReason: 'audit' }, undefined]);
});
