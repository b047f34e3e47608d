import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ValidationError } from '../../../src/base/errors.ts';
import { readCalendar } from '../../../src/jobs/schedule/calendar.ts';
import { readPeriod } from '../../../src/jobs/schedule/closed-period.ts';

test('splitting a closed period with UTC offsets into day and hour entries preserves its start and end', () => {
  const period = '2027-03-26 18:00 +01:00..2027-03-29 06:00 +02:00 # freeze';
  const edgesMs = [Date.UTC(2027, 2, 26, 17), Date.UTC(2027, 2, 29, 4)];

  const read = readPeriod(period);
  const splitEntries = typeof read === 'object' ? read.closures : [];

  assert.deepEqual(splitEntries, [
    '2027-03-26 18:00-24:00 +01:00 # freeze',
    '2027-03-27..2027-03-28 00:00-24:00 +01:00 # freeze',
    '2027-03-29 00:00-05:00 +01:00 # freeze',
  ]);
  assert.deepEqual([readCalendar([period]).edgesMs, readCalendar(splitEntries).edgesMs], [edgesMs, edgesMs]);
});

test("a closed period without UTC offsets is interpreted in the job's time zone", () => {
  assert.deepEqual(
    readCalendar(['2026-12-24 14:00..2026-12-26 24:00']),
    readCalendar(['2026-12-24 14:00-24:00', '2026-12-25..2026-12-26']),
  );
});

test('an invalid closed period in a calendar is rejected with the reason', () => {
  for (const [text, message] of [
    ['2026-12-24 14:00 Z..2026-12-26 10:00', /offset at one end only/],
    ['2026-12-24 14:00..2026-12-24 14:00', /does not end after it begins/],
    ['2026-02-30 14:00..2026-12-24 14:00', /does not exist/],
    ['2026-01-01 14:00..2046-01-01 14:00', /more than 3660 days/],
  ] as const) {
    const errors: ValidationError[] = [];
    readCalendar([text], errors);
    assert.match(errors[0]?.message ?? '', message);
  }
});
