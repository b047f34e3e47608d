/** Cycles of days or weeks. The expected times come from `Date` and `Intl` alone. */
import assert from 'node:assert/strict';
import { countInstants, type DstRule, nextInstant, previousInstant } from '../../../../src/jobs/schedule/next.ts';
import { parseSchedule, type Schedule } from '../../../../src/jobs/schedule/schedule.ts';
import { toExpression } from '../../../../src/jobs/schedule/schedule-words.ts';
import { createIntlZones } from '../../../../src/jobs/schedule/time/intl-zones.ts';
import { UTC } from '../../../../src/jobs/schedule/time/zone.ts';
import { test } from '../../../helpers/slow.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const [FROM_MS, TO_MS] = [Date.UTC(2027, 0, 1), Date.UTC(2037, 0, 1)];

/** With a local time that DST skips, and one that it repeats. In Havana and Santiago, DST starts at midnight. */
const ZONES = [
  ['Europe/Berlin', '02:30', '02:00'],
  ['America/New_York', '02:00', '01:30'],
  ['Australia/Lord_Howe', '02:15', '01:45'],
  ['America/Havana', '00:00', '00:30'],
  ['America/Santiago', '00:00', '23:30'],
] as const;

/** The words, one of their days, the distance in days, and whether that day is the first. */
const CYCLES = [
  ['every other Monday', '2024-01-01', 14, false],
  ['every other Sunday from 2027-02-03', '2027-02-07', 14, true],
  ['every 2 weeks on Sunday from 2027-02-08', '2027-02-14', 14, true],
  ['every 3 weeks on Saturday', '2024-01-06', 21, false],
  ['every 3 days', '2024-01-01', 3, false],
  ['every 5 days from 2028-02-29', '2028-02-29', 5, true],
] as const;

const RULES = (['skip', 'next'] as const).flatMap((missing) =>
  (['twice', 'once'] as const).map((repeated): DstRule => ({ missing, repeated })),
);

function scheduleOf(text: string): Schedule {
  const parsed = parseSchedule(toExpression(text, { names: [] }));
  assert(parsed.type === 'schedule', text);
  return parsed.schedule;
}

/** Returns a function that gives the zone's local time at an instant, as if it were UTC. */
function clockOf(timeZone: string): (atMs: number) => number {
  const format = new Intl.DateTimeFormat('sv-SE', { timeZone, dateStyle: 'short', timeStyle: 'medium' });
  return (atMs) => Date.parse(`${format.format(atMs).replace(' ', 'T')}Z`);
}

/** The instants at which the clock shows a time. If there are none, `gapEndMs` is the first at which it is later. */
function occurrences(clock: (atMs: number) => number, localMs: number) {
  const candidates = [localMs - DAY_MS, localMs + DAY_MS].map((atMs) => localMs - (clock(atMs) - atMs));
  const instants = [...new Set(candidates)].filter((atMs) => clock(atMs) === localMs);
  let gapEndMs = Math.min(...candidates);
  while (instants.length === 0 && clock(gapEndMs) < localMs) gapEndMs += MINUTE_MS;
  return { instants, gapEndMs };
}

for (const [name, ...changingTimes] of ZONES)
  test(`cycles agree with Intl for ten years in ${name}, under every DST rule`, { slow: true }, () => {
    const zone = createIntlZones().table(name) ?? assert.fail(name);
    const clock = clockOf(name);
    const seen = new Set<number>();

    for (const [words, date, days, isFirst] of CYCLES)
      for (const time of ['09:00', ...changingTimes]) {
        const schedule = scheduleOf(`${words} at ${time}`);
        const found = [];
        const firstMs = Date.parse(`${date}T${time}Z`) - (isFirst ? 0 : 10 * days * DAY_MS);
        for (let localMs = firstMs; localMs < TO_MS + DAY_MS; localMs += days * DAY_MS)
          if (localMs > FROM_MS - DAY_MS) found.push(occurrences(clock, localMs));
        for (const { instants } of found) seen.add(instants.length);

        for (const clockChange of RULES) {
          const expected: readonly number[] = found
            .flatMap(({ instants, gapEndMs }) => {
              if (instants.length === 0) return clockChange.missing === 'next' ? [gapEndMs] : [];
              return clockChange.repeated === 'once' ? [Math.min(...instants)] : instants;
            })
            .filter((atMs) => atMs > FROM_MS && atMs <= TO_MS);
          const context = { zone, anchorMs: 0, clockChange };
          const label = `${words} at ${time}, ${JSON.stringify(clockChange)}`;

          const next = [FROM_MS, ...expected.slice(0, -1)].map((atMs) => nextInstant(schedule, context, atMs));
          const previous = [...expected.slice(1), TO_MS + 1].map((atMs) =>
            previousInstant(schedule, context, atMs - 1),
          );

          assert.deepEqual(next, expected, label);
          assert.deepEqual(previous, expected, label);
          assert.equal(countInstants(schedule, context, FROM_MS, TO_MS).count, expected.length, label);
        }
      }

    assert.deepEqual([...seen].sort(), [0, 1, 2], 'the cases include skipped and repeated times');
  });

test("a cycle's first week is that of its first matching day, and runs from Monday to Sunday", () => {
  const schedule = scheduleOf('0 9 * * mon,thu,sun EVERY 2 Weeks from 2030-01-09');

  const days: string[] = [];
  for (let atMs = 0; days.length < 5; days.push(new Date(atMs).toISOString().slice(0, 10)))
    atMs = nextInstant(schedule, { zone: UTC, anchorMs: 0 }, Math.max(atMs, FROM_MS)) ?? assert.fail();

  assert.deepEqual(days, ['2030-01-10', '2030-01-13', '2030-01-21', '2030-01-24', '2030-01-27']);
});

test('words become a cycle, a plain expression or, as before there were cycles, a fixed interval', () => {
  for (const [words, expression] of Object.entries({
    'Every other Monday at 9:00': '0 9 * * 1 every 2 weeks',
    'every 14 days on Monday at 9:00': '0 9 * * 1 every 2 weeks',
    'every other day': '0 0 * * * every 2 days',
    'fortnightly at 5pm starting January 11, 2030': '0 17 * * 5 every 2 weeks from 2030-01-11',
    'every 3 days at 7am beginning on the 9th of May 2030 UTC': 'TZ=UTC 0 7 * * * every 3 days from 2030-05-09',
    'every other Monday from 2030-01-07T09:00': '0 9 * * 1 every 2 weeks from 2030-01-07',
    'alternate Mondays at 9am and 5:30pm': '0 9 * * 1 every 2 weeks\n30 17 * * 1 every 2 weeks',
    'daily at 9am, every other week': '0 9 * * mon-sun every 2 weeks',
    'every 3 weeks on Monday to Sunday at 9am': '0 9 * * mon-sun every 3 weeks',
    'every 1 day at 7am': '0 7 * * *',
    'every 1 week on Friday: 7am': '0 7 * * 5',
    'every 1 month': '0 0 1 * *',
    'every 1 day': '@every 24h',
    'every 2 weeks': '@every 336h',
    'every 1 day 12 hours': '@every 24h12h',
    'every 2 weeks from 2030-01-08T09:00': '@every 336h from 2030-01-08T09:00',
  }))
    assert.equal(toExpression(words, { names: [] }), expression, words);
});
