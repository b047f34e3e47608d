/**
 * Schedules that enqueue runs on a queue. `fireHistory` lines give the outcome, the count, and the first day and time
 * in UTC. `terms` holds a request's enqueue options, and `change` its overrides, such as the payload.
 */
import assert from 'node:assert/strict';
import { readScheduledTime } from '../../../../src/api/fires/scheduled-time.ts';
import { historyOfSchedule } from '../../../../src/api/queue-schedules/list-schedules.ts';
import { DiskReader } from '../../../../src/api/state/disk-reader.ts';
import type { Zones } from '../../../../src/jobs/schedule/time/zone.ts';
import { Schedules } from '../../../../src/scheduler/leader/planning/schedules.ts';
import { RANGES_MAX } from '../../../../src/scheduler/state/stores/schedule-history.ts';
import { dueTimeOf } from '../../../../src/scheduler/state/stores/schedule-store.ts';
import { test } from '../../../helpers/slow.ts';
import { checkState } from '../../invariants.ts';
import { MINUTE_MS, NOON_MS, SECOND_MS, schedules } from '../../machine.ts';
import { MINUTELY, scheduledQueue } from '../../scheduled-queue.ts';
import { put, Server } from '../../server.ts';

const AT_EIGHT = { schedule: '0 8 * * *' };

/** Starts and finishes all waiting runs directly in the state machine, bypassing the leader. */
function finishAll(
  { machine, runs }: ReturnType<typeof scheduledQueue>,
  outcome: 'succeeded' | 'failed' = 'succeeded',
) {
  const targets = [machine.node('n1')];
  for (const { id } of runs().filter(({ phase }) => phase === 'waiting')) {
    machine.apply({ type: 'assign', nowMs: 0, items: [{ run: id, ordinal: null, targets }] });
    machine.finish(`${id}-0-1`, outcome);
  }
}

test("schedules enqueue their payloads in their own time zones, without the queue's default key or delay", () => {
  const { save, runs, outageUntil, machine } = scheduledQueue({ key: 'same', delayMs: MINUTE_MS, priority: 2 });
  save([
    {
      key: '東京/1~',
      timing: { ...AT_EIGHT, timezone: 'Asia/Tokyo' },
      change: { payload: '1' },
      terms: { priority: 7 },
    },
    { key: 'home', timing: AT_EIGHT, change: { payload: '2' } },
  ]);

  outageUntil('2026-01-02T07:00Z');

  assert.deepEqual(
    runs().map((run) => [run.schedule, run.scheduledAtMs, run.change?.payload, run.priority, run.phase]),
    [
      ['東京/1~', Date.parse('2026-01-01T23:00Z'), '1', 7, 'waiting'],
      ['home', Date.parse('2026-01-02T07:00Z'), '2', 2, 'waiting'],
    ],
  );
  checkState(machine);
});

test('saving a schedule replaces all its fields, saving it unchanged does nothing, and removing it keeps its runs', () => {
  const { save, submit, server, runs, name, machine } = scheduledQueue();
  const first = { key: 'k0', timing: MINUTELY, change: { payload: '1' } };

  const outcomes = save([first, first, { key: 'k0', timing: MINUTELY }]);
  server.advance(MINUTE_MS);
  const removals = [1, 2].map(() => submit({ type: 'remove-schedule', name, key: 'k0' }));
  server.advance(MINUTE_MS);

  assert.deepEqual(outcomes, ['created', 'unchanged', 'updated']);
  assert.deepEqual(
    removals.flatMap((item) => (item.type === 'schedules' ? item.outcomes : [])),
    ['removed', 'unchanged'],
  );
  assert.deepEqual(
    runs().map(({ change }) => change),
    [undefined],
  );
  assert.equal(machine.state.meta.audit?.run?.next, 3);
  checkState(machine);
});

test('a queue schedule is rejected if its calendar is unknown', () => {
  const { submit, name, row } = scheduledQueue();
  const save = (timing: typeof MINUTELY) =>
    JSON.stringify(submit({ type: 'put-schedules', name, schedules: [{ key: 'k0', timing }] }));

  assert.match(save({ ...MINUTELY, calendars: ['none'] }), /there is no calendar 'none'/);
  assert.equal(row(), undefined);
});

test('many schedules that are due together each run once, despite a failover and a duplicate log entry', {
  slow: true,
}, () => {
  const { saveMany, server, machine, runs } = scheduledQueue();
  saveMany(450);
  server.advance(59 * SECOND_MS);
  server.isHolding = true;
  server.advance(SECOND_MS);
  server.releaseSome(1);
  assert.equal(runs().length, 100);

  server.role({ role: 'follower' });
  server.discardHeld();
  server.lead();
  server.advance(SECOND_MS);
  for (const command of server.proposed) if (command.type === 'end-delays') machine.apply(command);

  assert.deepEqual([runs().length, new Set(runs().map(({ schedule }) => schedule)).size], [450, 450]);
  checkState(machine);
});

test("a burst of due schedules in one queue delays neither scheduled jobs nor other queues' schedules", {
  slow: true,
}, () => {
  const { saveMany, server, submit, uid } = scheduledQueue();
  saveMany(600);
  put(server, { name: 'tick', ...MINUTELY });
  for (let number = 0; number < 30; number += 1) {
    put(server, { name: `q${number}` });
    submit({ type: 'put-schedules', name: `q${number}`, schedules: [{ key: 'a', timing: MINUTELY }] });
  }

  server.advance(MINUTE_MS);

  const fired = server.events.flatMap((item) =>
    item.type === 'fired' || item.type === 'schedule-fired' ? item.uid : [],
  );
  assert.equal(fired.length, 631);
  assert.ok(fired.findLastIndex((item) => item !== uid) < 131);
});

test('due schedules wait while the backlog is full, and superseded times are shed', () => {
  const queue = scheduledQueue({ maxBacklog: 2 });
  const { saveMany, server, fireHistory, runs, machine } = queue;
  saveMany(3);
  server.advance(3 * MINUTE_MS + SECOND_MS);
  assert.deepEqual([runs().length, fireHistory('k2')], [2, []]);
  assert.ok(server.proposed.filter(({ type }) => type === 'end-delays').length < 40);

  for (const _ of [1, 2]) {
    finishAll(queue);
    server.advance(6 * SECOND_MS);
  }

  assert.deepEqual(fireHistory('k2'), ['missed:shed 2 01T12:01', 'ran 1 01T12:03']);
  assert.deepEqual(fireHistory('k1'), ['ran 1 01T12:01', 'missed:shed 1 01T12:02', 'ran 1 01T12:03']);
  checkState(machine);
});

test('a catch-up that fills the backlog continues where it stopped', () => {
  const queue = scheduledQueue({ maxBacklog: 2 });
  queue.saveMany(1, { ...MINUTELY, catchUp: 'all' });
  queue.outageUntil('2026-01-01T12:03:30Z');
  assert.equal(queue.runs().length, 2);

  finishAll(queue);
  queue.server.advance(6 * SECOND_MS);

  assert.deepEqual(queue.fireHistory(), ['ran 1 01T12:01', 'ran 1 01T12:02', 'ran 1 01T12:03']);
});

test("a due run blocked by a full backlog survives an edit of its schedule's payload, but is missed after an edit of the timing", () => {
  const queue = scheduledQueue({ maxBacklog: 1 });
  queue.saveMany(3);
  queue.server.advance(MINUTE_MS);

  queue.save([
    { key: 'k1', timing: MINUTELY, change: { payload: '2' } },
    { key: 'k2', timing: AT_EIGHT },
  ]);
  finishAll(queue);
  queue.server.advance(SECOND_MS);

  assert.deepEqual(
    [queue.fireHistory('k1'), queue.fireHistory('k2')],
    [['ran 1 01T12:01'], ['missed:shed 1 01T12:01']],
  );
});

test('after downtime each schedule runs its latest overdue time, and the missed times of many schedules share one notification', () => {
  const server = new Server();
  server.subscriptions = [{ happenings: ['missed'], labels: {}, readers: 'programs' }];
  const { saveMany, outageUntil, fireHistory } = scheduledQueue({}, server);
  saveMany(20, AT_EIGHT);
  server.advance(6 * SECOND_MS);

  outageUntil('2026-01-04T09:00Z');
  server.advance(SECOND_MS);

  assert.deepEqual(fireHistory(), ['missed:window-passed 2 02T07:00', 'ran 1 04T07:00']);
  assert.equal(server.deliveries.length, 1);
});

test('separate notifications about the same missed time of a job and its queue schedules have different IDs', {
  slow: true,
}, () => {
  const server = new Server();
  server.subscriptions = [{ happenings: ['missed'], labels: {}, readers: 'programs' }];
  const { saveMany, outageUntil } = scheduledQueue({ schedule: '0 0 8 * * *' }, server);
  saveMany(600, AT_EIGHT);
  server.advance(6 * SECOND_MS);

  outageUntil('2026-01-04T09:00Z');
  server.advance(SECOND_MS);

  const ids = server.deliveries.flatMap((delivery) => (delivery.type === 'send' ? delivery.message.id : []));
  assert.ok(ids.length > 2, 'the schedules need several entries');
  assert.deepEqual(ids, [...new Set(ids)]);
});

for (const [job, outcome] of [
  [{ onPause: 'hold' }, 'ran'],
  [{ onPause: 'run' }, 'skipped:paused'],
  [{ disabled: true }, 'skipped:disabled'],
] as const)
  test(`a paused queue with ${JSON.stringify(job)} records a scheduled time as ${outcome}, and starts nothing`, () => {
    const { saveMany, submit, server, fireHistory, name, machine } = scheduledQueue(job);
    server.hello('n1');
    saveMany(1);
    submit({ type: 'set-pause', of: { type: 'job', name }, pause: { untilMs: null, reason: '' } });

    server.advance(MINUTE_MS + SECOND_MS, ['n1']);

    assert.deepEqual([fireHistory(), machine.openAttempts()], [[`${outcome} 1 01T12:01`], []]);
  });

test('a scheduled time is not recorded as `ran` if its run is cancelled or expires before starting', () => {
  const { saveMany, submit, server, fireHistory, runs } = scheduledQueue({ startWithinMs: 10 * SECOND_MS });
  saveMany(2);
  server.advance(MINUTE_MS);

  submit({ type: 'stop-run', run: runs()[0]?.id ?? '' });
  server.advance(20 * SECOND_MS);

  assert.deepEqual(
    [...fireHistory('k0'), ...fireHistory('k1')],
    ['skipped:stopped 1 01T12:01', 'missed:no-target 1 01T12:01'],
  );
});

test("a schedule's failed run is kept, and its retry has the same schedule and scheduled time", () => {
  const queue = scheduledQueue();
  const { name, runs } = queue;
  queue.saveMany(1);
  queue.server.advance(MINUTE_MS);
  finishAll(queue, 'failed');

  queue.submit({ type: 'settle-failures', name, action: 'retry', runs: runs().map(({ id }) => id) });

  const expected = ['h', 'k0', NOON_MS + MINUTE_MS];
  assert.deepEqual(
    runs().map((run) => [run.cause, run.schedule, run.scheduledAtMs]),
    [expected, expected],
  );
});

test('jitter gives each schedule a different delay, and editing a schedule during that delay keeps its run and start time', () => {
  const { saveMany, save, server, runs, row } = scheduledQueue();
  saveMany(20, { ...MINUTELY, jitterMs: 30 * SECOND_MS });
  const dueMs = dueTimeOf(row());
  server.advance(MINUTE_MS);

  save([{ key: 'k0', timing: AT_EIGHT }]);
  server.advance(30 * SECOND_MS);

  assert.equal(new Set(runs().map(({ createdMs }) => createdMs)).size, 20);
  assert.equal(runs().find(({ schedule }) => schedule === 'k0')?.beginsMs, dueMs);
});

test('a scheduled time that DST skips is handled according to `clock_change`', () => {
  const { save, outageUntil, fireHistory } = scheduledQueue();
  outageUntil('2026-03-28T12:00Z');
  const timing = { schedule: '30 2 * * *' };
  save([
    { key: 'skip', timing },
    { key: 'next', timing: { ...timing, clockChange: { missing: 'next' } } },
  ]);

  outageUntil('2026-03-29T12:00Z');

  assert.deepEqual([fireHistory('skip'), fireHistory('next')], [[], ['ran 1 29T01:00']]);
});

test('closing a calendar day applies even to a schedule that falls due before it is replanned', () => {
  const { saveMany, calendar, server, fireHistory, outageUntil } = scheduledQueue();
  server.refuse = ({ type }) => (type === 'replan-schedules' ? 'overloaded' : null);
  calendar('sun');
  saveMany(1, { ...AT_EIGHT, calendars: ['bank'] });

  calendar('fri');
  outageUntil('2026-01-02T07:00Z');
  outageUntil('2026-01-03T07:00Z');

  assert.deepEqual(fireHistory(), ['skipped:calendar 1 02T07:00', 'ran 1 03T07:00']);
});

test('reopening a calendar day replans every schedule once', { slow: true }, () => {
  const { saveMany, calendar, server, machine, outageUntil } = scheduledQueue();
  calendar('fri');
  saveMany(450, { ...AT_EIGHT, calendars: ['bank'] });

  calendar('sun');
  server.advance(6 * SECOND_MS);
  outageUntil('2026-01-01T13:00Z');
  server.advance(6 * SECOND_MS);

  const times = [...machine.rows().values()].flatMap((row) => (row.type === 'schedule' ? row.nextMs : []));
  assert.deepEqual([...new Set(times)], [Date.parse('2026-01-02T07:00Z')]);
  assert.equal(server.proposed.filter(({ type }) => type === 'replan-schedules').length, 3);
  checkState(machine);
});

test('a leader with newer time zone data updates the next run times of queue schedules', () => {
  const zoneData = { version: '2026a', offsetMs: 0 };
  const zones: Zones = {
    ...schedules.zones,
    get version() {
      return zoneData.version;
    },
    table: (zone) => ({ zone, transitionsMs: [], offsetsMs: [zoneData.offsetMs] }),
  };
  const { saveMany, outageUntil, row } = scheduledQueue({}, new Server({ schedules: new Schedules(zones) }));
  saveMany(1, AT_EIGHT);

  Object.assign(zoneData, { version: '2026b', offsetMs: 120 * MINUTE_MS });
  outageUntil('2026-01-01T13:00Z');

  assert.equal(row().nextMs, Date.parse('2026-01-02T06:00Z'));
});

test('deleting a queue removes its schedules in several log entries, and releases their calendar', () => {
  const { saveMany, save, calendar, submit, server, machine, name } = scheduledQueue();
  calendar('sun');
  saveMany(450, { ...MINUTELY, calendars: ['bank'] });
  save([{ key: 'expired', timing: { ...MINUTELY, expiresAtMs: NOON_MS } }]);
  assert.equal(calendar(null).type, 'refused');

  submit({ type: 'delete-job', name });

  assert.equal(server.proposed.filter(({ type }) => type === 'purge').length, 2);
  assert.deepEqual(
    [...machine.rows().keys()].filter((key) => key.includes('schedule')),
    [],
  );
  assert.equal(calendar(null).type, 'record');
  checkState(machine);
});

test("a schedule's older outcomes are merged into a range, and can still be looked up by time after an edit", {
  slow: true,
}, async () => {
  const queue = scheduledQueue();
  const { machine, server, uid } = queue;
  queue.saveMany(1);
  server.advance(8 * MINUTE_MS);
  finishAll(queue);
  queue.save([{ key: 'k0', timing: { schedule: '0 */10 * * * *' } }]);
  server.advance(2 * MINUTE_MS + 2 * SECOND_MS);

  const reader = new DiskReader(() => machine.state.storage);
  const history = historyOfSchedule(reader, machine.schedules, machine.job(uid), queue.row());
  const times = await Promise.all(
    [2, 8, 9, 10, 20].map((minutes) =>
      readScheduledTime(reader, machine.schedules, machine.job(uid), NOON_MS + minutes * MINUTE_MS, history),
    ),
  );

  assert.equal(queue.fireHistory()[0], 'ran 4 01T12:01');
  assert.deepEqual(
    times.map(({ outcome, run }) => `${outcome} ${run?.run.state ?? '-'}`),
    ['ran -', 'ran succeeded', 'not-due -', 'open pending', 'undecided -'],
  );
});

for (const [bound, settings, retainedCount] of [
  ['its number of ranges', {}, RANGES_MAX],
  ['keep-fires', { keepFiresMs: 9_500 }, 10],
] as const)
  test(`a schedule's history is limited by ${bound}, and records what it has dropped`, () => {
    const { saveMany, server, row } = scheduledQueue({}, new Server({ settings }));
    saveMany(1, { schedule: '* * * * * *' });

    server.advance(MINUTE_MS);

    assert.deepEqual(
      [row().fires.length, row().droppedUntilMs],
      [retainedCount, NOON_MS + MINUTE_MS - retainedCount * SECOND_MS],
    );
  });

test('due schedules with large payloads are split across several log entries', () => {
  const { save, server, runs } = scheduledQueue();
  const change = { payload: JSON.stringify('x'.repeat(60_000)) };
  for (let number = 0; number < 20; number += 1) save([{ key: `k${number}`, timing: MINUTELY, change }]);

  server.advance(MINUTE_MS);

  assert.deepEqual([runs().length, server.proposed.filter(({ type }) => type === 'end-delays').length], [20, 3]);
});

test('an @at time within the last minute runs at once, and not a second time after an edit', () => {
  const { saveMany, server, fireHistory, machine } = scheduledQueue();
  const schedule = '@at 2026-01-01T11:59:50Z';

  for (const timing of [{ schedule }, { schedule, timezone: 'Asia/Tokyo' }]) {
    saveMany(1, timing);
    server.advance(SECOND_MS);
  }

  assert.deepEqual(fireHistory(), ['ran 1 01T11:59']);
  checkState(machine);
});

test("saving a schedule again applies its queue's new time zone, unless the schedule specifies a time zone", () => {
  const { save, server, name, row, machine } = scheduledQueue();
  const requested = [
    { key: 'k0', timing: AT_EIGHT },
    { key: 'own', timing: { ...AT_EIGHT, timezone: 'Europe/Berlin' } },
  ];
  save(requested);

  put(server, { name, timezone: 'Asia/Tokyo' });

  assert.deepEqual([...save(requested), ...save(requested)], ['updated', 'unchanged', 'unchanged', 'unchanged']);
  assert.equal(row().nextMs, Date.parse('2026-01-01T23:00Z'));
  checkState(machine);
});

test('schedules cannot be added to an ephemeral job, since its first success would delete them', () => {
  const { submit, name } = scheduledQueue({ ephemeral: true });

  const result = submit({ type: 'put-schedules', name, schedules: [{ key: 'k0', timing: MINUTELY }] });

  assert.match(JSON.stringify(result), /"conflict".*ephemeral/);
});

test('a catch-up that needs several log entries completes after a calendar edit, and does not block other schedules', () => {
  const { save, calendar, server, fireHistory, outageUntil, machine } = scheduledQueue();
  const timing = { ...MINUTELY, calendars: ['bank'], catchUp: 'all', expiresAtMs: NOON_MS + 7.5 * MINUTE_MS } as const;
  calendar('sun');
  // The payload limits a step to the seven runs, which leaves only expired times for the next.
  save([
    { key: 'k0', timing, change: { payload: JSON.stringify('x'.repeat(60_000)) } },
    { key: 'other', timing: { schedule: '@at 2026-01-01T12:11:00Z' } },
  ]);
  server.refuse = ({ type }) => (type === 'end-delays' ? 'overloaded' : null);
  outageUntil('2026-01-01T12:10:50Z');

  calendar('fri');
  server.refuse = () => null;
  server.advance(20 * SECOND_MS);

  assert.deepEqual(
    [fireHistory().slice(6), fireHistory('other')],
    [['ran 1 01T12:07', 'skipped:expired 3 01T12:08'], ['ran 1 01T12:11']],
  );
  checkState(machine);
});
