/** What refusals and warnings recommend instead of a schedule. */
import assert from 'node:assert/strict';
import { fullJob } from '../../../src/jobs/job.ts';
import { checkTiming, timingWarnings, withStoredSchedule } from '../../../src/jobs/schedule/schedule-check.ts';
import { toExpression } from '../../../src/jobs/schedule/schedule-words.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';
import { test } from '../../helpers/slow.ts';

const CONTEXT = { zones: createIntlZones(), defaultZone: 'UTC', nowMs: Date.UTC(2030, 0, 1) };

function check(text: string, timezone = '') {
  const given = fullJob({ name: 'job', schedule: toExpression(text, CONTEXT.zones), timezone });
  const job = withStoredSchedule(given, CONTEXT);
  const timing = checkTiming(job, CONTEXT);
  const refusal = timing.faults.map(({ message, allowed }) => `${message}; allowed: ${allowed}`).join();
  return { refusal, warnings: timingWarnings(job, timing, CONTEXT) };
}

/** The quoted schedules after "such as" or "use", and a descriptor that is all that is allowed. */
function recommendedIn(text: string): readonly string[] {
  const lists = text.match(/(?:such as|use) '[^']+'(?:(?:,| or) '[^']+')*/g) ?? [];
  return [
    ...(lists.join().match(/(?<=(?:as|use|,|or) ')[^']+/g) ?? []),
    ...(text.match(/(?<=allowed: )@\w+ \S+$/) ?? []),
  ];
}

const REFUSALS: readonly (readonly [schedule: string, advice: RegExp])[] = [
  ['biweekly', /'every other Monday at 9am from 2030-01-07'/],
  ['every other weekday', /on which days\?/],
  ['every 2 weeks at 9am', /which day of the week\?.*'every 2 weeks on Monday at 9am'/],
  ['every 48 hours at 9am', /'every 2 days at 9am'/],
  ['every 36 hours at 9am', /'every 36 hours from /],
  ['every 3 days on weekdays', /days in two ways/],
  ['every other Monday starting next week', /from which date\?/],
  ['every other Monday from 2030-02-30', /2030-02-30 is not a date/],
  ['daily at 9am from 2030-01-07', /set starts_at/],
  ['every 7 seconds on weekdays', /from when to when/],
  ['every 7 minutes on weekdays', /'every 7 minutes from 9am to 5pm'/],
  ['0 9 * * 1 every 2 months', /not a number of days or weeks/],
  ['0 9 1 * * every 2 weeks', /cannot be combined with days of the month/],
  ...['0 9 * * *', '0 0 9 ? * *', '0 0 9 * * ? 2031'].map(
    (fields) =>
      [
        `${fields} every 2 weeks`,
        /on which days.*'0 9 \* \* 1 every 2 weeks'.*'0 9 \* \* mon-sun every 2 weeks'/,
      ] as const,
  ),
  ['0 9 * * 1 every 3 days', /cannot be combined with days of the week/],
  ['0 9 * * 1 every 2 weeks from 2030-13-01', /is not a date/],
  ['@every fortnight or so', /'every 2 weeks on Monday at 9:00'/],

  ['daily at 7am GMT', /time zone is 'GMT'.*Europe\/London or UTC/],
  ['daily at 7am (cet)', /time zone is 'CET'.*Europe\/Berlin/],
  ['7am PDT on weekdays', /time zone is 'PDT'.*America\/Los_Angeles/],
  ['daily at 7am UTC+2', /time zone is 'UTC\+2'.*Etc\/GMT-2/],
  ['daily at 7am GMT +5:30', /time zone is 'GMT\+5:30'/],
  ['daily at 7am WAT', /time zone is 'WAT'/],
  ['at 7am UTC on weekdays', /time zone must be the last part/],
  ['0 7 * * * EST', /'TZ=America\/New_York 0 7 \* \* \*'/],
  ['0 7 * * * Europe/Berlin', /'TZ=Europe\/Berlin 0 7 \* \* \*'/],

  ...['month', 'quarter', 'year'].flatMap((period) => [
    [
      `last business day of the ${period} at 7am`,
      new RegExp(`last day of the ${period}.*on_closed: previous`),
    ] as const,
    [`first working day of each ${period}`, new RegExp(`first day of the ${period}.*on_closed: next`)] as const,
  ]),
  ['3rd business day of the month', /cannot be counted.*on_closed/],
  ['second to last workday of the month', /cannot be counted.*on_closed/],
  ['last business day of the week', /on_closed.*'Fridays at 9am'/],
  ['every business day at 9am', /'weekdays at 9am'/],
  ['every business day of the month', /'weekdays at 9am'/],
  ['each workday of the year at 9am', /'weekdays at 9am'/],

  ['*-*-* 04:45:00', /systemd.*'45 4 \* \* \*'/],
  ['Mon..Fri 07:00', /systemd.*'0 7 \* \* mon-fri'/],
  ['*:0/20', /systemd.*'0\/20 \* \* \* \*'/],
  ['Sat *-*-1..7 18:00:30 Europe/Berlin', /systemd.*'TZ=Europe\/Berlin 30 0 18 1-7 \* \+sat'/],
  ['OnCalendar=weekly', /systemd.*'0 0 \* \* 1'/],
  ['*-02~03', /systemd/],

  ['Tuesdays and Fridays @ 4am', /cannot contain '@'.*'Tuesdays and Fridays at 4am'/],
  ['@every 2 weeks on Monday', /cannot contain '@'.*'every 2 weeks on Monday'/],
  ['TZ=Europe/Berlin daily at 9am', /cannot contain '='.*'daily at 9am Europe\/Berlin'/],
  ['daily at 6:00 UTC = 7:00 Berlin', /cannot contain '='/],
  ['20 min apart, from :05', /^is not a schedule.*words such as/],
  ['90s', /@every 90s/],

  ['every 1000 days at 9am', /from 1 to 999/],
  ['0 9 * * * every 1000 days', /from 2 to 999/],
  ['@every 200000d', /at most 292 years/],
  ['every 7 seconds from 9am to 5pm', /the limit is 1024/],
  ['daily at 9am;'.repeat(6).slice(0, -1), /more than 5 phrases/],
];

test('a refusal identifies the mistake, and each schedule that it recommends is accepted', { slow: true }, () => {
  for (const [schedule, advice] of REFUSALS) {
    const { refusal } = check(schedule);

    assert.match(refusal, advice, schedule);
    assert.notDeepEqual(recommendedIn(refusal), [], refusal);
    for (const recommended of recommendedIn(refusal)) assert.equal(check(recommended).refusal, '', recommended);
  }
});

test('a text above a limit is told the limit of its kind', () => {
  const hours = (count: number) => Array.from({ length: count }, (_, minute) => `${minute} 9 * * *`).join('\n');

  for (const count of [50, 500])
    assert.match(
      check(`daily at ${'9am, '.repeat(count)}noon on all days, from Monday through Sunday inclusive`).refusal,
      /at most 300 characters/,
    );
  assert.match(check(hours(51)).refusal, /at most 50 lines/);
  assert.match(check(`0${',0'.repeat(600)} 9 * * *`).refusal, /allowed: at most 1024 characters/);
});

test('an interval of whole days in a zone with DST gets a warning, whose remedy gets none', { slow: true }, () => {
  for (const [schedule, remedy] of Object.entries({
    'every 2 weeks from 2031-01-10T07:00': 'every 2 weeks on Friday at 07:00 from 2031-01-10',
    '@every 72h from 2031-01-09T23:00:05Z': 'every 3 days at 00:00:05 from 2031-01-10',
    'every 1 day from 2031-01-10T07:00': 'every day at 07:00',
    '@every 7d': 'every week on Monday at 09:00',
    'TZ=America/New_York @every 2d': 'every 2 days at 09:00 America/New_York',
  })) {
    const { warnings } = check(schedule, schedule.startsWith('TZ') ? '' : 'Europe/Berlin');

    assert.match(warnings.join(), /shifts with daylight saving time/);
    assert.deepEqual(recommendedIn(warnings.join()), [remedy]);
    assert.deepEqual(check(remedy), { refusal: '', warnings: [] });
  }
});

test('the remedy for an interval of one day or week keeps a start in the future', () => {
  for (const interval of ['1d', '7d']) {
    const warning = check(`@every ${interval} from 2030-07-09T12:00`, 'Europe/Berlin').warnings.join();

    assert.match(warning, /12:00' with starts_at 2030-07-09T12:00:00\+02:00$/);
    assert.doesNotMatch(
      check(`@every ${interval} from 2029-07-10T12:00`, 'Europe/Berlin').warnings.join(),
      /starts_at/,
    );
  }
});

test('other intervals, and whole days in a zone without DST, get no warning', () => {
  assert.deepEqual(check('@every 36h', 'Europe/Berlin').warnings, []);
  for (const zone of ['UTC', 'Asia/Tokyo', 'America/Sao_Paulo'])
    assert.deepEqual(check('@every 14d', zone).warnings, []);
});

test('weekdays without separators are refused without exponential backtracking', () => {
  assert.notEqual(check(`${'mon'.repeat(60)}!`).refusal, '');
});
