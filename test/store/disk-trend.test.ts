import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DiskTrend } from '../../src/store/disk-trend.ts';

const [HOUR, DAY] = [60, 1_440];

/** Returns the forecasts in minutes, at every seventh minute that has one. */
function forecasts(minutes: number, spareMib: (minute: number) => number) {
  const trend = new DiskTrend();
  return Array.from({ length: minutes }, (_, minute) => minute).flatMap((minute) => {
    trend.add(spareMib(minute) * 2 ** 20);
    const remainingMs = minute % 7 === 0 ? trend.remainingMs() : null;
    return remainingMs === null ? [] : [{ minute, remaining: remainingMs / 60_000 }];
  });
}

const sawtooth = (minute: number, period: number, mib = 128): number => ((minute % period) / period) * mib;

test("the log's sawtooth causes no warning at any period, even on a nearly full disk", () => {
  for (const period of [3, 16, 80, 11 * HOUR, 6 * DAY])
    assert.deepEqual(
      forecasts(Math.min(20 * period, 6 * DAY), (minute) => 130 - sawtooth(minute, period)),
      [],
    );
});

test('a burst of half an hour causes no warning, even if it takes most of the disk', () => {
  assert.deepEqual(
    forecasts(DAY, (minute) => 10_000 - 300 * Math.min(30, Math.max(0, minute - 11 * HOUR))),
    [],
  );
});

test('a runaway producer is reported after 75 minutes, until it stops', () => {
  const found = forecasts(8 * HOUR, (minute) => 30_000 - 100 * Math.min(minute, 120));

  assert.deepEqual(found[0], { minute: 77, remaining: 223 });
  assert.equal(found.at(-1)?.minute, 140);
});

test('slow growth beneath a daily cycle is reported two weeks ahead', () => {
  const [first] = forecasts(8 * DAY, (minute) => 4_200 - (200 * minute) / DAY - sawtooth(minute, DAY, 300));

  assert.deepEqual(
    [first?.minute, first?.remaining].map((minutes = 0) => Math.round(minutes / DAY)),
    [6, 14],
  );
});

test('freeing space ends the warning at once', () => {
  assert.equal(forecasts(120, (minute) => (minute < 105 ? 30_000 - 100 * minute : 25_000)).at(-1)?.minute, 98);
});
