/** Scheduled times at which a job did not run. `stretches` groups consecutive times that share an outcome and a reason. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type MissedRange, readMissed } from '../../../src/api/fires/missed-times.ts';
import { attemptIdOf } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { Machine, MINUTE_MS, NOON_MS, schedules } from '../../scheduler/machine.ts';
import { diskOf } from '../machine-disk.ts';

const HOUR_MS = 60 * MINUTE_MS;

/** A job in the Tokyo time zone, where noon UTC is 21:00. */
function setup(changes: Partial<Job> = {}) {
  const machine = new Machine();
  const job = { schedule: '0 * * * *', timezone: 'Asia/Tokyo', targets: 1, catchUp: 'none', ...changes } as const;
  const uid = machine.put(job);
  const pause = (isPaused: boolean) =>
    machine.submit({ type: 'set-pause', of: { type: 'all' }, pause: isPaused ? { untilMs: null, reason: '' } : null });
  const advance = (hours: number) => {
    machine.nowMs += hours * HOUR_MS;
    machine.fire(uid);
  };
  const missed = async (range: Partial<MissedRange> = {}) => {
    const query = { fromMs: NOON_MS, toMs: machine.nowMs, also: [], timesMax: 100, ...range };
    const { stretches, times, others } = await readMissed(diskOf(machine), schedules, machine.job(uid), query);
    return {
      stretches: stretches.map(({ outcome, reason, count }) => `${outcome}:${reason} ${count}`),
      times: times.map((atMs) => new Date(atMs).toISOString().slice(11, 16)),
      others,
    };
  };
  /** Backfills one scheduled time. */
  const backfill = (scheduledAtMs: number, outcome: 'succeeded' | 'failed') => {
    const node = machine.node('n1');
    const result = machine.submit({ type: 'run-job', name: 'job', scheduledAtMs });
    assert.ok(result.type === 'run');
    const { id: run } = result.run;
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [node] }] });
    machine.finish(attemptIdOf(run, 0, 1), outcome);
  };
  return { machine, uid, job, pause, advance, missed, backfill };
}

test('missed times follow the schedule and time zone that applied then, not the current ones', async () => {
  const { machine, job, advance, missed } = setup({ schedule: '30 22-23 * * *' });
  advance(4);
  machine.put({ ...job, schedule: '15 3 * * *', timezone: 'Europe/Berlin' });

  const { stretches, times } = await missed();

  assert.deepEqual(stretches, ['missed:window-passed 2']);
  assert.deepEqual(times, ['14:30', '13:30']);
});

test('times skipped by a pause are listed on request, and otherwise only counted', async () => {
  const { pause, advance, missed } = setup();
  pause(true);
  advance(3);

  assert.deepEqual(await missed(), { stretches: [], times: [], others: { paused: 3, restored: 0, skipped: 0 } });
  const { times, others } = await missed({ also: ['paused'], timesMax: 2 });

  assert.deepEqual([times, others.paused], [['15:00', '14:00'], 0]);
});

test('a range of missed scheduled times is clipped to the requested period', async () => {
  const { advance, missed } = setup();
  advance(6);

  const { stretches, times } = await missed({ fromMs: NOON_MS + 1.5 * HOUR_MS, toMs: NOON_MS + 4 * HOUR_MS });

  assert.deepEqual([stretches, times], [['missed:window-passed 3'], ['16:00', '15:00', '14:00']]);
});

test('a backfilled time is no longer missed, even if its run failed', async () => {
  const { advance, missed, backfill } = setup();
  advance(5);

  backfill(NOON_MS + 2 * HOUR_MS, 'succeeded');
  backfill(NOON_MS + 3 * HOUR_MS, 'failed');
  const { stretches, times } = await missed();

  assert.deepEqual(times.slice(-2), ['16:00', '13:00']);
  assert.deepEqual(stretches.slice(-2), ['missed:window-passed 1', 'missed:window-passed 1']);
});

test('a run that was lost with its node counts as missed, until its scheduled time is backfilled', async () => {
  const { machine, uid, missed, backfill } = setup();
  machine.nowMs += HOUR_MS;
  machine.fire(uid, [machine.node('n1')]);
  machine.finish(attemptIdOf(`${uid}-s${machine.nowMs}`, 0, 1), 'lost');

  const before = await missed();
  backfill(machine.nowMs, 'succeeded');

  assert.deepEqual([before.stretches, before.times], [['lost: 1'], ['13:00']]);
  assert.deepEqual((await missed()).times, []);
});

test('if several successes of a parent did not trigger its child job, only the latest counts as missed, until it is backfilled', async () => {
  const { machine, pause, backfill } = setup({ name: 'parent', schedule: '@manually' });
  const child = machine.put({ name: 'job', schedule: '', parentJob: 'parent' });
  machine.node('n1');
  const succeed = () => {
    const result = machine.submit({ type: 'run-job', name: 'parent' });
    assert.ok(result.type === 'run');
    machine.finish(attemptIdOf(result.run.id, 0, 1), 'succeeded');
    machine.nowMs += MINUTE_MS;
  };
  const missed = () => {
    const range = { fromMs: NOON_MS, toMs: machine.nowMs, also: ['paused'], timesMax: 100 } as const;
    return readMissed(diskOf(machine), schedules, machine.job(child), range);
  };
  pause(true);
  succeed();
  succeed();
  succeed();
  pause(false);

  const { times, stretches } = await missed();
  assert.deepEqual([times, stretches[0]?.count], [[NOON_MS + 2 * MINUTE_MS], 3]);
  machine.nowMs += MINUTE_MS;
  backfill(times[0] as number, 'succeeded');

  assert.deepEqual((await missed()).times, []);
  assert.equal(machine.fires(child).at(-1)?.isMadeUp, true);
});

test("the latest missed time lists the parents that have not succeeded that day, in the job's time zone", async () => {
  const machine = new Machine();
  for (const name of ['load', 'check']) machine.put({ name });
  const job = { schedule: '30 * * * *', timezone: 'Asia/Tokyo', catchUp: 'none', after: ['load', 'check'] } as const;
  const uid = machine.put(job);
  machine.node('n1');
  const succeed = (name: string) => {
    const result = machine.submit({ type: 'run-job', name });
    assert.ok(result.type === 'run');
    machine.finish(attemptIdOf(result.run.id, 0, 1), 'succeeded');
  };
  const unmetParentsUntil = async (hours: number) => {
    const range = { fromMs: NOON_MS, toMs: NOON_MS + hours * HOUR_MS, also: [], timesMax: 0 };
    return (await readMissed(diskOf(machine), schedules, machine.job(uid), range)).lackingParents;
  };
  succeed('load');
  // Midnight in Tokyo is three hours after noon in UTC.
  machine.nowMs += 4 * HOUR_MS;
  machine.fire(uid);

  assert.deepEqual([await unmetParentsUntil(3), await unmetParentsUntil(4)], [['check'], ['load', 'check']]);
  succeed('check');

  assert.deepEqual([await unmetParentsUntil(3), await unmetParentsUntil(4)], [[], ['load']]);
  machine.put({ ...job, after: ['load', 'check failed'] });

  assert.deepEqual(await unmetParentsUntil(3), ['check']);
});

test('a lost run is found even in a one-minute period', async () => {
  const { machine, uid, missed } = setup();
  machine.nowMs += HOUR_MS;
  machine.fire(uid, [machine.node('n1')]);
  machine.finish(attemptIdOf(`${uid}-s${machine.nowMs}`, 0, 1), 'lost');

  const { times } = await missed({ fromMs: machine.nowMs - MINUTE_MS });

  assert.deepEqual(times, ['13:00']);
});
