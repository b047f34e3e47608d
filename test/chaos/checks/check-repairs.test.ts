import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkRepairs, type RepairedUnit } from './check-repairs.ts';

function findings(fields: Partial<RepairedUnit>): string {
  const unit = { name: 'order', repairs: [], successes: ['a'], problems: [], ...fields };
  return [...checkRepairs([unit])].map(({ text }) => text).join();
}

test('each warning of a repair allows one more success', () => {
  const repairs = [true, false].map((hasWarned) => ({ request: 'retry', hasWarned }));

  assert.equal(findings({ repairs, successes: ['a', 'b'] }), '');
  assert.match(findings({ repairs, successes: ['a', 'b', 'c'] }), /succeeded in a, b, c/);
});

test('work that is no longer shown as owed must have succeeded, and need no attention', () => {
  assert.match(findings({ successes: [] }), /never succeeded/);
  assert.match(findings({ problems: ['failed-run'] }), /needs attention: failed-run/);
});
