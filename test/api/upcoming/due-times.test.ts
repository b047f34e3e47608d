/** The times of one job in a window, compared with the times that the leader would run, and the cost of finding them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dueTimes, type Walk } from '../../../src/api/upcoming/due-times.ts';
import { DAY_MS, HOUR_MS } from '../../../src/base/time-units.ts';
import { readCalendar } from '../../../src/jobs/schedule/calendar.ts';
import { type FireSource, nextDue } from '../../../src/jobs/schedule/catch-up.ts';
import { parseSchedule } from '../../../src/jobs/schedule/schedule.ts';
import { fc } from '../../helpers/seed.ts';
import { schedules } from '../../scheduler/machine.ts';

/** The week in which daylight saving time ends. */
const NOW_MS = Date.UTC(2026, 9, 21, 12);
const zone = schedules.zones.table('Europe/Berlin') ?? assert.fail();

function sourceOf(text: string, closed: readonly string[] = []): FireSource {
  const parsed = parseSchedule(text);
  assert.ok(parsed.type === 'schedule');
  const closures = { calendars: [readCalendar(closed)], zone };
  const context = { zone, anchorMs: NOW_MS };
  return { schedule: parsed.schedule, context, cursorMs: NOW_MS, startsAtMs: null, expiresAtMs: null, closures };
}

function finish<Value>(walk: Walk<Value>): { readonly value: Value; readonly steps: number } {
  for (let steps = 0; ; steps += 1) {
    const { done, value } = walk.next();
    if (done) return { value, steps };
  }
}

test('the counted times and their periods are those that would run', async () => {
  const time = fc.integer({ min: 0, max: 7 * 24 }).map((hours) => NOW_MS + hours * HOUR_MS);
  const cases = fc.record({
    text: fc.constantFrom('30 2 * * *', '*/20 9-17 * * *', '@every 100m', '@hourly', '@at 2026-10-24T10:00:00Z'),
    closed: fc.subarray(['sat', 'mon-fri 10:00-11:00', '2026-10-23']),
    bounds: fc.record({ startsAtMs: fc.option(time), expiresAtMs: fc.option(time), pausedUntilMs: time }),
    runs: fc.constantFrom(0, 1, 5, 40, Number.POSITIVE_INFINITY),
    afterMs: time,
  });

  await fc.assert(
    fc.property(cases, ({ text, closed, bounds, runs, afterMs }) => {
      const source = { ...sourceOf(text, closed), ...bounds };
      const untilMs = afterMs + 3 * DAY_MS;
      const all: number[] = [];
      for (let atMs = nextDue(source); atMs !== null && atMs <= untilMs; atMs = nextDue({ ...source, cursorMs: atMs }))
        all.push(atMs);
      const expected = all.slice(0, runs).filter((atMs) => atMs > afterMs);

      const { count, periods } = finish(dueTimes(source, { afterMs, untilMs, runs, gapMs: HOUR_MS })).value;

      assert.equal(count, expected.length);
      const starts = expected.filter((atMs, index) => atMs - (expected[index - 1] ?? 0) > HOUR_MS);
      assert.deepEqual(
        periods.map(({ firstMs, count: times }) => [firstMs, times]),
        starts.map((atMs, index) => [
          atMs,
          expected.filter((one) => one >= atMs && one < (starts[index + 1] ?? Infinity)).length,
        ]),
      );
      assert.equal(periods.at(-1)?.lastMs, expected.at(-1));
    }),
  );
});

test('a week of a job that is due every second takes a few steps to count, and a few hundred to draw', () => {
  const week = { afterMs: NOW_MS, untilMs: NOW_MS + 7 * DAY_MS, runs: Number.POSITIVE_INFINITY };
  const source = sourceOf('* * * * * *');

  const counted = finish(dueTimes(source, { ...week, gapMs: Number.POSITIVE_INFINITY }));
  const drawn = finish(dueTimes(source, { ...week, gapMs: HOUR_MS }));

  assert.deepEqual([counted.value.count, drawn.value.periods.length], [604_800, 1]);
  assert.ok(counted.steps < 30 && drawn.steps < 400, `${counted.steps} and ${drawn.steps} steps`);
});
