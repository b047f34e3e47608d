import assert from 'node:assert/strict';
import { describeSchedule } from '../../../../src/jobs/schedule/describe-schedule.ts';
import { nextInstant } from '../../../../src/jobs/schedule/next.ts';
import { parseSchedule, type Schedule } from '../../../../src/jobs/schedule/schedule.ts';
import { toExpression, wordsError } from '../../../../src/jobs/schedule/schedule-words.ts';
import { UTC } from '../../../../src/jobs/schedule/time/zone.ts';
import { type Arbitrary, fc } from '../../../helpers/seed.ts';
import { test } from '../../../helpers/slow.ts';
import { ORDINARY_PHRASES } from './ordinary-phrases.ts';

const ZONES = { names: ['America/New_York', 'Europe/Berlin'] };
const SLOW = { slow: true } as const;

function scheduleOf(text: string): Schedule {
  const parsed = parseSchedule(text);
  assert(parsed.type === 'schedule', text);
  return parsed.schedule;
}

test('at least 36 of 40 ordinary phrases are understood, and none wrongly', SLOW, (t) => {
  const understood = Object.entries(ORDINARY_PHRASES).filter(([phrase]) => toExpression(phrase, ZONES) !== phrase);

  for (const [phrase, meaning] of understood) {
    const expression = toExpression(phrase, ZONES);
    if (expression !== meaning) assert.deepEqual(scheduleOf(expression), scheduleOf(meaning), phrase);
  }
  t.diagnostic(`${understood.length} phrases are understood`);
  assert.ok(understood.length >= 36);
});

test('an ambiguous phrase gets a question, with an example that is understood', SLOW, () => {
  for (const phrase of [
    'twice a day',
    'twice a week on Monday',
    'once a week on weekdays',
    'every day at 5',
    'daily at noon and 5:30',
    'at 9am',
    'nightly',
    'weekly at 9am',
    'biweekly',
    'every other week at 9am',
    'every second Tuesday',
    'every second weekend',
    'every second last Friday of the month',
    'second to last day of the month',
    'every second 1st of the month',
    'hourly; except Sunday',
    'every 5 minutes; weekdays only',
    'daily at 9am\nexcept weekends',
    'hourly except Sunday from 2am to 4am',
    'every 2 days on Monday at 9am',
    'every 3 months',
    'monthly on Monday',
    'Friday the 13th',
    'Friday night at 2',
    'on March 3',
    'hourly from 9:00 to 5:00',
    'hourly from 10pm to 2am on Fridays',
    'every 7 minutes on weekdays',
    'hourly during business hours',
    'last business day of the month',
    'first and last day of the quarter',
    'Mondays at 9am, Fridays at 5pm',
    'daily at 9am Springfield time',
    'tomorrow at 3pm',
    'in 10 minutes',
  ]) {
    const { message = '', allowed = '' } = wordsError(phrase, ZONES) ?? {};

    assert.match(message, /\?/, phrase);
    const example = /^a schedule such as '(.*)'$/.exec(allowed)?.[1];
    if (example !== undefined) assert.notEqual(toExpression(example, ZONES), example);
  }
});

test('a start date is not mistaken for the only day or month', () => {
  for (const phrase of ['hourly from Monday', 'daily from March']) assert.equal(toExpression(phrase, ZONES), phrase);
});

test('an expression is never read as words, even if it is invalid', () => {
  for (const text of ['0 9 1 jan mon', '0 25 1 jan mon', '@every 5 minutes', '0 9 * * 1 # every day', 'H H 1 1 sun']) {
    assert.equal(toExpression(text, ZONES), text);
    assert.equal(wordsError(text, ZONES), undefined);
  }
});

function field(low: number, high: number, ...common: readonly string[]): Arbitrary<string> {
  const value = fc.integer({ min: low, max: high });
  const range = fc.tuple(value, value).map((ends) => `${Math.min(...ends)}-${Math.max(...ends)}`);
  return fc.oneof(
    { arbitrary: fc.constantFrom(...common), weight: 6 },
    fc.uniqueArray(value, { minLength: 1, maxLength: 4 }).map(String),
    range,
    fc.tuple(fc.oneof(range, fc.constant('*')), fc.integer({ min: 2, max: high })).map((parts) => parts.join('/')),
  );
}

test("a schedule's description is read as the same times, or is refused", SLOW, async (t) => {
  const cron = fc
    .tuple(
      field(0, 59, '0', '0', '0', '0', '*/10'),
      field(0, 59, '0', '30', '*', '*/15'),
      field(0, 23, '*', '9', '*/6'),
      field(1, 31, '*', '*', '*', '*', '*', '*', 'L', 'LW', '1W', 'L-2'),
      field(1, 12, '*'),
      field(0, 6, '*', '*', '*', '*', '*', '*', '5L', '2#2', '+5'),
      fc.constantFrom('', '', '', '2031', '2031-2032'),
    )
    .map((fields) => fields.join(' '));
  const interval = fc
    .tuple(
      fc.integer({ min: 1, max: 400 }),
      fc.constantFrom('s', 'm', 'h', 'd'),
      fc.constantFrom('', ' from 2030-01-04T09:00:00Z'),
    )
    .map((parts) => `@every ${parts.join('')}`);
  const schedules = fc.oneof(
    { arbitrary: cron, weight: 6 },
    fc.tuple(cron, cron).map((lines) => lines.join('\n')),
    interval,
    fc
      .tuple(cron, fc.constantFrom('2 weeks', '3 days', '5 weeks from 2030-03-06', '10 days from 2030-03-06'))
      .map((parts) => parts.join(' every '))
      .filter((text) => parseSchedule(text).type === 'schedule'),
    fc.constantFrom('@manually', '@reboot', '@at 2031-03-03T15:00:07+01:00', '*/10 * * * * *', '* * * * * *'),
  );
  const context = { zone: UTC, anchorMs: 7_000 };
  let understood = 0;

  await fc.assert(
    fc.property(schedules, (text) => {
      const schedule = scheduleOf(text);
      const words = describeSchedule(schedule);
      const expression = toExpression(words, ZONES);
      if (expression === words) return;
      understood += 1;
      const read = scheduleOf(expression);
      // Samples of consecutive times over three years, starting at different times of day.
      for (let sample = 0; sample < 60; sample += 1) {
        let afterMs: number | null = Date.UTC(2030, 0, 1) + sample * 1_571_237_000;
        for (let count = 0; count < 5 && afterMs !== null; count += 1) {
          const nextMs: number | null = nextInstant(schedule, context, afterMs);
          assert.equal(nextInstant(read, context, afterMs), nextMs, `${words}: ${expression}`);
          afterMs = nextMs;
        }
      }
    }),
    { numRuns: 400 },
  );

  t.diagnostic(`${understood} descriptions are understood`);
  assert.ok(understood >= 80);
});
