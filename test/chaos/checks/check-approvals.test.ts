import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ApprovalRequest, checkApprovals, type Decision } from './check-approvals.ts';

const APPROVED: Decision = { as: 'approved', outcome: 'accepted', hadRun: false };
const RAN = { state: 'succeeded', run: 'r' };
const SKIPPED = { state: 'skipped', run: null };

function check(changes: readonly Partial<Decision>[], step: ApprovalRequest['step'], deliveries: string[]): string {
  const decisions = changes.map((change) => ({ ...APPROVED, ...change }));
  return [...checkApprovals([{ workflow: 'w', decisions, step }], deliveries)].map(({ text }) => text).join();
}

test('a step may run once after an approval that was not refused', () => {
  assert.equal(check([{ outcome: 'refused' }, {}], RAN, ['w']), '');
  assert.equal(check([{ outcome: 'unknown' }, { outcome: 'refused', hadRun: true }], RAN, ['w']), '');
  assert.match(check([{}], RAN, ['w', 'w']), /ran 2 times/);
  assert.match(check([{}, {}], RAN, ['w']), /accepted 2 decisions/);
});

test('a run before or without an approval is a violation', () => {
  for (const change of [{ outcome: 'refused' }, { as: 'rejected' }, { hadRun: true }] as const)
    assert.match(check([change], RAN, ['w']), /without an approval/);
  assert.match(check([{}], RAN, ['w', 'other']), /other ran without an approval/);
});

test('an accepted approval must get a run', () => {
  assert.match(check([{}], SKIPPED, []), /skipped without a run/);
  assert.match(check([{}], RAN, []), /never reached its handler/);
});
