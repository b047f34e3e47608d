import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Fire } from '../../helpers/fires.ts';
import type { Start } from '../workload/schedules.ts';
import { checkEarlyStarts, checkFires, checkStarts, isOnTime } from './check-fires.ts';

const JOB = { name: 'ticker', everyMs: 2_000, firstMs: 10_000 };

function ran(atMs: number, outcome = 'ran'): Fire {
  return { outcome, scheduled_at: new Date(atMs).toISOString(), run: `r${atMs}` };
}

function missed(firstMs: number, count: number): Fire {
  const last = new Date(firstMs + (count - 1) * JOB.everyMs).toISOString();
  return { outcome: 'missed', reason: 'window-passed', first: new Date(firstMs).toISOString(), last, count };
}

function start(atMs: number, execution = `r${atMs}-0-1`): Start {
  return { job: JOB.name, execution, fence: 1, scheduledAtMs: atMs, startedAtMs: atMs };
}

test('the schedule history checker accepts a gapless history in which every start is recorded', () => {
  const fires = [ran(10_000), missed(12_000, 3), ran(18_000)];

  assert.deepEqual(checkFires({ job: JOB, fires, starts: [start(10_000), start(18_000)], untilMs: 19_000 }), []);
});

test('the schedule history checker accepts a recorded run that never started, because its node may have died', () => {
  assert.deepEqual(checkFires({ job: JOB, fires: [ran(10_000)], starts: [], untilMs: 11_000 }), []);
});

const INVALID_HISTORIES: readonly (readonly [string, RegExp, readonly Fire[], readonly Start[]])[] = [
  ['a scheduled time without a record', /no record from .*12\.000Z/, [ran(10_000), ran(14_000)], []],
  [
    'a scheduled time recorded twice',
    /duplicate or out of order/,
    [ran(10_000), ran(12_000), ran(12_000), ran(14_000)],
    [],
  ],
  [
    'a scheduled run that never gets an outcome',
    /without an outcome/,
    [ran(10_000), ran(12_000, 'open'), ran(14_000)],
    [],
  ],
  ['missing records at the end', /no record from .*14\.000Z/, [ran(10_000), ran(12_000)], []],
  [
    'a range of missed times that overlaps the next record',
    /duplicate or out of order/,
    [missed(10_000, 3), ran(14_000)],
    [],
  ],
  ['a run that started without being recorded', /without a recorded fire/, [missed(10_000, 3)], [start(12_000)]],
  [
    'two runs for one scheduled time',
    /run twice/,
    [ran(10_000), missed(12_000, 2)],
    [start(10_000), start(10_000, 'other')],
  ],
];

for (const [name, expected, fires, starts] of INVALID_HISTORIES) {
  test(`the schedule history checker detects ${name}`, () => {
    const violations = checkFires({ job: JOB, fires, starts, untilMs: 15_000 });

    assert.equal(violations.length, 1, violations.join('\n'));
    assert.match(violations[0] ?? '', expected);
  });
}

test('an execution that started twice is detected', () => {
  assert.deepEqual(checkStarts([start(10_000), start(12_000)]), []);
  assert.deepEqual(checkStarts([start(10_000), start(10_000)]), ['execution r10000-0-1 was started twice']);
});

test('an early start is detected, unless a tolerated clock skew explains it', () => {
  const isEarly = (scheduledAtMs: number, wasClockAhead: boolean): boolean =>
    checkEarlyStarts([{ ...start(10_000), scheduledAtMs }], wasClockAhead).length > 0;

  assert.deepEqual([isEarly(10_999, false), isEarly(11_000, false)], [false, true]);
  assert.deepEqual([isEarly(20_000, true), isEarly(21_000, true)], [false, true]);
  assert.equal(isEarly(Number.NaN, false), false, 'a manual run');
});

test('a job is on time only if it ran after the faults, and lags by at most three seconds', () => {
  const fires = [ran(10_000), ran(12_000, 'skipped')];

  assert.equal(isOnTime(JOB, fires, 9_000, 15_000), true);
  assert.equal(isOnTime(JOB, fires, 9_000, 15_001), false);
  assert.equal(isOnTime(JOB, fires, 11_000, 13_000), false);
  assert.equal(isOnTime(JOB, [], 0, 0), false);
});
