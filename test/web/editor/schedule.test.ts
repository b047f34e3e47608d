import assert from 'node:assert/strict';
import { parseSchedule } from '../../../src/jobs/schedule/schedule.ts';
import {
  clockTime,
  EVERY_DAY,
  MONTH_DAYS,
  type Pattern,
  readPattern,
  writePattern,
} from '../../../web/editor/schedule/pattern.ts';
import { SCHEDULE, writePhrase } from '../../../web/editor/schedule/phrases.ts';
import { type Arbitrary, fc } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';

test('a schedule can be typed in English', () => {
  const cases = {
    'weekdays at 9:00': '0 9 * * 1-5',
    'Every weekday 9am': '0 9 * * 1-5',
    'at 12am every day': '0 0 * * *',
    'daily at noon and 5:30 pm': '0 12 * * *\n30 17 * * *',
    'every Monday and Thursday at 8, 20': '0 8,20 * * 1,4',
    'sun-tue at 07:05': '5 7 * * 1,2,0',
    'every 15 minutes': '*/15 * * * *',
    'every 45 min': '@every 45m',
    hourly: '0 * * * *',
    'monthly on the last day at 6pm': '0 18 L * *',
    'first Monday of the month at 10am': '0 10 * * 1#1',
    '2030-01-31 9:30': '@at 2030-01-31T09:30',
    'every 5 minutes on weekdays': '*/5 * * * 1-5',
    'daily except sunday': '0 0 * * 1,2,3,4,5,6',
    'every other monday at 9am': '0 9 * * 1 every 2 weeks',
    'on demand': '@manually',
  };

  for (const [phrase, schedule] of Object.entries(cases)) assert.equal(SCHEDULE.read(phrase), schedule, phrase);
});

test('a phrase that is only partly understood is kept as typed', () => {
  const phrases = [
    'weekdays at 25:00',
    'daily at 13pm',
    'weekdays at 9 UTC',
    'every other monday at 9',
    'at 9',
    'first Monday of the month at 10',
    'daily except Easter',
    '0 9 * * mon',
    '',
  ];

  for (const phrase of phrases) assert.equal(SCHEDULE.read(phrase), phrase);
});

test('an hour without am or pm is not guessed if another time has one', () => {
  for (const phrase of ['daily at 2 and 5pm', 'daily at 9am and 5', 'weekdays at 1:30, 3 and 5 pm'])
    assert.equal(SCHEDULE.read(phrase), phrase);
  assert.equal(SCHEDULE.read('daily at 06:00, 9am and 17'), '0 6,9,17 * * *');
});

test('the controls do not claim a schedule that they cannot express', () => {
  const schedules = [
    '0 9 1 * 1',
    '0 9 * 6 *',
    '5 0 9 * * *',
    '*/7 * * * *',
    '0 9 * * 1\n0 9 * * 2',
    'H 9 * * *',
    '0 9 * * * *',
    'TZ=UTC 0 9 * * *',
  ];

  for (const schedule of schedules) assert.equal(readPattern(schedule), undefined, schedule);
});

test('what the controls write is valid, and reads back as the same controls and phrase', { slow: true }, async () => {
  const times = fc.uniqueArray(
    fc.tuple(fc.nat(23), fc.nat(59)).map((parts) => clockTime(...parts)),
    { minLength: 1, maxLength: 2 },
  );
  const patterns: Arbitrary<Pattern> = fc.oneof(
    fc.record({ type: fc.constant('days'), days: fc.subarray([...EVERY_DAY], { minLength: 1 }), times }),
    fc.record({ type: fc.constant('monthly'), day: fc.constantFrom(...MONTH_DAYS.keys()), times }),
    fc.record({ type: fc.constant('interval'), every: fc.constantFrom('1s', '1m', '7m', '20m', '1h', '6h', '24h') }),
  );

  await fc.assert(
    fc.property(patterns, (pattern) => {
      const schedule = writePattern(pattern) ?? '';
      assert.equal(parseSchedule(schedule, 'job').type, 'schedule');
      assert.deepEqual(readPattern(schedule), { ...pattern });
      assert.equal(SCHEDULE.write(schedule), writePhrase(pattern));
    }),
  );
});
