import assert from 'node:assert/strict';
import { test } from 'node:test';
import { UsedCalendars } from '../../../src/api/calendars/used-calendars.ts';
import { warningsOf } from '../../../src/api/health-checks.ts';
import { StateMetrics } from '../../../src/monitoring/telemetry/state-metrics.ts';
import { createPromMetrics } from '../../../src/base/metrics/prom-metrics.ts';
import { calendarEnd } from '../../../src/jobs/schedule/calendar-end.ts';
import { dayText } from '../../../src/jobs/schedule/closed-period.ts';
import { Schedules } from '../../../src/scheduler/leader/planning/schedules.ts';
import { Machine } from '../../scheduler/machine.ts';
import { jobView, NOW_MS } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';
import { diskOf } from '../machine-disk.ts';

const DAY_MS = 86_400_000;

/** A server whose calendar `days` ends this many days from now. */
function setupEndingIn(days: number) {
  const fixture = setup();
  const { backend } = fixture;
  const lastDay = dayText(NOW_MS + days * DAY_MS);
  const value = { closed: ['sat-sun', lastDay], version: 1 };
  const row = { type: 'record', name: 'days', value, createdMs: NOW_MS, modifiedMs: NOW_MS } as const;
  backend.calendars.list = async () => [row];
  Object.assign(backend, { schedules: new Schedules(backend.schedules.zones, { get: () => row as never }) });
  return { ...fixture, lastDay };
}

test("a calendar's end date is its latest date that includes a year, unless an `# ends:` comment overrides it", () => {
  const table = [
    [['sat-sun', '12-25 # since 2020-01-01'], null],
    [['sat-sun', '2027-12-24..2027-12-26', '2026-12-25'], '2027-12-26'],
    [['2027-01-09 20:00 Z..2027-01-11 06:00 Z'], '2027-01-11'],
    [['# Ends: never', '2027-03-26'], null],
    [['2027-03-26', '# ends: 2027-12-31'], '2027-12-31'],
    [['2027-03-26', '# ends: 2027-13-31'], '2027-03-26'],
  ] as const;
  for (const [closed, end] of table) assert.equal(calendarEnd(closed), end, closed.join());
});

test('calendar responses include the end date, with a warning from 60 days before that date', async () => {
  for (const [days, verb] of [[61], [59, 'ends'], [0, 'ends'], [-1, 'ended']] as const) {
    const { call, lastDay } = setupEndingIn(days);

    const getReply = await call('GET', '/v1/calendars/days');
    const otherReplies = [
      await call('GET', '/v1/calendars'),
      await call('PUT', '/v1/calendars/days', { closed: [lastDay] }),
    ];

    assert.equal(at(getReply.json, 'ends_on'), lastDay);
    for (const { headers } of [getReply, ...otherReplies])
      assert.equal(
        String(headers['carillon-warning'] ?? '').split(' and ')[0],
        verb ? `calendar days ${verb} on ${lastDay}` : '',
      );
  }
});

test('saving a job warns if its calendar ends soon, unless the job expires first', async () => {
  const job = { name: 'invoices', schedule: '@daily', command: 'true', targets: 1 };
  const expires_at = new Date(NOW_MS + DAY_MS).toISOString();

  for (const [days, fields, expectsWarning] of [
    [30, { calendars: ['days'] }, true],
    [30, { blackout: ['days'] }, true],
    [30, { calendars: ['days'], expires_at }, false],
    [90, { calendars: ['days'] }, false],
  ] as const) {
    const { status, text } = await setupEndingIn(days).call('POST', '/v1/jobs', { ...job, ...fields });

    assert.deepEqual([status, text.includes('calendar days ends on')], [201, expectsWarning], JSON.stringify(fields));
  }
});

test('a preview warns if it lists times after the end of a calendar', async () => {
  const { call, backend, lastDay } = setupEndingIn(100);
  const view = jobView('invoices');
  backend.stored.set('invoices', { ...view, job: { ...view.job, schedule: '0 9 * * mon', calendars: ['days'] } });

  const shortPreview = await call('GET', '/v1/jobs/invoices/preview?count=5');
  const longPreview = await call('GET', '/v1/jobs/invoices/preview?count=20');

  assert.deepEqual([shortPreview.status, shortPreview.headers['carillon-warning']], [200, undefined]);
  assert.match(String(longPreview.headers['carillon-warning']), new RegExp(`^calendar days ends on ${lastDay}`));
});

test('the health report and metrics flag expiring calendars that jobs use, until the calendars are extended', async () => {
  const machine = new Machine();
  const set = (name: string, ...closed: string[]) =>
    machine.submit({ type: 'set-record', kind: 'calendar', name, value: { closed } });
  set('used', '2026-01-02');
  set('unused', '2026-01-02');
  set('weekly', 'sun');
  machine.put({ calendars: ['used', 'weekly'] });
  const nowMs = Date.UTC(2026, 0, 2);
  const usedCalendars = new UsedCalendars({ get: (key) => diskOf(machine).get(key) });
  const metrics = createPromMetrics();
  const options = { clock: { now: () => nowMs }, isLeader: () => true, jobsMax: 0, hasDkronNames: false };

  const before = warningsOf(usedCalendars.checks(nowMs));
  await new StateMetrics({ ...options, reader: diskOf(machine), metrics }).refresh();
  set('used', '2026-12-25');

  assert.deepEqual(before, [
    'calendars: 1 calendar in use with no dates beyond the next 60 days: see carillon calendar list',
  ]);
  assert.deepEqual((await metrics.text()).match(/^carillon_calendar.*/gm), [
    'carillon_calendar_remaining_seconds{calendar="used"} 86400',
  ]);
  assert.deepEqual(usedCalendars.checks(nowMs), []);
});
