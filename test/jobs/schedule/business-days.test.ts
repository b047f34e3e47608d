import assert from 'node:assert/strict';
import type { ValidationError } from '../../../src/base/errors.ts';
import { randomInteger } from '../../../src/base/random.ts';
import { closedAt, movedDays } from '../../../src/jobs/schedule/business-days.ts';
import { readCalendar } from '../../../src/jobs/schedule/calendar.ts';
import { dateOf, dayNumberOf } from '../../../src/jobs/schedule/time/civil-date.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';
import type { ZoneTable } from '../../../src/jobs/schedule/time/zone.ts';
import { pick, testRandom } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';

const random = testRandom();
const zones = createIntlZones();
const berlin = zones.table('Europe/Berlin') as ZoneTable;

test("a calendar closes dates, hours and weekdays in the job's time zone, except on days marked open", () => {
  const calendars = [
    readCalendar([
      '# England: sat',
      'SAT-SUN # weekends',
      '12-25 # Christmas Day',
      '12-30..01-01',
      '2026-12-24 14:00-24:00',
      'mon-fri 00:00-06:30',
      'open 2026-12-19',
      '2026-12-22 10:00-12:00 -05:00 # 16:00 to 18:00 in Berlin',
      '2026-12-19 10:00-12:00 Z',
    ]),
  ];
  const cases = [
    ['2026-12-18T05:29:59Z', true], // Friday, 06:29:59 in Berlin
    ['2026-12-18T05:30:00Z', false],
    ['2026-12-19T09:00:00Z', false],
    ['2026-12-20T09:00:00Z', true],
    ['2026-12-20T23:00:00Z', true], // Monday, 00:00
    ['2026-12-19T11:00:00Z', false],
    ['2026-12-22T14:59:59Z', false],
    ['2026-12-22T15:00:00Z', true],
    ['2026-12-22T17:00:00Z', false],
    ['2026-12-24T12:59:59Z', false],
    ['2026-12-24T13:00:00Z', true],
    ['2029-12-25T12:00:00Z', true],
    ['2029-12-31T12:00:00Z', true],
    ['2030-01-01T22:59:59Z', true],
    ['2030-01-02T12:00:00Z', false],
  ] as const;

  for (const [time, isClosed] of cases)
    assert.equal(closedAt({ calendars, zone: berlin }, Date.parse(time)).isClosed, isClosed, time);
});

test('an invalid calendar entry is rejected with examples of valid entries', () => {
  const texts = [
    '',
    'someday',
    '2026-02-30',
    '2026-12-24..2026-12-20',
    '12-24..2026-12-25',
    'sat 18:00-18:00',
    'sat 18:00-24:30',
    'open sat 10:00-12:00',
    'sat 10:00-12:00 +01:00',
    '12-25 10:00-12:00 Z',
    '2026-12-25 10:00-12:00 +25:00',
    '2026-12-25 10:00-12:00 -05:60',
    '2000-01-01..2026-01-01',
  ];
  for (const text of texts) {
    const errors: ValidationError[] = [];

    readCalendar(['sat', text], errors);

    assert.deepEqual(
      errors.map(({ field, value }) => ({ field, value })),
      [{ field: 'closed.1', value: text }],
      text,
    );
    assert.match(errors[0]?.allowed ?? '', /2026-12-25/);
  }
});

test('the result of closedAt holds until the time that it returns, even across a DST change', () => {
  const entriesWithOffsets = [
    '2026-03-29 13:00-15:00 +02:00',
    '2026-03-29 14:00-16:00 +02:00',
    '2026-03-30 01:00-03:00 Z',
  ];
  const calendars = [
    readCalendar(['mon-sun 02:00-03:00', 'sun 12:00-13:00', 'sun 12:30-14:00']),
    readCalendar([...entriesWithOffsets, 'open 2026-03-30']),
    readCalendar(entriesWithOffsets.toReversed().slice(1)),
  ];
  for (let round = 0; round < 2_000; round += 1) {
    const atMs = randomInteger(random, Date.UTC(2026, 2, 27), Date.UTC(2026, 2, 31));
    const { isClosed, untilMs } = closedAt({ calendars, zone: berlin }, atMs);

    const betweenMs = randomInteger(random, atMs, untilMs);

    assert.ok(untilMs >= atMs);
    assert.equal(closedAt({ calendars, zone: berlin }, betweenMs).isClosed, isClosed, `${atMs} ${betweenMs}`);
  }
});

test('runs on closed days move to the next or previous business day without duplicates, unless that day is over 31 days away', {
  slow: true,
}, () => {
  const start = dayNumberOf(2026, 1);
  for (let round = 0; round < 200; round += 1) {
    const closedDays = new Set(Array.from({ length: 120 }, () => start + randomInteger(random, 0, 400)));
    const longClosureStart = start + randomInteger(random, 0, 300);
    if (round % 2 === 0) for (let day = 0; day < 40; day += 1) closedDays.add(longClosureStart + day);
    const scheduled = new Set(Array.from({ length: 60 }, () => start + randomInteger(random, 0, 400)));
    const direction = pick(random, [1, -1] as const);
    const calendar = readCalendar([...closedDays].map(formatDay));

    const days = movedDays((year, month) => bitsOf(scheduled, year, month), [calendar], direction);

    const expected = new Set<number>();
    for (const day of scheduled) {
      let targetDay = day;
      while (closedDays.has(targetDay) && Math.abs(targetDay - day) < 31) targetDay += direction;
      expected.add(closedDays.has(targetDay) ? day : targetDay);
    }
    for (let month = 2; month <= 11; month += 1)
      assert.equal(days(2026, month), bitsOf(expected, 2026, month), `month ${month}, direction ${direction}`);
  }
});

test('a yearly scheduled date can move forwards or backwards across a February that the calendar closes entirely', () => {
  const calendars = [readCalendar(['2026-02-01..2026-03-01'])];
  const marchFirst = new Set([dayNumberOf(2026, 3)]);
  const januaryLast = new Set([dayNumberOf(2026, 2) - 1]);

  const movedBack = movedDays((year, month) => bitsOf(marchFirst, year, month), calendars, -1);
  const movedForward = movedDays(
    (year, month) => bitsOf(januaryLast, year, month),
    [readCalendar(['2026-01-31..2026-02-28'])],
    1,
  );

  assert.equal(movedBack(2026, 1), bitsOf(januaryLast, 2026, 1));
  assert.equal(movedForward(2026, 3), bitsOf(marchFirst, 2026, 3));
});

function formatDay(day: number): string {
  const { year, month, day: ofMonth } = dateOf(day);
  return [year, month, ofMonth].map((part) => String(part).padStart(2, '0')).join('-');
}

function bitsOf(days: ReadonlySet<number>, year: number, month: number): number {
  let bits = 0;
  for (let day = 0; day < 31; day += 1) {
    const number = dayNumberOf(year, month) + day;
    if (days.has(number) && dateOf(number).month === month) bits |= 1 << day;
  }
  return bits;
}

test('a calendar entry can list several weekdays, and a time range that passes midnight ends on the next day', () => {
  const cases = [
    ['sat,sun', ['sat-sun']],
    ['mon-tue, Friday 08:00-09:00', ['mon-tue 08:00-09:00', 'fri 08:00-09:00']],
    ['fri-sat 22:00-06:00', ['fri-sat 22:00-24:00', 'sat-sun 00:00-06:00']],
    ['sun 22:00-00:00', ['sun 22:00-24:00']],
    ['2026-12-31 22:00-06:00', ['2026-12-31 22:00-24:00', '2027-01-01 00:00-06:00']],
    ['2026-12-31 22:00-06:00 Z', ['2026-12-31 22:00-24:00 Z', '2027-01-01 00:00-06:00 Z']],
  ] as const;

  for (const [text, equivalent] of cases) assert.deepEqual(readCalendar([text]), readCalendar(equivalent), text);
});

test('a malformed calendar entry is rejected with the specific reason', () => {
  const cases = [
    ['2026-02-30', /^has a date that does not exist$/],
    ['2026-12-24..2026-12-20', /^ends before it begins/],
    ['12-24..2026-12-25', /^has a year at one end only$/],
    ['2000-01-01..2026-01-01', /^has more than 3660 days$/],
    ['sat 18:00-24:30', /^has an invalid time of day$/],
    ['sat 18:00-18:00', /^has an empty time range$/],
    ['02-28 22:00-06:00', /write a line for each day$/],
    ['open sat 10:00-12:00', /only whole days/],
    ['sat 10:00-12:00 +01:00', /needs a date with its year$/],
    ['month', /^is not a day or a time range$/],
    ['sat,someday', /^is not a day or a time range$/],
  ] as const;
  for (const [text, reason] of cases) {
    const errors: ValidationError[] = [];

    readCalendar([text], errors);

    assert.match(errors[0]?.message ?? '', reason, text);
  }
});

test('a calendar that covers too many days is rejected, because parsing it would block the server', {
  slow: true,
}, () => {
  const errorsOf = (count: number) => {
    const errors: ValidationError[] = [];
    readCalendar(Array(count).fill('2026-01-01..2035-12-31'), errors);
    return errors.map(({ field, message }) => `${field} ${message}`);
  };

  assert.deepEqual([errorsOf(27), errorsOf(28)], [[], ['closed.27 makes the calendar exceed its limit on days']]);
});
