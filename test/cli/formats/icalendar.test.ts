/** Converts iCalendar files to a calendar's `closed` entries: the times at which jobs do not run. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { readClosures } from '../../../src/cli/formats/calendar-file.ts';
import { closuresOf } from '../../../src/cli/formats/icalendar.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';

const NOW_MS = Date.UTC(2026, 11, 22);
const options = { zones: createIntlZones(), nowMs: NOW_MS };

function calendarOf(...events: readonly string[]): string {
  const lines = events.flatMap((event, index) => ['BEGIN:VEVENT', `UID:${index}`, ...event.split(' | '), 'END:VEVENT']);
  return ['BEGIN:VCALENDAR', 'VERSION:2.0', ...lines, 'END:VCALENDAR', ''].join('\r\n');
}

async function closedEntries(...events: readonly string[]): Promise<readonly string[]> {
  return (await closuresOf(calendarOf(...events), 'the file', options, { timedEvents: 'keep' })).closed;
}

const BERLIN = 'TZID=Europe/Berlin';

test('all-day events mark whole days as closed, in each common iCalendar notation', async () => {
  assert.deepEqual(await closedEntries('DTSTART;VALUE=DATE:20261225 | SUMMARY:Christmas\\, #1'), [
    '2026-12-25 # Christmas, 1',
  ]);
  assert.deepEqual(await closedEntries('DTSTART;VALUE=DATE:20261225 | DTEND;VALUE=DATE:20261228'), [
    '2026-12-25..2026-12-27',
  ]);
  assert.deepEqual(await closedEntries(`DTSTART;${BERLIN}:20270101T000000 | DTEND;${BERLIN}:20270102T000000`), [
    '2027-01-01',
  ]);
  assert.deepEqual(await closedEntries('DTSTART:20270101T000000 | DTEND:20270101T235959'), ['2027-01-01']);
});

test('timed events are imported with the UTC offset of their time zone, including across a DST change', async () => {
  assert.deepEqual(await closedEntries(`DTSTART;${BERLIN}:20270328T000000 | DTEND;${BERLIN}:20270328T060000`), [
    '2027-03-28 00:00-02:00 +01:00',
    '2027-03-28 03:00-06:00 +02:00',
  ]);
  const windows = 'TZID="W. Europe Standard Time"';
  assert.deepEqual(await closedEntries(`DTSTART;${windows}:20270501T180000 | DTEND;${windows}:20270504T060000`), [
    '2027-05-01 18:00 +02:00..2027-05-04 06:00 +02:00',
  ]);
  assert.deepEqual(await closedEntries('DTSTART:20270603T100000 | DURATION:PT90M'), ['2027-06-03 10:00-11:30']);
  assert.deepEqual(await closedEntries('DTSTART:20270603T100000Z | DURATION:PT1H'), ['2027-06-03 10:00-11:00 +00:00']);
});

test('recurring events are expanded, honouring excluded, cancelled and moved occurrences', async () => {
  const first = `DTSTART;${BERLIN}:20270115T140000 | DTEND;${BERLIN}:20270115T160000`;
  const text = calendarOf(
    `${first} | RRULE:FREQ=MONTHLY;COUNT=5 | EXDATE;${BERLIN}:20270415T140000`,
    `RECURRENCE-ID;${BERLIN}:20270215T140000 | DTSTART;${BERLIN}:20270216T100000 | DTEND;${BERLIN}:20270216T110000`,
    `RECURRENCE-ID;${BERLIN}:20270315T140000 | ${first.replaceAll('0115', '0315')} | STATUS:CANCELLED`,
  ).replaceAll(/UID:\d/g, 'UID:one');

  assert.deepEqual((await closuresOf(text, 'the file', options)).closed, [
    '2027-01-15 14:00-16:00 +01:00',
    '2027-02-16 10:00-11:00 +01:00',
    '2027-05-15 14:00-16:00 +02:00',
  ]);
});

test('endlessly recurring events are expanded for five years, or up to the maximum number of calendar entries', async () => {
  const yearly = await closuresOf(calendarOf('DTSTART;VALUE=DATE:20001225 | RRULE:FREQ=YEARLY'), 'the file', options);
  assert.deepEqual(
    yearly.closed,
    Array.from({ length: 32 }, (_, index) => `${2000 + index}-12-25`),
  );
  assert.equal(yearly.until, '2031-12-25');

  const twiceDaily = [
    'DTSTART:20261201T080000 | DURATION:PT1H | RRULE:FREQ=DAILY',
    'DTSTART:20261201T120000 | DURATION:PT1H | RRULE:FREQ=DAILY',
  ];
  const daily = await closuresOf(calendarOf(...twiceDaily), 'the file', options);
  assert.ok(daily.closed.length === 1_999 && daily.until === '2029-09-05', `${daily.closed.length} ${daily.until}`);
});

test('an event whose recurrence rule never matches occurs only at its DTSTART', async () => {
  for (const rule of [
    ...['SECONDLY', 'HOURLY', 'DAILY', 'MONTHLY', 'YEARLY'].map((freq) => `FREQ=${freq};BYMONTH=2;BYMONTHDAY=30`),
    'FREQ=DAILY;BYMONTH=4;BYMONTHDAY=31;COUNT=3',
    'FREQ=DAILY;BYMONTH=4;BYMONTHDAY=31;UNTIL=20280101',
    'FREQ=DAILY;INTERVAL=7;BYDAY=MO',
    'FREQ=SECONDLY;INTERVAL=2;BYSECOND=1',
    'FREQ=MINUTELY;BYSETPOS=2',
    'FREQ=WEEKLY;BYDAY=MO,TU;BYSETPOS=3',
    'FREQ=MONTHLY;BYDAY=1MO;BYMONTHDAY=20',
    'FREQ=MONTHLY;INTERVAL=12;BYMONTH=2',
    'FREQ=DAILY;INTERVAL=2000000000',
  ])
    assert.deepEqual(
      await closedEntries(`DTSTART:20270101T080000 | DURATION:PT1H | RRULE:${rule}`),
      ['2027-01-01 08:00-09:00'],
      rule,
    );
});

test('a recurrence rule that rarely matches marks exactly the matching days as closed', async () => {
  const table: readonly (readonly [string, string, readonly string[]])[] = [
    ['20240229', 'FREQ=DAILY;BYMONTH=2;BYMONTHDAY=29', ['2024-02-29', '2028-02-29']],
    ['20240229', 'FREQ=YEARLY', ['2024-02-29', '2028-02-29']],
    ['20270131', 'FREQ=DAILY;BYMONTHDAY=-1;COUNT=3', ['2027-01-31', '2027-02-28', '2027-03-31']],
    ['20270131', 'FREQ=MONTHLY;COUNT=3', ['2027-01-31', '2027-03-31', '2027-05-31']],
    ['20000229', 'FREQ=MONTHLY;BYMONTH=2;BYDAY=5TU', ['2000-02-29', '2028-02-29']],
    ['20231013', 'FREQ=MONTHLY;BYMONTH=10;BYDAY=FR;BYMONTHDAY=13', ['2023-10-13', '2028-10-13']],
    ['20201231', 'FREQ=YEARLY;BYYEARDAY=366', ['2020-12-31', '2024-12-31', '2028-12-31']],
    ['20201231', 'FREQ=YEARLY;BYWEEKNO=53;BYDAY=TH', ['2020-12-31', '2026-12-31']],
    ['20270129', 'FREQ=MONTHLY;INTERVAL=30;BYDAY=MO,TU,WE,TH,FR;BYSETPOS=-1', ['2027-01-29', '2029-07-31']],
    ['20270517', 'FREQ=YEARLY;BYDAY=20MO;UNTIL=20280515', ['2027-05-17', '2028-05-15']],
    ['20270105', 'FREQ=WEEKLY;INTERVAL=2;BYDAY=TU,SU;WKST=SU;COUNT=3', ['2027-01-05', '2027-01-17', '2027-01-19']],
  ];
  for (const [start, rule, days] of table)
    assert.deepEqual(await closedEntries(`DTSTART;VALUE=DATE:${start} | RRULE:${rule}`), days, rule);
});

test('VTIMEZONE rules in the file are applied, and a rule that never matches is ignored', async () => {
  const observance = (name: string, from: string, to: string, rule: string): string =>
    `BEGIN:${name}\nDTSTART:16010101T020000\nTZOFFSETFROM:${from}\nTZOFFSETTO:${to}\nRRULE:${rule}\nEND:${name}\n`;
  const zone = [
    observance('STANDARD', '+0200', '+0100', 'FREQ=YEARLY;BYDAY=-1SU;BYMONTH=10'),
    observance('DAYLIGHT', '+0100', '+0200', 'FREQ=YEARLY;BYDAY=-1SU;BYMONTH=3'),
    observance('DAYLIGHT', '+0100', '+0500', 'FREQ=DAILY;BYMONTH=2;BYMONTHDAY=30'),
  ].join('');
  const event = calendarOf('DTSTART;TZID=Office:20270327T100000 | DURATION:PT1H | RRULE:FREQ=DAILY;COUNT=2');
  const text = event.replace('BEGIN:VEVENT', `BEGIN:VTIMEZONE\nTZID:Office\n${zone}END:VTIMEZONE\nBEGIN:VEVENT`);

  const { closed: lines } = await closuresOf(text, 'the file', options);

  assert.deepEqual(lines, ['2027-03-27 10:00-11:00 +01:00', '2027-03-28 10:00-11:00 +02:00']);
});

test('line endings and stray whitespace are tolerated, and an unreadable file gets a specific error', async () => {
  const validText = calendarOf('DTSTART;VALUE=DATE:20261225 | RRULE:FREQ=YEARLY;COUNT=1 | SUMMARY:A long \r\n  day');
  for (const text of [
    validText.replaceAll('\r', ''),
    validText.replaceAll('\n', ''),
    validText.replaceAll('COUNT=1', 'COUNT=1  '),
    `\n${validText.trimEnd()}`,
  ])
    assert.deepEqual(
      (await closuresOf(text, 'the file', options)).closed,
      ['2026-12-25 # A long day'],
      JSON.stringify(text),
    );

  const invalid: readonly (readonly [string, RegExp])[] = [
    [validText.replace('END:VCALENDAR', ''), /^the file is not an iCalendar file: .*end/],
    [calendarOf('DTSTART:2026 | SUMMARY:Party'), /^the file: event 'Party': invalid date-time value/],
    [calendarOf('DTSTART;TZID=Mars/Base:20270101T080000 | DURATION:PT1H'), /there is no time zone 'Mars\/Base'/],
    [calendarOf('DTSTART:20270101T080000 | DURATION:PT1S | RRULE:FREQ=SECONDLY'), /it repeats too often/],
    [calendarOf(), /^the file has no events before 2032-01-01/],
  ];
  for (const [text, message] of invalid)
    await assert.rejects(closuresOf(text, 'the file', options), { code: 'invalid', message });
});

test('a calendar can be fetched from a URL, and errors reveal only its host', async () => {
  const responses: Readonly<Record<string, Buffer | string>> = {
    '/feed.ics': Buffer.from(`\ufeff${calendarOf('DTSTART;VALUE=DATE:20991225')}`),
    '/lines': 'sat-sun\r\n12-25',
    '/login': '<!doctype html><title>Sign in</title>',
    '/empty': ' \n',
  };
  const server = createServer(({ url = '' }, response) => {
    response.statusCode = Object.hasOwn(responses, url) ? 200 : 404;
    response.end(responses[url]);
  });
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening));
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  try {
    const farFuture = await closuresOf(calendarOf('DTSTART;VALUE=DATE:20991225'), 'it', {
      ...options,
      nowMs: Date.UTC(2099, 0),
    });
    assert.deepEqual(farFuture.closed, ['2099-12-25']);
    await assert.rejects(readClosures(`http://${host}/feed.ics`), /has no events before/);
    assert.deepEqual(await readClosures(`http://${host}/lines`), { closed: ['sat-sun', '12-25'] });
    for (const [path, reason] of [
      ['login', 'is HTML, XML or JSON: use iCalendar'],
      ['empty', 'is empty'],
      ['secret-1234', 'has status 404'],
    ])
      await assert.rejects(
        readClosures(`http://${host}/${path}`),
        new RegExp(`^CodedError: the response from ${host} ${reason}`),
      );
  } finally {
    server.close();
  }
});

test('an invalid line is reported with its line number, counting comments and blank lines', async (context) => {
  const directory = mkdtempSync(join(tmpdir(), 'closures-'));
  context.after(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'closed.txt');
  writeFileSync(file, '# ours\n\nsat-sun\nsomeday\n');

  await assert.rejects(
    readClosures(file),
    /closed\.txt, line 4: 'someday' is not a day or a time range; allowed: such as/,
  );
});

test('a calendar file in another encoding is refused', async (context) => {
  const directory = mkdtempSync(join(tmpdir(), 'closures-'));
  context.after(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'shift-jis.csv');
  writeFileSync(file, Buffer.concat([Buffer.from('2037/1/1,'), Buffer.from('8cb393fa', 'hex')]));

  await assert.rejects(readClosures(file), /is not UTF-8 text: save it as UTF-8/);
});

test('timed events need no choice if they cover whole days, have passed, or are the only kind', async () => {
  const [day, hours] = ['DTSTART;VALUE=DATE:20270216', 'DTSTART:20270214T090000 | DTEND:20270214T180000'];

  for (const events of [
    [day, `DTSTART;${BERLIN}:20270101T000000 | DTEND;${BERLIN}:20270102T000000`],
    [day, hours.replaceAll('2027', '2025')],
    [hours],
  ])
    assert.equal((await closuresOf(calendarOf(...events), 'the file', options)).closed.length, events.length);
});

test('an observance of some regions is an observance, however many regions it lists', async () => {
  const regions = Array.from({ length: 12 }, (_, at) => `Region ${at}`).join('\\, ');
  for (const description of [
    `Gedenktag in ${regions}\\nWenn Sie Gedenktage ausblenden möchten\\, rufen Sie die Google Kalender-Einstellungen auf\u00a0> Feiertage in Österreich`,
    `Observance in ${regions}\\nTo hide observances\\, go to Google Calendar Settings > Holidays in Canada`,
    'Observance in Bavaria, Saxony\\nTo hide observances, go to Google Calendar Settings > Holidays in Germany',
  ]) {
    const text = calendarOf(
      `DTSTART;VALUE=DATE:20270319 | SUMMARY:Local day | DESCRIPTION:${description}`,
      'DTSTART;VALUE=DATE:20271225 | SUMMARY:Christmas | DESCRIPTION:Public holiday',
    );

    assert.deepEqual((await closuresOf(text, 'the file', options, { observances: 'skip' })).closed, [
      '2027-12-25 # Christmas',
    ]);
    await assert.rejects(closuresOf(text, 'the file', options), /1 observance, such as 'Local day'/);
  }
});

test('a public holiday of some regions is closed with a warning, unless all events are kept on purpose', async () => {
  const text = calendarOf('DTSTART;VALUE=DATE:20270319 | SUMMARY:Family Day (regional holiday)');

  for (const choice of [undefined, 'skip', 'keep'] as const) {
    const { closed, warnings } = await closuresOf(text, 'the file', options, { observances: choice });

    assert.deepEqual(closed, ['2027-03-19 # Family Day (regional holiday)']);
    assert.equal(/1 regional holiday, such as 'Family Day/.test(warnings.join()), choice !== 'keep');
  }
});

test("a company's event whose description resembles an observance is not skipped", async () => {
  for (const description of [
    'Observance in honor of Labour Day. All offices are closed.',
    'Observance in honor of Labour Day\\nAll offices are closed.',
    'All offices are closed for the company retreat\\nSee Google Drive > HR > Holidays',
  ]) {
    const text = calendarOf(`DTSTART;VALUE=DATE:20270319 | SUMMARY:Closed | DESCRIPTION:${description}`);

    assert.deepEqual(
      (await closuresOf(text, 'the file', options, { observances: 'skip' })).closed,
      ['2027-03-19 # Closed'],
      description,
    );
  }
});
