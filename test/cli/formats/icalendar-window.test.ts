import assert from 'node:assert/strict';
import { closuresOf } from '../../../src/cli/formats/icalendar.ts';
import { readDefinition } from '../../../src/jobs/resources.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';
import { test } from '../../helpers/slow.ts';

const zones = createIntlZones();

async function closedOn(day: string, ...events: readonly string[]): Promise<readonly string[]> {
  const lines = events.flatMap((event) => ['BEGIN:VEVENT', ...event.split(' | '), 'END:VEVENT']);
  const text = ['BEGIN:VCALENDAR', ...lines, 'END:VCALENDAR'].join('\n');
  return (await closuresOf(text, 'the file', { zones, nowMs: Date.parse(day) }, { timedEvents: 'keep' })).closed;
}

const DAILY = 'DTSTART:20200101 | RRULE:FREQ=DAILY';

test('past events are kept, even if no other follows', async () => {
  assert.deepEqual(await closedOn('2027-01-09', 'DTSTART:20261225', 'DTSTART:20200101'), ['2020-01-01', '2026-12-25']);
});

test('the oldest events make room for future ones, and the calendar says where it starts', { slow: true }, async () => {
  const closed = await closedOn('2027-01-09', `${DAILY};UNTIL=20291231`);

  assert.deepEqual([closed[0], ...closed.slice(-2)], ['2024-07-14', '2029-12-31', '# starts: 2024-07-14']);
});

test("past events never exceed a calendar's limits on bytes and days", { slow: true }, async () => {
  for (const property of [`SUMMARY:${'ü'.repeat(60)}`, 'DURATION:P300D']) {
    const closed = await closedOn('2027-01-09', `${DAILY};UNTIL=20250101 | ${property}`);
    const errors: never[] = [];

    readDefinition('calendar', { name: 'days', closed: [...closed, '# ends: 2030-01-01'] }, errors);

    assert.deepEqual(errors, []);
    assert.match(closed.at(-1) ?? '', /^# starts: /);
  }
});

test('an unchanged file gives the same calendar all year, or for weeks if its future does not fit', {
  slow: true,
}, async () => {
  for (const [event, first, last] of [
    ['DTSTART:20260101 | RRULE:FREQ=WEEKLY', '2027-01-01', '2027-12-31'],
    [`${DAILY};BYDAY=MO,TU,WE,TH,FR`, '2027-01-01', '2027-12-31'],
    [DAILY, '2027-01-21', '2027-02-21'],
  ] as const)
    assert.deepEqual(await closedOn(first, event), await closedOn(last, event), event);
});
