/** Plans which overdue scheduled times ("fires") run after downtime. The cursor is the last time already handled. */
import assert from 'node:assert/strict';
import { randomInteger } from '../../../src/base/random.ts';
import { closedAt, movedDays } from '../../../src/jobs/schedule/business-days.ts';
import { readCalendar } from '../../../src/jobs/schedule/calendar.ts';
import { type FireSource, nextDue, type PlannedFire, planFires } from '../../../src/jobs/schedule/catch-up.ts';
import { matchingDays } from '../../../src/jobs/schedule/cron/cron.ts';
import { countInstants, nextInstant } from '../../../src/jobs/schedule/next.ts';
import { parseSchedule } from '../../../src/jobs/schedule/schedule.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';
import { UTC } from '../../../src/jobs/schedule/time/zone.ts';
import { pick, testRandom } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';
import { sparseCron } from './cron/random-cron.ts';

const random = testRandom();
const zones = createIntlZones();
const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const NOON_MS = Date.UTC(2026, 0, 1, 12);

function source(text: string, changes: Partial<FireSource> = {}): FireSource {
  const parsed = parseSchedule(text);
  assert(parsed.type === 'schedule', text);
  return {
    schedule: parsed.schedule,
    context: { zone: UTC, anchorMs: 0 },
    cursorMs: NOON_MS,
    startsAtMs: null,
    expiresAtMs: null,
    ...changes,
  };
}

function plan(from: FireSource, nowMs: number, max = 100) {
  const items = planFires({ ...from, nowMs, windowMs: MINUTE_MS, max });
  const cursorMs = items.at(-1)?.lastMs ?? from.cursorMs;
  return { items, cursorMs, nextMs: nextDue({ ...from, cursorMs }) };
}

function run(scheduledMs: number): PlannedFire {
  return { plan: 'run', reason: '', firstMs: scheduledMs, lastMs: scheduledMs, count: 1 };
}

test('when nothing is due, the catch-up plan is empty and the schedule cursor does not move', () => {
  const planned = plan(source('0 * * * * *'), NOON_MS + 59_999);

  assert.deepEqual(planned, { items: [], cursorMs: NOON_MS, nextMs: NOON_MS + MINUTE_MS });
});

test('a scheduled time runs as soon as it is due', () => {
  const planned = plan(source('0 * * * * *'), NOON_MS + MINUTE_MS);

  assert.deepEqual(planned, {
    items: [run(NOON_MS + MINUTE_MS)],
    cursorMs: NOON_MS + MINUTE_MS,
    nextMs: NOON_MS + 2 * MINUTE_MS,
  });
});

test('each scheduled time in the catch-up window runs, and older times form one missed range', () => {
  const nowMs = NOON_MS + 10 * MINUTE_MS;

  const planned = plan(source('*/20 * * * * *'), nowMs);

  assert.deepEqual(planned.items, [
    {
      firstMs: NOON_MS + 20 * SECOND_MS,
      lastMs: nowMs - 80 * SECOND_MS,
      count: 26,
      plan: 'missed',
      reason: 'window-passed',
    },
    run(nowMs - 60 * SECOND_MS),
    run(nowMs - 40 * SECOND_MS),
    run(nowMs - 20 * SECOND_MS),
    run(nowMs),
  ]);
});

test('the most recent overdue time runs if none is in the catch-up window', () => {
  const nowMs = NOON_MS + 5 * 60 * MINUTE_MS + 10 * MINUTE_MS;

  const hourly = plan(source('@hourly'), nowMs);
  const daily = plan(source('@daily'), NOON_MS + 24 * 60 * MINUTE_MS);

  assert.deepEqual(hourly.items, [
    {
      firstMs: NOON_MS + 60 * MINUTE_MS,
      lastMs: NOON_MS + 240 * MINUTE_MS,
      count: 4,
      plan: 'missed',
      reason: 'window-passed',
    },
    run(NOON_MS + 300 * MINUTE_MS),
  ]);
  assert.equal(hourly.nextMs, NOON_MS + 360 * MINUTE_MS);
  assert.deepEqual(daily.items, [run(NOON_MS + 12 * 60 * MINUTE_MS)]);
});

test('a month of downtime on a per-second schedule yields one missed range and a minute of runs', () => {
  const nowMs = NOON_MS + 30 * 24 * 60 * MINUTE_MS;

  const planned = plan(source('* * * * * *'), nowMs);

  assert.equal(planned.items.length, 62);
  assert.equal(planned.items[0]?.count, 30 * 86_400 - 61);
  assert.equal(planned.cursorMs, nowMs);
});

test('the catch-up policy selects which overdue times run after downtime', () => {
  const nowMs = NOON_MS + 10 * 60 * MINUTE_MS + 30 * MINUTE_MS;
  const hours = (from: number, to: number) =>
    Array.from({ length: to - from + 1 }, (_, index) => run(NOON_MS + (from + index) * 60 * MINUTE_MS));
  const missed = (to: number): PlannedFire => ({
    firstMs: NOON_MS + 60 * MINUTE_MS,
    lastMs: NOON_MS + to * 60 * MINUTE_MS,
    count: to,
    plan: 'missed',
    reason: 'window-passed',
  });
  for (const [catchUp, catchUpWithinMs, expected] of [
    ['newest', null, [missed(9), ...hours(10, 10)]],
    ['none', null, [missed(10)]],
    ['all', null, hours(1, 10)],
    ['all', 3 * 60 * MINUTE_MS, [missed(7), ...hours(8, 10)]],
    ['all', MINUTE_MS, [missed(10)]],
  ] as const) {
    const items = planFires({
      ...source('@hourly'),
      nowMs,
      windowMs: MINUTE_MS,
      max: 100,
      catchUp: { catchUp, catchUpWithinMs },
    });

    assert.deepEqual(items, expected, `${catchUp} within ${catchUpWithinMs}`);
  }
});

test('`catch_up: all` runs at most the latest 1,000 overdue times, plus those of the last minute', {
  slow: true,
}, () => {
  const nowMs = NOON_MS + 30 * 24 * 60 * MINUTE_MS;

  const catchUp = { catchUp: 'all', catchUpWithinMs: null } as const;
  const items = planFires({ ...source('* * * * * *'), nowMs, windowMs: MINUTE_MS, max: 10_000, catchUp });

  assert.equal(items.length, 1 + 1_000 + 61);
  assert.deepEqual(items.at(-1), run(nowMs));
});

test('a catch-up plan stops at its run limit, and the next plan continues from there', () => {
  const nowMs = NOON_MS + 10 * SECOND_MS;

  const first = plan(source('* * * * * *'), nowMs, 4);
  const second = plan(source('* * * * * *', { cursorMs: first.cursorMs }), nowMs, 100);

  assert.equal(first.items.length, 4);
  assert.equal(first.cursorMs, NOON_MS + 4 * SECOND_MS);
  assert.equal(first.nextMs, NOON_MS + 5 * SECOND_MS);
  assert.equal(second.items.length, 6);
});

test('a year of downtime with daily closed hours is planned completely, in bounded batches', { slow: true }, () => {
  const calendar = readCalendar(['mon-sun 02:00-03:00', 'mon-sun 04:00-05:00']);
  const from = source('0 0 * * * *', { closures: { calendars: [calendar], zone: UTC } });
  const nowMs = NOON_MS + 365 * 24 * 60 * MINUTE_MS;

  let planned = plan(from, nowMs);
  let count = 0;
  for (let batches = 0; planned.items.length > 0 && batches < 100; batches += 1) {
    assert.ok(planned.items.length <= 102, `${planned.items.length} items`);
    for (const item of planned.items) count += item.count;
    planned = plan({ ...from, cursorMs: planned.cursorMs }, nowMs);
  }

  assert.deepEqual([count, planned.cursorMs], [365 * 24, nowMs]);
});

test('scheduled times before starts_at are skipped, and a time equal to it runs', () => {
  const startsAtMs = NOON_MS + 3 * MINUTE_MS;
  const job = source('0 * * * * *', { startsAtMs });

  assert.equal(nextDue(job), startsAtMs);
  assert.deepEqual(plan(job, startsAtMs).items, [
    {
      firstMs: NOON_MS + MINUTE_MS,
      lastMs: NOON_MS + 2 * MINUTE_MS,
      count: 2,
      plan: 'skipped',
      reason: 'not-yet',
    },
    run(startsAtMs),
  ]);
});

test('a time equal to expires_at runs, later times are skipped, and the job is never due again', () => {
  const expiresAtMs = NOON_MS + MINUTE_MS;
  const job = source('*/30 * * * * *', { expiresAtMs });

  const planned = plan(job, NOON_MS + 2 * MINUTE_MS);

  const [missed, atExpiry, ...expired] = planned.items;
  assert.equal(missed?.count, 1);
  assert.deepEqual(atExpiry, run(expiresAtMs));
  assert.deepEqual(expired, [
    {
      firstMs: NOON_MS + 90 * SECOND_MS,
      lastMs: NOON_MS + 120 * SECOND_MS,
      count: 2,
      plan: 'skipped',
      reason: 'expired',
    },
  ]);
  assert.equal(planned.nextMs, null);
  assert.equal(nextDue({ ...job, cursorMs: expiresAtMs }), null);
});

test('a run that became overdue before the job expired is still started by catch-up', () => {
  const job = source('@hourly', { expiresAtMs: NOON_MS + 70 * MINUTE_MS });

  const planned = plan(job, NOON_MS + 90 * MINUTE_MS);

  assert.deepEqual(planned.items, [run(NOON_MS + 60 * MINUTE_MS)]);
});

test('nothing is planned after the clock goes backwards', () => {
  const planned = plan(
    source('* * * * * *', { startsAtMs: NOON_MS + 9_000, expiresAtMs: NOON_MS - 9_000 }),
    NOON_MS - 60_000,
  );

  assert.deepEqual(planned, { items: [], cursorMs: NOON_MS, nextMs: null });
});

test('scheduled times are skipped as disabled or paused only between starts_at and expires_at', () => {
  const job = source('0 * * * * *', { startsAtMs: NOON_MS + 3 * MINUTE_MS, expiresAtMs: NOON_MS + 5 * MINUTE_MS });
  const pausedUntilMs = NOON_MS + 4 * MINUTE_MS;
  const nowMs = NOON_MS + 6 * MINUTE_MS;

  const summarise = (from: FireSource) =>
    plan(from, nowMs).items.map(({ reason, count, lastMs }) => [reason, count, (lastMs - NOON_MS) / MINUTE_MS]);

  assert.deepEqual(summarise({ ...job, disabled: true }), [
    ['not-yet', 2, 2],
    ['disabled', 3, 5],
    ['expired', 1, 6],
  ]);
  assert.deepEqual(summarise({ ...job, pausedUntilMs }), [
    ['not-yet', 2, 2],
    ['paused', 2, 4],
    ['', 1, 5],
    ['expired', 1, 6],
  ]);
  assert.deepEqual(plan({ ...job, disabled: true }, NOON_MS).items, []);
});

test('catch-up plans cover every scheduled time between the cursor and now exactly once, in order', {
  slow: true,
}, () => {
  for (let round = 0; round < 3_000; round += 1) {
    const text = pick(random, [
      () => sparseCron(random),
      () => `@every ${randomInteger(random, 1, 900)}s`,
      () => '* * * * * *',
    ])();
    const spanMs = pick(random, [90 * SECOND_MS, 60 * MINUTE_MS, 3 * 24 * 60 * MINUTE_MS]);
    const cursorMs = randomInteger(random, Date.UTC(2026, 2, 25), Date.UTC(2026, 3, 2));
    const nowMs = cursorMs + randomInteger(random, 0, spanMs);
    const randomBound = (): number | null =>
      random() < 0.5 ? null : randomInteger(random, cursorMs - spanMs, nowMs + spanMs);
    const zone = zones.table(pick(random, ['UTC', 'Europe/Berlin', 'Africa/Cairo']));
    assert(zone !== undefined);
    const context = { zone, anchorMs: Date.UTC(2026, 0, 1) };
    const job = source(text, { cursorMs, context, startsAtMs: randomBound(), expiresAtMs: randomBound() });
    const { startsAtMs, expiresAtMs } = job;
    const closed = pick(random, [
      [],
      ['sat-sun'],
      ['2026-03-28..2026-03-30', 'mon-fri 09:00-17:30'],
      ['mon-sun 02:00-03:00'],
    ]);
    if (closed.length > 0) Object.assign(job, { closures: { calendars: [readCalendar(closed)], zone } });
    const description = JSON.stringify({ text, zone: zone.zone, cursorMs, nowMs, startsAtMs, expiresAtMs, closed });

    const items: PlannedFire[] = [];
    let currentSource = job;
    for (let plans = 0; ; plans += 1) {
      const planned = plan(currentSource, nowMs, 25);
      items.push(...planned.items);
      assert.equal(planned.nextMs, nextDue({ ...currentSource, cursorMs: planned.cursorMs }), description);
      if (planned.items.length === 0) break;
      assert.ok(planned.cursorMs > currentSource.cursorMs && plans < 10, description);
      currentSource = { ...currentSource, cursorMs: planned.cursorMs };
    }

    assertCovers(job, items, cursorMs, nowMs, description);
    assertReasons(job, items, nowMs, description);
  }
});

function assertCovers(
  job: FireSource,
  items: readonly PlannedFire[],
  fromMs: number,
  toMs: number,
  description: string,
): void {
  let atMs = fromMs;
  for (const item of items) {
    const { firstMs, lastMs } = item;
    assert.equal(firstMs, nextInstant(job.schedule, job.context, atMs), description);
    const { count, lastMs: countedLastMs } = countInstants(job.schedule, job.context, atMs, lastMs);
    assert.equal(item.count, count, description);
    assert.equal(countedLastMs, lastMs, description);
    atMs = lastMs;
  }
  const remaining = nextInstant(job.schedule, job.context, atMs);
  assert.ok(remaining === null || remaining > toMs, description);
}

function assertReasons(job: FireSource, items: readonly PlannedFire[], nowMs: number, description: string): void {
  const startsAtMs = job.startsAtMs ?? Number.NEGATIVE_INFINITY;
  const expiresAtMs = job.expiresAtMs ?? Number.POSITIVE_INFINITY;
  let overdueRuns = 0;
  for (const item of items) {
    if (item.plan === 'run') {
      assert.ok(item.firstMs >= startsAtMs && item.firstMs <= expiresAtMs, description);
      if (item.firstMs < nowMs - MINUTE_MS) overdueRuns += 1;
    } else if (item.reason === 'calendar') assert.equal(item.plan, 'skipped', description);
    else if (item.reason === 'not-yet') assert.ok(item.lastMs < startsAtMs && item.plan === 'skipped', description);
    else if (item.reason === 'expired') assert.ok(item.firstMs > expiresAtMs && item.plan === 'skipped', description);
    else assert.ok(item.lastMs < nowMs - MINUTE_MS && item.plan === 'missed', description);
  }
  for (const { firstMs, lastMs, reason } of items) {
    for (const atMs of [firstMs, lastMs]) {
      const isClosed = job.closures !== undefined && closedAt(job.closures, atMs).isClosed;
      assert.ok(isClosed === (reason === 'calendar') || reason === 'not-yet' || reason === 'expired', description);
    }
  }
  const runs = items.filter((item) => item.plan === 'run');
  assert.ok(overdueRuns === 0 || runs.length === 1, `an overdue time runs only if no later time does: ${description}`);
  const isAnyMissed = items.some((item) => item.plan === 'missed');
  assert.ok(!isAnyMissed || runs.length > 0, `a plan with missed times also has a run: ${description}`);
}

test('the search for the next scheduled time terminates when a calendar excludes all times, even if runs may move to other days', {
  slow: true,
}, () => {
  for (const closures of [['09-01..02-28'], ['mon-sun'], ['sat-sun', 'mon-fri 00:00-12:00', 'mon-fri 12:00-24:00']])
    for (const direction of [null, 1, -1] as const)
      for (const text of ['0 9 25 12 *', '0 9 * 12 *']) {
        let lookups = 0;
        const calendar = readCalendar(closures);
        const get = (day: string | number) => {
          lookups += 1;
          return calendar.closed.get(day);
        };
        const calendars = [{ ...calendar, closed: { get } as unknown as typeof calendar.closed }];
        const { schedule, ...job } = source(text, { closures: { calendars, zone: UTC } });
        assert(schedule.type === 'cron');
        const [line] = schedule.lines;
        const moved = direction && movedDays((year, month) => matchingDays(line, year, month), calendars, direction);
        const lines = [moved === null ? line : { ...line, days: moved }] as const;

        const nextMs = nextDue({ ...job, schedule: { ...schedule, lines } });

        assert.equal(nextMs, null);
        assert.ok(lookups < 100_000, `${text}, ${closures}, ${direction}: ${lookups} lookups`);
      }
});
