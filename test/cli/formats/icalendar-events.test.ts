/** Converts iCalendar (RFC 5545) events to a calendar's `closed` entries, and determines the calendar's end date. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { closuresOf } from '../../../src/cli/formats/icalendar.ts';
import { calendarEnd } from '../../../src/jobs/schedule/calendar-end.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';

const options = { zones: createIntlZones(), nowMs: Date.UTC(2026, 11, 22) };
const BERLIN = 'TZID=Europe/Berlin';
const NEW_YORK = 'TZID=America/New_York';

function read(...events: string[]) {
  const lines = events.flatMap((event) => ['BEGIN:VEVENT', ...event.split(' | '), 'END:VEVENT']);
  return closuresOf(['BEGIN:VCALENDAR', ...lines, 'END:VCALENDAR'].join('\r\n'), 'the file', options, {
    timedEvents: 'keep',
  });
}

async function closedEntries(...events: string[]) {
  return (await read(...events)).closed;
}

test('a multi-day event with start and end times keeps its time zone on every day', async () => {
  assert.deepEqual(await closedEntries('DTSTART:20270109T200000Z | DTEND:20270111T060000Z'), [
    '2027-01-09 20:00 +00:00..2027-01-11 06:00 +00:00',
  ]);
  assert.deepEqual(await closedEntries('DTSTART:20270109T000000Z | DTEND:20270109T235959Z'), [
    '2027-01-09 00:00 +00:00..2027-01-10 00:00 +00:00',
  ]);
  assert.deepEqual(await closedEntries(`DTSTART;${BERLIN}:20270327T000000 | DTEND;${BERLIN}:20270330T000000`), [
    '2027-03-27 00:00 +01:00..2027-03-30 00:00 +02:00',
  ]);
});

test("floating times and Outlook's all-day events are in the zone of the job", async () => {
  const outlook = `DTSTART;${BERLIN}:20270327T000000 | DTEND;${BERLIN}:20270330T000000 | X-MICROSOFT-CDO-ALLDAYEVENT:TRUE`;

  assert.deepEqual(await closedEntries(outlook), ['2027-03-27..2027-03-29']);
  assert.deepEqual(await closedEntries('DTSTART:20270109T200000 | DTEND:20270111T060000'), [
    '2027-01-09 20:00-24:00',
    '2027-01-10',
    '2027-01-11 00:00-06:00',
  ]);
});

test('DTSTART is an occurrence in addition to RDATE, unless EXDATE removes it', async () => {
  const event = 'DTSTART;VALUE=DATE:20280101 | RDATE;VALUE=DATE:20280326,20280401';

  assert.deepEqual(await closedEntries(event), ['2028-01-01', '2028-03-26', '2028-04-01']);
  assert.deepEqual(await closedEntries(`${event} | EXDATE;VALUE=DATE:20280101,20280401`), ['2028-03-26']);
});

test('an all-day event whose DTEND equals its DTSTART marks that day as closed', async () => {
  const event = 'DTSTART;VALUE=DATE:20280118 | DTEND;VALUE=DATE:20280118';

  assert.deepEqual(await closedEntries(event), ['2028-01-18']);
  assert.deepEqual(await closedEntries(`${event} | RRULE:FREQ=YEARLY;COUNT=2`), ['2028-01-18', '2029-01-18']);
});

test('a yearly event on 29 February occurs only in leap years, and other years do not count towards its COUNT', async () => {
  const leapDay = 'DTSTART;VALUE=DATE:20240229 | DTEND;VALUE=DATE:20240301';

  for (const rule of ['FREQ=YEARLY', 'FREQ=YEARLY;COUNT=2', 'FREQ=YEARLY;BYMONTH=2;BYMONTHDAY=29'])
    assert.deepEqual(await closedEntries(`${leapDay} | RRULE:${rule}`), ['2024-02-29', '2028-02-29'], rule);
});

test('UNTIL and EXDATE values in UTC are treated as absolute times, even without a VTIMEZONE', async () => {
  const daily = (zone: string, rest: string) =>
    closedEntries(`DTSTART;${zone}:20270111T090000 | DURATION:PT1H | RRULE:FREQ=DAILY;${rest}`);
  const days = (offset: string, ...numbers: number[]) => numbers.map((day) => `2027-01-${day} 09:00-10:00 ${offset}`);

  assert.deepEqual(await daily(BERLIN, 'UNTIL=20270112T080000Z'), days('+01:00', 11, 12));
  assert.deepEqual(await daily(NEW_YORK, 'UNTIL=20270112T135959Z'), days('-05:00', 11));
  assert.deepEqual(await daily(NEW_YORK, 'UNTIL=20270112'), days('-05:00', 11, 12));
  assert.deepEqual(await daily(BERLIN, 'COUNT=3 | EXDATE:20270112T080000Z'), days('+01:00', 11, 13));
  assert.deepEqual(await daily(BERLIN, 'COUNT=2 | EXDATE:20270112T090000Z'), days('+01:00', 11, 12));
  assert.deepEqual(await daily(BERLIN, 'COUNT=3 | EXDATE;VALUE=DATE:20270112'), days('+01:00', 11, 13));
});

test('an event whose DTEND is in a different time zone from its DTSTART ends at the correct instant', async () => {
  assert.deepEqual(await closedEntries(`DTSTART;${BERLIN}:20270111T120000 | DTEND;${NEW_YORK}:20270111T090000`), [
    '2027-01-11 12:00-15:00 +01:00',
  ]);
  assert.deepEqual(await closedEntries(`DTSTART;${NEW_YORK}:20270111T120000 | DTEND:20270111T180000Z`), [
    '2027-01-11 12:00-13:00 -05:00',
  ]);
});

test("an RDATE period uses the duration that it specifies, not the event's duration", async () => {
  const periods = 'RDATE;VALUE=PERIOD:20270201T100000Z/20270201T140000Z,20270301T100000Z/PT30M';

  assert.deepEqual(await closedEntries(`DTSTART:20270101T100000Z | DURATION:PT1H | ${periods}`), [
    '2027-01-01 10:00-11:00 +00:00',
    '2027-02-01 10:00-14:00 +00:00',
    '2027-03-01 10:00-10:30 +00:00',
  ]);
});

test('a date-only value is accepted without the VALUE=DATE parameter', async () => {
  const event = 'DTSTART:20270101 | DTEND:20270103 | RRULE:FREQ=MONTHLY;COUNT=3 | EXDATE:20270201 | RDATE:20270501';

  assert.deepEqual(await closedEntries(event), [
    '2027-01-01..2027-01-02',
    '2027-03-01..2027-03-02',
    '2027-05-01..2027-05-02',
  ]);
});

test('recurrence exceptions whose recurring event is missing are imported as standalone events', async () => {
  assert.deepEqual(
    await closedEntries(
      'UID:a | RECURRENCE-ID:20270104 | DTSTART:20270105 | RRULE:FREQ=WEEKLY',
      'UID:a | RECURRENCE-ID:20270111 | DTSTART:20270112',
      'UID:a | RECURRENCE-ID:20270118 | DTSTART:20270118 | STATUS:CANCELLED',
    ),
    ['2027-01-05', '2027-01-12'],
  );
});

test('a recurrence exception is matched to its occurrence by absolute time, and its newest revision wins', async () => {
  const exception = 'UID:a | RECURRENCE-ID:20270112T080000Z | DURATION:PT1H';

  assert.deepEqual(
    await closedEntries(
      `UID:a | DTSTART;${BERLIN}:20270111T090000 | DURATION:PT1H | RRULE:FREQ=DAILY;COUNT=2`,
      `${exception} | SEQUENCE:2 | DTSTART:20270120T120000Z`,
      `${exception} | SEQUENCE:1 | DTSTART:20270119T120000Z`,
    ),
    ['2027-01-11 09:00-10:00 +01:00', '2027-01-20 12:00-13:00 +00:00'],
  );
});

test('a THISANDFUTURE recurrence exception moves the given occurrence and all later ones', async () => {
  assert.deepEqual(
    await closedEntries(
      'UID:a | DTSTART:20270104 | RRULE:FREQ=WEEKLY;COUNT=3',
      'UID:a | RECURRENCE-ID;RANGE=THISANDFUTURE:20270111 | DTSTART:20270113 | DTEND:20270115',
    ),
    ['2027-01-04', '2027-01-13..2027-01-14', '2027-01-20..2027-01-21'],
  );
});

test('at the start of DST, a nonexistent time uses the earlier offset, and durations count hours as elapsed time but days as calendar days', async () => {
  assert.deepEqual(await closedEntries(`DTSTART;${BERLIN}:20270328T023000 | DURATION:PT1H`), [
    '2027-03-28 03:30-04:30 +02:00',
  ]);
  for (const [duration, end] of [
    ['P1D', '12:00'],
    ['PT24H', '13:00'],
  ])
    assert.deepEqual(await closedEntries(`DTSTART;${BERLIN}:20270327T120000 | DURATION:${duration}`), [
      `2027-03-27 12:00 +01:00..2027-03-28 ${end} +02:00`,
    ]);
});

test('iCalendar errors that do not affect the dates are tolerated', async () => {
  assert.deepEqual(
    await closedEntries(
      'DTSTART:20270101 | RRULE: | RDATE: | DESCRIPTION:one | line that was not folded | ORGANIZER;CN=Someone',
      'dtstart:20270102t100000z | duration:PT1H | rrule:freq=daily;until=20270102;count=-1',
      'DTSTART;TZID=Mars/Base:20200101T080000 | DURATION:PT1H',
    ),
    ['2027-01-01', '2027-01-02 10:00-11:00 +00:00', '# starts: 2020-01-02'],
  );
});

test('zero-length events are reported, and a non-Gregorian recurrence rule is rejected', async () => {
  const { warnings } = await read('DTSTART:20270101', 'DTSTART:20270102T100000Z | SUMMARY:Release');

  assert.deepEqual(warnings, ["the file: ignored 1 event without an end after the start, such as 'Release'"]);
  await assert.rejects(read('DTSTART:20270206 | RRULE:RSCALE=CHINESE;FREQ=YEARLY'), /repeats in the CHINESE calendar/);
});

test("an imported calendar's end date is the last day of its last event", async () => {
  assert.equal((await read('DTSTART:20261225', 'DTSTART:20271225 | DTEND:20271227')).until, '2027-12-26');
});

test('a calendar that mixes endless recurrence rules with holidays listed year by year ends with the last listed year', async () => {
  const christmas = 'DTSTART:20001225 | RRULE:FREQ=YEARLY';

  const mixed = await read(christmas, 'DTSTART:20260405 | SUMMARY:Easter', 'DTSTART:20270328 | SUMMARY:Easter');
  const withOneOffEvent = await read(christmas, 'DTSTART:20270328 | SUMMARY:Jubilee');

  assert.deepEqual(
    [mixed.until, calendarEnd(mixed.closed), withOneOffEvent.until],
    ['2027-12-31', '2027-12-31', '2031-12-25'],
  );
});

test('a calendar truncated for its size ends before the first omitted event, even if a long event continues past it', async () => {
  const { closed: lines, until } = await read(
    'DTSTART:20270101 | DTEND:20300101',
    'DTSTART:20270101T000000 | DURATION:PT5M | RRULE:FREQ=HOURLY',
  );

  assert.deepEqual([lines.length, until, calendarEnd(lines)], [1_998, '2027-03-24', '2027-03-24']);
});
