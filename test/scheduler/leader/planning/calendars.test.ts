/**
 * Calendars list closed periods, such as holidays. `closeChain` and `reopenChain` end a job's current schedule plan and
 * start the next. The outcome `open` means that a run was created and has no outcome yet.
 */
import assert from 'node:assert/strict';
import type { Job } from '../../../../src/jobs/job.ts';
import { nextDue } from '../../../../src/jobs/schedule/catch-up.ts';
import { previousInstant } from '../../../../src/jobs/schedule/next.ts';
import { closeChain, reopenChain } from '../../../../src/scheduler/leader/planning/chain.ts';
import { closuresAt, currentVersions } from '../../../../src/scheduler/state/cluster/records.ts';
import { isUnchanged } from '../../../../src/scheduler/state/jobs/apply-jobs.ts';
import type { Closing } from '../../../../src/scheduler/state/model/command.ts';
import { jobView } from '../../../../src/scheduler/state/model/reader.ts';
import { fc } from '../../../helpers/seed.ts';
import { test } from '../../../helpers/slow.ts';
import { Machine, MINUTE_MS } from '../../machine.ts';
import { leadingServer, put } from '../../server.ts';

const DAY_MS = 86_400_000;
/** 09:00 in Tokyo is midnight in UTC; the tests begin on a Thursday, the first of January. */
const DAILY = { schedule: '0 9 * * *', timezone: 'Asia/Tokyo', calendars: ['holidays'] };

function setup(closed: readonly string[]): Machine {
  const machine = new Machine();
  setCalendar(machine, closed);
  return machine;
}

function setCalendar(machine: Machine, closed: readonly string[]): void {
  machine.submit({ type: 'set-record', kind: 'calendar', name: 'holidays', value: { closed } });
}

function advance(machine: Machine, days: number, ...uids: string[]): void {
  for (let day = 0; day < days; day += 1) {
    machine.nowMs += DAY_MS;
    for (const uid of uids) if ((machine.status(uid).nextMs ?? machine.nowMs) < machine.nowMs) machine.fire(uid);
  }
}

/** The outcome of each scheduled time, by day of January in UTC. */
function outcomes(machine: Machine, uid: string): readonly string[] {
  return machine.fires(uid).map(({ firstMs, lastMs, outcome, reason }) => {
    const [first, last] = [firstMs, lastMs].map((atMs) => new Date(atMs).toISOString().slice(8, 10));
    return `${first === last ? first : `${first}-${last}`} ${reason || outcome}`;
  });
}

test('scheduled times on days that a calendar closes are skipped, and the job is next due on a business day', () => {
  const machine = setup(['2026-01-03..2026-01-05', 'wed']);
  const uid = machine.put(DAILY);
  assert.equal(machine.status(uid).nextMs, Date.UTC(2026, 0, 2));

  advance(machine, 6, uid);

  assert.deepEqual(outcomes(machine, uid), ['02 open', '03-05 calendar', '06 open']);
  assert.equal(machine.status(uid).nextMs, Date.UTC(2026, 0, 8));
});

test('on_closed moves a scheduled time to the next or previous business day, merging duplicates', () => {
  for (const onClosed of ['next', 'previous'] as const) {
    const machine = setup(['sat-sun']);
    const daily = machine.put({ ...DAILY, onClosed });
    const monthly = machine.put({ ...DAILY, name: 'monthly', schedule: '0 9 4 * *', onClosed });

    advance(machine, 5, daily, monthly);

    assert.deepEqual(outcomes(machine, daily), ['02 open', '05 open', '06 open'], onClosed);
    assert.deepEqual(outcomes(machine, monthly), [onClosed === 'next' ? '05 open' : '02 open']);
  }
});

test("`on_closed` moves a scheduled time only if a closed period covers its whole day in the job's time zone", () => {
  const machine = setup(['2026-01-02 12:00 Z..2026-01-04 20:00 Z']);
  const monthly = { ...DAILY, schedule: '0 9 4 * *', onClosed: 'next' } as const;
  const tokyo = machine.put(monthly);
  // The period ends at 10:00 on the 4th in Honolulu, so that day is a business day.
  const honolulu = machine.put({ ...monthly, name: 'honolulu', timezone: 'Pacific/Honolulu' });

  advance(machine, 5, tokyo);

  assert.deepEqual(outcomes(machine, tokyo), ['05 open']);
  assert.equal(machine.status(honolulu).nextMs, Date.UTC(2026, 1, 4, 19));
});

test('`on_closed` does not treat closed hours with a UTC offset as a closed day, even if they span the whole day', () => {
  const machine = setup(['2026-01-04 00:00-24:00 +09:00']);

  const uid = machine.put({ ...DAILY, schedule: '0 9 4 * *', onClosed: 'next' });

  assert.equal(machine.status(uid).nextMs, Date.UTC(2026, 1, 4));
});

test('past scheduled times use the calendar version in effect at the time, so past closed days stay skipped', () => {
  const machine = setup(['2026-01-02..2026-01-03']);
  const movingJob = machine.put({ ...DAILY, onClosed: 'next' });
  const skippingJob = machine.put({ ...DAILY, name: 'skips' });
  advance(machine, 4, movingJob);

  setCalendar(machine, ['2026-01-07']);
  machine.put({ ...DAILY, onClosed: 'next' });
  machine.put({ ...DAILY, name: 'skips' });

  assert.deepEqual(outcomes(machine, movingJob), ['04 open', '05 open']);
  assert.deepEqual(outcomes(machine, skippingJob), ['02-03 calendar', '04 window-passed', '05 open']);
  const firstGeneration = machine.schedules.timesOf(machine.state, machine.job(movingJob), 1);
  const beforeMs = previousInstant(firstGeneration.schedule, firstGeneration.context, Date.UTC(2026, 0, 4) - 1);
  assert.equal(beforeMs, Date.UTC(2026, 0, 1));
});

test('saving an unchanged calendar does not count as a change', () => {
  const machine = setup(['sat']);
  const { calendarsChanged } = machine.state.meta;

  setCalendar(machine, ['sat']);
  assert.equal(machine.state.meta.calendarsChanged, calendarsChanged);

  setCalendar(machine, ['sun']);
  assert.notEqual(machine.state.meta.calendarsChanged, calendarsChanged);
});

test('a calendar that is deleted and immediately recreated gets a new version', () => {
  const machine = setup(['2026-01-02']);
  const versions = () => currentVersions(machine.state, ['holidays'])['holidays'];
  const before = versions();

  machine.submit({ type: 'set-record', kind: 'calendar', name: 'holidays', value: null });
  setCalendar(machine, ['2026-01-03']);

  assert.notEqual(versions(), before);
});

test('the leader replans only the jobs that use a changed calendar', () => {
  const server = leadingServer();
  const { machine } = server;
  const updateCalendar = (closed: readonly string[]) => {
    server.submit({ type: 'set-record', kind: 'calendar', name: 'holidays', value: { closed } });
    server.advance(MINUTE_MS / 4, ['n1']);
  };
  updateCalendar([]);
  const uid = put(server, { ...DAILY, schedule: '0 * * * *' });
  const other = put(server, { name: 'other', schedule: '0 * * * *' });
  const { modifiedIndex } = machine.job(uid);

  updateCalendar(['thu 21:00-23:30']);

  const { generation, modifiedIndex: index } = machine.job(uid);
  assert.deepEqual([generation, index, machine.job(other).generation], [2, modifiedIndex, 1]);
  assert.equal(machine.status(uid).nextMs, Date.UTC(2026, 0, 1, 15));
  assert.equal(machine.state.meta.calendarsPlanned, machine.state.meta.calendarsChanged);
});

test('a job that refers to an unknown calendar is rejected', () => {
  const machine = setup([]);

  const result = machine.submit({
    type: 'put-job',
    job: { ...machine.job(machine.put(DAILY)).job, calendars: ['holidays', 'strikes'] },
    runOnCreate: false,
  });

  assert.ok(result.type === 'refused' && result.field === 'calendars' && result.message.includes("'strikes'"));
});

test('a version of a deleted calendar does not resolve to a new calendar with the same name', () => {
  const { state } = setup(['thu']);

  const closed = closuresAt(state, 'holidays', 0);

  assert.deepEqual(closed, []);
});

test('a calendar in use cannot be deleted, and a deleted calendar cannot be used', () => {
  const machine = setup(['wed']);
  machine.put(DAILY);
  const deletion = { type: 'set-record', kind: 'calendar', name: 'holidays', value: null } as const;

  const refused = machine.submit(deletion);
  machine.put({ ...DAILY, calendars: null });
  const deleted = machine.submit(deletion);

  assert.deepEqual(refused, {
    type: 'refused',
    code: 'conflict',
    message: "jobs name calendar 'holidays': change these first",
  });
  assert.deepEqual(deleted, { type: 'record' });
  assert.throws(() => machine.put(DAILY), /there is no calendar 'holidays'/);
});

/** A job for 09:00 on 4 January, a Sunday. `updateCalendar` replaces its calendar and replans it, as the leader does. */
function monthlyJob(onClosed: Job['onClosed'], closed: readonly string[]) {
  const machine = new Machine();
  setCalendar(machine, closed);
  const job = { ...DAILY, schedule: '0 9 4 * *', onClosed };
  const uid = machine.put(job);
  const updateCalendar = (lines: readonly string[]): void => {
    setCalendar(machine, lines);
    const { schedules, state, nowMs } = machine;
    const row = machine.job(uid);
    const closing = closeChain(schedules, state, row, nowMs) as Closing;
    const opening = reopenChain(schedules, state, row, row.job, { nowMs, defaultZone: 'UTC' });
    machine.apply({ type: 'renew-zones', nowMs, jobs: [{ closing, opening }] });
    assert.equal(machine.job(uid).generation, row.generation + 1);
  };
  /** Advances through the rest of the month; the final save records the skipped times. */
  const finalOutcomes = (): readonly string[] => {
    advance(machine, 10, uid);
    machine.put(job);
    assert.equal(machine.status(uid).nextMs, Date.UTC(2026, 1, 4));
    return outcomes(machine, uid);
  };
  return { machine, uid, job, updateCalendar, finalOutcomes };
}

test('a scheduled time has exactly one outcome, however its calendar changes', () => {
  // The change happens at 21:00 on the given day of January.
  const table: readonly (readonly [Job['onClosed'], string, number, string, string])[] = [
    ['next', '01-04', 4, '12-25', '05 open'],
    ['next', '01-04..01-06', 5, '01-06', '07 open'],
    ['next', '01-04', 4, '01-05', '06 open'],
    ['next', '01-04', 4, '01-04..01-05', '06 open'],
    ['next', '01-04', 3, '12-25', '04 open'],
    ['next', '12-25', 4, '01-04', '04 open'],
    ['next', '01-04', 5, '01-04..01-05', '05 open'],
    ['previous', '01-04', 3, '12-25', '03 open'],
    ['previous', '12-25', 3, '01-04', '04 calendar'],
    ['previous', '01-04', 2, '01-03..01-04', '03 calendar'],
    ['previous', '12-25', 2, '01-04', '03 open'],
  ];
  for (const [onClosed, before, day, after, outcome] of table) {
    const { machine, uid, updateCalendar, finalOutcomes } = monthlyJob(onClosed, [before]);
    advance(machine, day - 1, uid);

    updateCalendar([after]);
    updateCalendar([after, '12-31']);

    assert.deepEqual(finalOutcomes(), [outcome], `${onClosed}: ${before}, then ${after} on day ${day}`);
  }
});

test('a scheduled time has exactly one outcome after any sequence of changes to its calendar and job', {
  slow: true,
}, async () => {
  const step = fc.record({
    hours: fc.integer({ min: 1, max: 36 }),
    closed: fc.subarray(['01-02', '01-03', '01-04', '01-05', '01-06', '01-07']),
    onClosed: fc.constantFrom(undefined, 'skip', 'next', 'previous'),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 8 }), (steps) => {
      const { machine, uid, job, updateCalendar, finalOutcomes } = monthlyJob('next', []);

      for (const { hours, closed, onClosed } of steps) {
        machine.nowMs += hours * 60 * MINUTE_MS;
        updateCalendar([...closed, `# ${machine.nowMs}`]);
        if (onClosed !== undefined) machine.put({ ...job, onClosed });
      }

      assert.equal(finalOutcomes().length, 1);
      assert.equal(machine.fires(uid)[0]?.count, 1);
    }),
    { numRuns: 300 },
  );
});

test('a run moved from a closed day to today still starts today after that closed day is removed from the calendar', () => {
  const { machine, updateCalendar, finalOutcomes } = monthlyJob('next', ['01-04']);
  machine.nowMs = Date.UTC(2026, 0, 5) - MINUTE_MS;

  updateCalendar(['12-25']);

  assert.deepEqual(finalOutcomes(), ['05 open']);
});

test('a scheduled time moved by `on_closed` survives edits of its job and the deletion of its calendar', () => {
  for (const edit of [{ onClosed: 'skip' }, { onClosed: 'previous' }, { calendars: null }] as const) {
    const { machine, uid, job } = monthlyJob('next', ['01-04']);
    advance(machine, 3, uid);

    machine.put({ ...job, ...edit });
    machine.submit({ type: 'set-record', kind: 'calendar', name: 'holidays', value: null });
    for (const disabled of [true, false]) machine.put({ ...job, ...edit, disabled });
    advance(machine, 5, uid);

    assert.deepEqual(outcomes(machine, uid), ['05 open'], JSON.stringify(edit));
  }
});

test('a run that was moved to an earlier day is not repeated when its job stops using the calendar', () => {
  const { machine, uid, job } = monthlyJob('previous', ['01-04']);
  advance(machine, 2, uid);

  machine.put({ ...job, calendars: null });
  advance(machine, 5, uid);

  assert.deepEqual(outcomes(machine, uid), ['03 open']);
});

test('saving the same job again counts as unchanged, even while it keeps a run moved by an earlier calendar version', () => {
  const { machine, uid, updateCalendar } = monthlyJob('next', ['01-04']);
  advance(machine, 3, uid);
  updateCalendar(['12-25']);
  advance(machine, 3, uid);
  const { schedules, state, nowMs } = machine;
  const row = machine.job(uid);

  const opening = reopenChain(schedules, state, row, row.job, { nowMs, defaultZone: 'UTC' });

  assert.equal(isUnchanged(row, row.job, opening), true);
});

test('the schedule preview of a saved job includes a run moved by an earlier calendar version', () => {
  const { machine, uid, updateCalendar } = monthlyJob('next', ['01-04']);
  advance(machine, 3, uid);
  updateCalendar(['12-25']);
  const view = jobView(machine.state, machine.job(uid));

  const origin = { nowMs: machine.nowMs, anchorMs: view.anchorMs, defaultZone: view.zone, before: view };

  assert.equal(nextDue(machine.schedules.preview(view.job, origin)), Date.UTC(2026, 0, 5));
});

test('a run that was postponed before an edit of the schedule starts once', () => {
  for (const [schedules, expected] of [
    [['0 9 20 * *'], ['05 open']],
    [['0 9 5 * *'], ['05 open']],
    [['0 10 4 * *'], ['05 open']],
    [['@every 240h'], ['05 open']],
    [['@manually'], ['05 open']],
    [
      ['0 9 20 * *', '0 9 7 * *'],
      ['05 open', '07 open'],
    ],
    [['0 9 20 * *', '0 10 4 * *'], ['05 open']],
  ] as const) {
    const { machine, uid, job } = monthlyJob('next', ['01-04']);
    advance(machine, 3, uid);

    for (const schedule of schedules) machine.put({ ...job, schedule });
    advance(machine, 5, uid);

    assert.deepEqual(outcomes(machine, uid), expected, schedules.join());
  }
});

test('an edit of the schedule keeps no time that was not yet due, and repeats no postponed run', () => {
  const outcomesAfterEdit = (day: number): readonly string[] => {
    const { machine, uid, job } = monthlyJob('next', ['01-04']);
    advance(machine, day - 1, uid);
    machine.put({ ...job, schedule: '0 9 20 * *' });
    advance(machine, 5, uid);
    return outcomes(machine, uid);
  };

  assert.deepEqual([outcomesAfterEdit(3), outcomesAfterEdit(5)], [[], ['05 open']]);
});

test('a postponed run is skipped if the job is disabled, and not kept for servers below feature level 18', () => {
  const { machine, uid, job } = monthlyJob('next', ['01-04']);
  advance(machine, 3, uid);
  const { schedules, nowMs } = machine;
  const before = machine.job(uid);
  const edited = { ...before.job, schedule: '0 9 20 * *' };

  const older = schedules.readingOf(edited, { nowMs, anchorMs: 0, defaultZone: 'UTC', before, dropsPostponed: true });
  machine.put({ ...job, schedule: edited.schedule, disabled: true });
  advance(machine, 2, uid);
  machine.put({ ...job, schedule: edited.schedule });

  assert.equal(older.exceptions?.postponed, undefined);
  assert.deepEqual(outcomes(machine, uid), ['05 disabled']);
});

test('a postponed run survives a calendar change after the edit, and the job counts as unchanged', () => {
  const { machine, uid, job, updateCalendar } = monthlyJob('next', ['01-04..01-05']);
  advance(machine, 3, uid);
  machine.put({ ...job, schedule: '0 9 20 * *' });
  updateCalendar(['12-25']);
  advance(machine, 4, uid);
  const { schedules, state, nowMs } = machine;
  const row = machine.job(uid);

  const opening = reopenChain(schedules, state, row, row.job, { nowMs, defaultZone: 'UTC' });

  assert.deepEqual(outcomes(machine, uid), ['06 open']);
  assert.equal(isUnchanged(row, row.job, opening), true);
});
