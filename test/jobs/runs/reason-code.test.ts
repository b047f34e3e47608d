import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PendingFinishes } from '../../../src/dispatcher/batches.ts';
import { readAgentReport } from '../../../src/executors/untrusted-messages.ts';
import { type Finish, UNKNOWN_FINISH } from '../../../src/jobs/execution.ts';
import { describeEnding } from '../../../src/jobs/runs/describe-outcome.ts';
import { reasonCodeOf } from '../../../src/jobs/runs/reason-code.ts';

test('the reason texts of results that were stored without a code map to reason codes', () => {
  for (const [outcome, reason, code] of [
    ['succeeded', '', undefined],
    ['succeeded', 'result too large', 'other'],
    ['failed', 'exit status 3', 'exit-status'],
    ['failed', 'signal SIGKILL', 'exit-status'],
    ['failed', 'memory limit', 'memory-limit'],
    ['failed', 'run host died', 'host-failed'],
    ['failed', 'node-stopped', 'node-stopped'],
    ['failed', 'restored', 'other'],
    ['failed', 'draining', 'other'],
    ['cancelled', 'snoozed', 'snoozed'],
    ['cancelled', 'the node was silent for too long', 'node-lost'],
    ['timed-out', 'time limit of 5 ms', 'time-limit'],
    ['timed-out', 'blackout', 'blackout'],
    ['refused', 'draining', 'draining'],
    ['lost', 'node-stopped', 'node-stopped'],
    ['lost', 'node-restarted', 'node-lost'],
    ['lost', 'its worker is gone', 'work-lost'],
    ['lost', 'restored', 'restored'],
  ] as const)
    assert.equal(reasonCodeOf({ outcome, reason }), code, `${outcome}: ${reason}`);
});

test('the leader keeps the reason code that an agent reports, and infers the code if it is missing or unknown', () => {
  const finishes = ['work-lost', undefined, 'from-the-future'].map((reasonCode, ordinal) => ({
    ...UNKNOWN_FINISH,
    execution: `0-5-s1000-${ordinal}-1`,
    outcome: 'lost',
    reason: 'gone',
    reasonCode,
  }));
  const report = readAgentReport(
    { type: 'finish', node: 'n', boot: 1, finishes },
    { node: 'n', name: 'a', tags: {} },
    1,
  );
  assert.ok(report?.type === 'finish');
  const pending = new PendingFinishes();

  for (const finish of report.finishes) pending.take('n', finish);
  const proposed: Finish[] = [];
  pending.drain((batch) => proposed.push(...batch));

  assert.deepEqual(
    proposed.map(({ reasonCode }) => reasonCode),
    ['work-lost', 'node-lost', 'node-lost'],
  );
});

test("an attempt's result is described from its reason code, or from its reason text if it has no code", () => {
  const lost = { outcome: 'lost', reason: 'the pod is gone', exit_code: null, signal: null };
  const failed = { outcome: 'failed', reason: 'signal too weak', exit_code: 3, signal: null };

  assert.equal(describeEnding({ ...lost, reason_code: 'work-lost' }), 'the pod is gone');
  assert.equal(describeEnding({ ...failed, reason_code: 'other' }), 'signal too weak');
  assert.equal(describeEnding({ ...lost, reason: 'its worker is gone' }), 'its worker is gone');
  assert.equal(describeEnding({ ...failed, reason: 'exit status 3' }), 'exit code 3');
});
