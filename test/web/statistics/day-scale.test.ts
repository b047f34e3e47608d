import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../src/base/time-units.ts';
import { dayTicks, durationAxis } from '../../../web/statistics/day-scale.ts';

const dayAt = (date: string): number => Date.parse(date) / DAY_MS;

test('the duration axis has round labels, and reaches a timeout that is near the durations', () => {
  const axis = durationAxis(30 * MINUTE_MS, 40 * MINUTE_MS, 55 * MINUTE_MS);

  assert.equal(axis.maxMs, HOUR_MS);
  assert.deepEqual(
    axis.ticks.map(({ text }) => text),
    ['0', '30 min', '60 min'],
  );
});

test('a timeout far above the durations does not flatten them', () => {
  assert.equal(durationAxis(1_500, 1_800, HOUR_MS).maxMs, 2_000);
});

test('one very long run does not flatten the means', () => {
  assert.equal(durationAxis(1_500, HOUR_MS, 2 * HOUR_MS).maxMs, 8_000);
});

test('durations above a timeout that was lowered stay on the axis', () => {
  assert.equal(durationAxis(7_000, 7_500, 1_000).maxMs, 8_000);
});

test('runs that take no time still have an axis', () => {
  assert.deepEqual(
    durationAxis(0, 0, null).ticks.map(({ text }) => text),
    ['0', '1 ms', '2 ms'],
  );
});

test('a short period is labelled with dates, ending with its last day', () => {
  const ticks = dayTicks(dayAt('2026-12-06'), dayAt('2027-01-04'), 6);

  assert.deepEqual(
    ticks.map(({ text }) => text),
    ['7 Dec', '14 Dec', '21 Dec', '28 Dec', '4 Jan'],
  );
});

test('a long period is labelled with as many months as fit, and January with its year', () => {
  const textsOf = (most: number) => dayTicks(dayAt('2026-01-05'), dayAt('2027-01-04'), most).map(({ text }) => text);

  assert.equal(textsOf(20).length, 12);
  assert.deepEqual(textsOf(4), ['Apr', 'Jul', 'Oct', 'Jan 2027']);
});
