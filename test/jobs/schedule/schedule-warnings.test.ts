import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseSchedule } from '../../../src/jobs/schedule/schedule.ts';
import { scheduleWarnings } from '../../../src/jobs/schedule/schedule-warnings.ts';

function warningsOf(text: string): readonly string[] {
  const parsed = parseSchedule(text);
  assert(parsed.type === 'schedule', text);
  return scheduleWarnings(text, parsed.schedule);
}

for (const [text, ...expected] of [
  ['* 3 * * *', "'* 3 * * *' fires every minute from 03:00 to 03:59, every day; '0 3 * * *' fires at 03:00 every day"],
  ['* */2 * * *', /; '0 \*\/2 \* \* \*' fires every 2 hours$/],
  ['* * 2 * *', /; '0 0 2 \* \*' fires at 00:00 on day 2 of the month$/],
  ['* * * * 1', /; '0 0 \* \* 1' fires at 00:00 every Monday$/],
  ['* */15 * * * *', /; '0 \*\/15 \* \* \* \*' fires every 15 minutes$/],
  ['* * 9-17 * * 1-5', /; '0 \* 9-17 \* \* 1-5' fires every minute from 09:00/],
  ['TZ=Europe/Berlin * 3 * * *', /^'\* 3 \* \* \*' fires/],
  ['*/90 * * * *', "'*/90' in the minutes matches only 0, since its step exceeds the range: '@every 90m' does"],
  ['0 0-23/25 * * *', "'0-23/25' in the hours matches only 0, since its step exceeds the range"],
  ['*/45 * * * *', "'*/45' in the minutes matches 0 and 45, not every 45 minutes: '@every 45m' does"],
  ['0 */18 * * *', /matches 0 and 18/],
  ['0 3 */40 * *', "'*/40' in the days matches only 1, since its step exceeds the range"],
  [
    '0 3 1-7 * 1',
    "'0 3 1-7 * 1' fires at 03:00 on days 1 to 7 of the month and also every Monday; '0 3 * * 1#1' fires at 03:00 on the first Monday of the month",
  ],
  ['0 3 * * 1\n* 3 * * 2 # all', /^'\* 3 \* \* 2' fires every minute/],
  ['* H(3-3) * * *', /^'0 \* 3 \* \* \*' fires every minute/],
  [
    '0 0 12 ? * 6L 2030',
    "'0 0 12 ? * 6L' fires at 12:00 on the last Saturday of the month, since 0 is Sunday and 1 is Monday, unlike in Quartz; '0 0 12 ? * 5L' fires at 12:00 on the last Friday of the month",
  ],
  ['0 0 12 ? * 2#1', /the first Tuesday of the month, .*; '0 0 12 \? \* 1#1' fires at 12:00 on the first Monday/],
  [
    '0 9 ? * 2-6',
    "'0 9 ? * 2-6' fires at 09:00 from Tuesday to Saturday, since 0 is Sunday and 1 is Monday, unlike in Quartz; '0 9 ? * 1-5' fires at 09:00 from Monday to Friday",
  ],
  [
    '0 0 9 ? * 1,7',
    /fires at 09:00 every Monday and Sunday, .*; '0 0 9 \? \* 0,6' fires at 09:00 every Saturday and Sunday$/,
  ],
] as const) {
  test(`the schedule ${text} is probably a mistake, and causes a warning`, () => {
    const warnings = warningsOf(text);

    assert.equal(warnings.length, expected.length, warnings.join('\n'));
    for (const [index, warning] of warnings.entries()) {
      const expectedText = expected[index] ?? '';
      if (typeof expectedText === 'string') assert.equal(warning, expectedText);
      else assert.match(warning, expectedText);
    }
  });
}

test('common crontab expressions cause no warning', () => {
  const lines = [
    '* * * * *',
    '*/1 * * * *',
    '* * * * * *',
    '*/5 * * * *',
    '*/7 * * * *',
    '*/30 * * * 1-5',
    '*/10 9-13 * * 1-5',
    '* 9-17 * * 1-5',
    '* * * * 1-5',
    '* 22-23,0-5 * * *',
    '30-59 9 * * 1-5',
    '0-29 10,11,12,13,14,15 * * 1-5',
    '17 * * * *',
    '25 6 * * *',
    '47 6 * * 7',
    '52 6 1 * *',
    '0 0 1 */2 *',
    '0 */12 * * *',
    '0 */24 * * *',
    '*/60 * * * *',
    '0 0 1 */12 *',
    '5-55/10 * * * *',
    '0 9,12,18 * * *',
    '30 4 1,15 * 5',
    '0 0 */2 * *',
    '0 22 * * 1-5',
    '23 0-20/2 * * *',
    '5 4 * * sun',
    '0 0 3 * * *',
    '*/10 * * * * *',
    '0 9 ? * MON-FRI',
    '0 9 ? * 0,6',
    '0 9 ? * *',
    '0 0 9 ? * MON#1 2030',
    '0 0 9 L * ?',
    '0 9 1 * ?',
    '0 0 9 1 * ?',
    '@daily',
    'TZ=UTC @hourly',
  ];

  assert.deepEqual(lines.flatMap(warningsOf), []);
});
