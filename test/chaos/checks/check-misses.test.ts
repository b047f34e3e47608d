import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkMisses, countUndisturbed, type Disturbance } from './check-misses.ts';

const AT_MS = 100_000;

function historyOf(decision: string, count = 1) {
  const [outcome = '', reason = ''] = decision.split(':');
  const fires = [{ outcome, reason, first: new Date(AT_MS).toJSON(), count }];
  return { name: 'ticker', everyMs: 1_000, fires, started: new Set<number>() };
}

function around(kind: Disturbance['kind'], fromMs = 0, toMs = 500): Disturbance[] {
  return [{ kind, fromMs: AT_MS + fromMs, toMs: AT_MS + toMs }];
}

const CASES: Readonly<Record<string, readonly [string, Disturbance[], boolean]>> = {
  'a miss without a cause': ['missed:no-target', [], false],
  'a miss while all slots were in use': ['missed:no-target', around('slots'), true],
  'a miss after a stall had ended': ['missed:no-target', around('stall', -900, -100), false],
  'a miss during the recovery from a fault': ['missed:no-target', around('fault', -9_000, -5_000), true],
  'a miss before a fault': ['missed:no-target', around('fault', 2_000, 3_000), false],
  'load shedding on a low disk': ['missed:shed', around('disk'), true],
  'load shedding during another fault': ['missed:shed', around('fault'), false],
  'a passed window after a short outage': ['missed:window-passed', around('fault'), false],
  'a passed window after a long outage': ['missed:window-passed', around('fault', 0, 60_000), true],
  'an attempt that was lost in a fault': ['ran', around('fault'), true],
  'an attempt that was lost on a busy agent': ['ran', around('slots'), false],
  'an overlap of a job that allows overlaps': ['skipped:overlap', around('fault'), false],
  'a reason that the workload never causes': ['skipped:paused', around('fault'), false],
};

for (const [name, [decision, disturbances, isAccepted]] of Object.entries(CASES)) {
  test(`the miss checker ${isAccepted ? 'accepts' : 'reports'} ${name}`, () => {
    assert.equal([...checkMisses(historyOf(decision), disturbances)].length, isAccepted ? 0 : 1);
  });
}

test('a disturbance explains only its own part of a range of misses', () => {
  const history = historyOf('missed:no-target', 5);
  const disturbances = around('stall', 0, 1_500);

  assert.equal([...checkMisses(history, disturbances)].length, 3);
  assert.equal(countUndisturbed(history, disturbances), 3);
});
