import assert from 'node:assert/strict';
import { test } from 'node:test';
import { barsOf } from '../../../web/statistics/day-bars.ts';
import { dayNumber } from '../../../web/statistics/day-scale.ts';
import { dayWith } from './statistics-fixtures.ts';

const [FIRST, LAST] = [dayNumber('2026-01-05'), dayNumber('2027-01-04')];

test('one failure among many successes is visible, and lower than a day of only failures', () => {
  const days = [dayWith('2027-01-03', { succeeded: 86_399, failed: 1 }), dayWith('2027-01-04', { failed: 1 })];

  const [mixed, failed] = barsOf(days, FIRST, LAST, 365);

  assert.deepEqual(mixed?.parts, [
    { kind: 'ok', height: 8 },
    { kind: 'bad', height: 4 },
  ]);
  assert.deepEqual(failed?.parts, [{ kind: 'bad', height: 18 }]);
});

test('days share a bar if they do not fit, and the bar keeps their failures', () => {
  const days = [
    dayWith('2026-01-05', { skipped: 1 }),
    dayWith('2026-12-31', { missed: 1 }),
    dayWith('2027-01-04', { succeeded: 1 }),
  ];

  const bars = barsOf(days, FIRST, LAST, 73);

  assert.deepEqual(
    bars.map(({ first, last, parts }) => [first - FIRST, last - FIRST, parts.map(({ kind }) => kind)]),
    [
      [0, 4, ['skip']],
      [360, 364, ['ok', 'missed']],
    ],
  );
});
