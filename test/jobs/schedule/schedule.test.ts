import assert from 'node:assert/strict';
import { parseSchedule, type Schedule, usesExtendedSyntax } from '../../../src/jobs/schedule/schedule.ts';
import { fc } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';

function scheduleOf(text: string): Schedule {
  const parsed = parseSchedule(text);
  assert(parsed.type === 'schedule', `${text}: ${parsed.type === 'fault' ? parsed.fault.message : ''}`);
  return parsed.schedule;
}

test('descriptors such as @daily expand to cron expressions', () => {
  const table: readonly (readonly [string, string])[] = [
    ['@yearly', '0 0 0 1 1 *'],
    ['@annually', '0 0 0 1 1 *'],
    ['@monthly', '0 0 0 1 * *'],
    ['@weekly', '0 0 0 * * 0'],
    ['@daily', '0 0 0 * * *'],
    ['@midnight', '0 0 0 * * *'],
    ['@Hourly', '0 0 * * * *'],
    [' @MINUTELY ', '0 * * * * *'],
  ];
  for (const [text, expected] of table) {
    const schedule = scheduleOf(text);

    assert(schedule.type === 'cron');
    assert.equal(schedule.lines[0].text, expected);
    assert.equal(schedule.zone, null);
  }
});

test('a TZ prefix sets the time zone of a cron expression or descriptor', () => {
  const table: readonly (readonly [string, string, string])[] = [
    ['TZ=Europe/Berlin 0 30 4 * * *', 'Europe/Berlin', '0 30 4 * * *'],
    ['CRON_TZ=utc   30 4 * * *', 'utc', '0 30 4 * * *'],
    ['tz=Asia/Tokyo @daily', 'Asia/Tokyo', '0 0 0 * * *'],
    ['TZ=UTC @minutely', 'UTC', '0 * * * * *'],
  ];
  for (const [text, zone, line] of table) {
    const schedule = scheduleOf(text);

    assert(schedule.type === 'cron');
    assert.equal(schedule.zone, zone);
    assert.equal(schedule.lines[0].text, line);
  }
});

test('a schedule can have several cron expressions, with comments and blank lines', () => {
  const table: readonly (readonly [string, ...string[]])[] = [
    ['# workdays\n0 3 * * 1-5 # early\n\n0 5 * * sat\r\n@monthly', '0 0 3 * * 1-5', '0 0 5 * * 6', '0 0 0 1 * *'],
    ['0 3 * * 1#1 #first', '0 0 3 * * 1#1'],
    ['0 3 * * 1\n00 03 * * mon', '0 0 3 * * 1'],
    // One expression split over two lines.
    ['0 3\n* * 1', '0 0 3 * * 1'],
  ];
  for (const [text, ...expected] of table) {
    const schedule = scheduleOf(text);

    assert(schedule.type === 'cron');
    assert.deepEqual(
      schedule.lines.map((line) => line.text),
      expected,
    );
  }
  const zoned = scheduleOf('TZ=Asia/Tokyo\n0 3 * * *\nTZ=Asia/Tokyo 0 4 * * *');
  assert(zoned.type === 'cron');
  assert.deepEqual([zoned.zone, zoned.lines.length], ['Asia/Tokyo', 2]);
});

test('the cron placeholders H and ~ get values derived deterministically from the job name', () => {
  const table: readonly (readonly [string, string, string])[] = [
    ['backup', 'H H * * *', '0 43 23 * * *'],
    ['report', 'H H * * *', '0 47 1 * * *'],
    ['backup', 'H/15 H(0-7) H * H', '0 13,28,43,58 7 8 * 1'],
    ['backup', 'H(0-29)/10,H(30-59) 3 * * *', '0 3,13,23,43 3 * * *'],
    ['backup', '0~29 3 * * mon~fri', '0 13 3 * * 2'],
    // Dkron 4.0.9 returns these times for these job names.
    ['tilde', '~ ~ 3 * * *', '50 50 3 * * *'],
    ['tilde15', '0 ~/15 * * * ~', '0 32,47 * * * 2'],
    ['a', 'TZ=UTC 0 0 ~ ~ ~ *', '0 0 1 14 2 *'],
    ['a', '0 0 ~-3 * * *', '0 0 1-3 * * *'],
  ];
  for (const [name, text, expected] of table) {
    const parsed = parseSchedule(text, name);

    assert(parsed.type === 'schedule' && parsed.schedule.type === 'cron', text);
    assert.equal(parsed.schedule.lines[0].text, expected, `${text} of ${name}`);
  }
});

test('the cron placeholder H spreads jobs evenly over hours and minutes, whatever their names have in common', {
  slow: true,
}, () => {
  const starts = new Map<string, number>();
  for (let job = 0; job < 14_400; job += 1) {
    const parsed = parseSchedule('H H * * *', `job-${job}`);
    assert(parsed.type === 'schedule' && parsed.schedule.type === 'cron');
    const { text } = parsed.schedule.lines[0];
    starts.set(text, (starts.get(text) ?? 0) + 1);
  }

  // The mean is ten jobs per minute; a uniform hash puts at most about 25 in any of the 1,440 minutes.
  assert.ok(starts.size > 1_430, `${starts.size}`);
  assert.ok(Math.max(...starts.values()) < 30);
});

test('@every, @at and @manually are parsed', () => {
  assert.deepEqual(scheduleOf('@every 2m'), { type: 'every', intervalMs: 120_000 });
  assert.deepEqual(scheduleOf('@EVERY  1h30m'), { type: 'every', intervalMs: 5_400_000 });
  assert.deepEqual(scheduleOf('@every 1000ms'), { type: 'every', intervalMs: 1_000 });
  assert.deepEqual(scheduleOf('TZ=UTC @every 1s'), { type: 'every', intervalMs: 1_000 });
  assert.deepEqual(scheduleOf('@manually'), { type: 'manual' });
  assert.deepEqual(scheduleOf('@at 2030-01-31T09:30:00+01:00'), { type: 'at', atMs: Date.UTC(2030, 0, 31, 8, 30) });
  assert.deepEqual(scheduleOf('@at 2001-01-01T00:00:00.250Z'), { type: 'at', atMs: Date.UTC(2001, 0, 1) + 250 });
});

test('an invalid schedule is a validation error on the schedule field that quotes the input', () => {
  const table: readonly (readonly [string, RegExp])[] = [
    ['', /must not be empty/],
    ['  ', /must not be empty/],
    ['@every', /not a duration/],
    ['@every x', /not a duration/],
    ['@every 0s', /at least 1s/],
    ['@every -5s', /at least 1s/],
    ['@every 500ms', /at least 1s/],
    ['@every 1.5s', /whole seconds/],
    ['@at', /not a time/],
    ['@at 2030-02-30T00:00:00Z', /not a time/],
    ['@at tomorrow', /not a time/],
    ['2030-01-31T09:30', /a single time must start with @at/],
    ['at 2030-01-31 09:30', /a single time must start with @at/],
    ['@after 2030-01-31T09:30:00Z', /a time and a duration/],
    ['@after 2030-01-31T09:30:00Z <P', /a time and a duration/],
    ['@reboot x', /nothing may follow/],
    ['0 3 * * *\n\n61 4 * * *', /^line 3: minute: '61' must be 0-59 \(field 1 of 5\)$/],
    ['0 3 * * *\n@every 5m', /^line 2: '@every 5m' is not a cron expression$/],
    ['TZ=UTC 0 3 * * *\nTZ=Asia/Tokyo 0 3 * * *', /^line 2: all lines share one zone$/],
    ['0 3 * * *\nTZ=Asia/Tokyo 0 3 * * *', /^line 2: all lines share one zone$/],
    [Array.from({ length: 51 }, (_, minute) => `${minute} 3 * * *`).join('\n'), /more lines/],
    ['@nonsense', /'@nonsense' is not a schedule/],
    ['@', /'@' is not a schedule/],
    ['@daily 5', /nothing may follow/],
    ['@manually now', /nothing may follow/],
    ['TZ=', /no zone follows/],
    ['TZ= * * * * *', /no zone follows/],
    ['TZ=UTC', /nothing follows/],
    ['CRON_TZ=UTC   ', /nothing follows/],
    ['TZ=UTC @manually', /a time zone has no effect/],
    ['TZ=UTC @at 2030-01-31T09:30:00Z', /a time zone has no effect/],
    ['TZ=UTC TZ=UTC * * * * *', /second: 'TZ=UTC'/],
    ['61 * * * *', /^minute: '61' must be 0-59/],
    ['TZ=UTC 61 * * * *', /^minute: '61' must be 0-59/],
    ['x'.repeat(1_025), /1025 characters/],
  ];
  for (const [text, expected] of table) {
    const parsed = parseSchedule(text);

    assert(parsed.type === 'fault', text);
    assert.equal(parsed.fault.field, 'schedule');
    assert.match(parsed.fault.message, expected, text);
    if (text.length <= 200) assert.equal(parsed.fault.value, text);
    assert.ok(String(parsed.fault.value).length <= 201);
  }
});

test('a schedule with a missing @ or a misspelt "from" is rejected with the correct form', () => {
  for (const [text, allowed] of [
    ['5m', /^@every 5m$/],
    ['@every 14d form 2030-01-04T09:00', /@every 36h from /],
    ['Every 1h30m', /^@every 1h30m$/],
    ['hourly', /^@hourly$/],
    ['every 5 minutes', /^@every 5 minutes$/],
    ['0 3 * *', /minute hour/],
  ] as const) {
    const parsed = parseSchedule(text);

    assert(parsed.type === 'fault', text);
    assert.match(String(parsed.fault.allowed), allowed, text);
  }
});

test('extended syntax is distinguished from classic cron syntax', () => {
  for (const text of [
    '0 3 * JUL,mar wed-Thu',
    'TZ=Europe/London */5 * * * * ?',
    '@daily',
    '@at 2030-01-31T09:30:00+01:00',
  ])
    assert.equal(usesExtendedSyntax(text), false, text);
  for (const text of [
    'H 3 * * *',
    '~ 0 3 * * *',
    '@daily # all',
    '@daily\n0 3 * * *',
    '0 3 L * *',
    '0 3 1w * *',
    '0 3 * * 1#1',
    '0 3 * * friL',
    '0 3 13 * +5',
    '0 0 3 * * * *',
  ])
    assert.equal(usesExtendedSyntax(text), true, text);
});

test('parsing arbitrary text as a schedule never throws', { slow: true }, async () => {
  const plausible = fc.stringMatching(
    /^((CRON_)?TZ=[A-Za-z/]{0,10} ?)?(@(every|at|daily|after) )?[-0-9*,/ TZhms.:]{0,40}$/,
  );
  await fc.assert(
    fc.property(fc.oneof(fc.string({ unit: 'binary', maxLength: 1_200 }), plausible), (text) => {
      const parsed = parseSchedule(text);
      if (parsed.type === 'fault') assert.equal(parsed.fault.field, 'schedule');
    }),
    { numRuns: 3_000 },
  );
});

test('an overlong schedule is rejected with its first characters and its length', () => {
  const text = `0 0 ${'1,'.repeat(600)}2 * *`;
  const parsed = parseSchedule(text);

  assert.ok(parsed.type === 'fault');
  assert.equal(parsed.fault.value, `${text.slice(0, 200)}…`);
  assert.match(parsed.fault.message, new RegExp(`has ${text.length} characters`));
});

test('a schedule of the maximum length is accepted or rejected like a short one', () => {
  for (const text of ['0 3 * * *', '0 3 * * * root /usr/bin/backup', '0 3 * *']) {
    const [short, long] = [text, text.padEnd(1_024)].map((item) => parseSchedule(item));

    assert.equal(long?.type, short?.type);
    if (long?.type === 'fault' && short?.type === 'fault') assert.equal(long.fault.allowed, short.fault.allowed);
  }
});
