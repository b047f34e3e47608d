import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { serve } from '../cli.ts';

const directory = mkdtempSync(join(tmpdir(), 'calendar-commands-'));
after(() => rmSync(directory, { recursive: true }));

/** A server that returns the last saved version of one calendar, `days`. */
async function setup() {
  const { cli, backend } = await serve();
  const stored = () => (backend.submissions.at(-1)?.intent as { value: { closed: string[] } } | undefined)?.value;
  backend.calendars.list = async () => [
    { type: 'record', name: 'days', value: stored() ?? { closed: [] }, createdMs: 0, modifiedMs: 0 },
  ];
  const put = (text: string, ...flags: string[]) => {
    writeFileSync(join(directory, 'days.csv'), text);
    return cli(['calendar', 'put', 'days', join(directory, 'days.csv'), ...flags]);
  };
  return { backend, cli, put, stored };
}

test("`calendar put`, `calendar list` and `calendar show` print the calendar's end date", async () => {
  const { cli, put } = await setup();

  const saved = await put('Date;Name\n25.12.2098;Christmas\n');
  const [list, show] = [await cli(['calendar', 'list']), await cli(['calendar', 'show', 'days'])];

  assert.match(saved.out, /^days is set, with 1 closure until 2098-12-25/);
  assert.match(list.out, /ENDS\ndays .* 2098-12-25\n/);
  assert.deepEqual([show.out, show.error], ['2098-12-25 # Christmas\n', 'calendar days ends on 2098-12-25\n']);
});

test('`calendar put` warns about a calendar that has expired, unless --ends overrides its end', async () => {
  const { put, stored } = await setup();

  assert.match((await put('2001-12-25')).error, /^warning: calendar days ended on 2001-12-25/);
  assert.equal((await put('2001-12-25', '--ends', 'never')).error, '');
  assert.deepEqual(stored()?.closed, ['2001-12-25', '# ends: never']);
  assert.match((await put('2001-12-25', '--ends', 'soon')).error, /--ends soon: must be a date/);
});

test('`calendar put` and `apply` warn if the given end lies beyond the events that were imported', async () => {
  const { cli, put } = await setup();
  const year = new Date().getUTCFullYear();
  const fileOf = (...events: string[]) =>
    `BEGIN:VCALENDAR\n${events.map((event) => `BEGIN:VEVENT\n${event}\nEND:VEVENT\n`).join('')}END:VCALENDAR\n`;
  const [near, far] = [`DTSTART;VALUE=DATE:${year + 1}1225`, `DTSTART;VALUE=DATE:${year + 9}1225`];
  const hourly = `DTSTART:${year + 1}0101T000000\nDURATION:PT10M\nRRULE:FREQ=HOURLY;COUNT=3000`;
  const warning = /events after (\d{4})-\d\d-\d\d were not imported/;
  const lastYearOf = async (text: string, end: string) => warning.exec((await put(text, '--ends', end)).error)?.[1];

  assert.equal(await lastYearOf(fileOf(near, far), `${year + 9}-12-31`), `${year + 5}`);
  assert.equal(await lastYearOf(fileOf(near, far), `${year + 5}-12-31`), undefined);
  assert.equal(await lastYearOf(fileOf(near), 'never'), undefined);
  assert.equal(await lastYearOf(fileOf(`${near}\nRRULE:FREQ=YEARLY;COUNT=2`), 'never'), undefined);
  assert.equal(await lastYearOf(fileOf(`${near}\nRRULE:FREQ=YEARLY`), 'never'), `${year + 5}`);
  assert.equal(await lastYearOf(fileOf(hourly), `${year + 1}-12-31`), `${year + 1}`);

  writeFileSync(join(directory, 'days.yaml'), '{kind: calendar, name: days, file: days.csv, ends: never}');
  assert.match((await cli(['plan', '-f', join(directory, 'days.yaml')])).error, warning);
});
