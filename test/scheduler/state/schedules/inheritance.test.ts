/** Queue schedules with `inherit`. The clock starts at noon on Thursday, 1 January 2026. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptOrder } from '../../../../src/dispatcher/orders.ts';
import { attemptEnvironment } from '../../../../src/executors/hosts/system-environment.ts';
import type { Job } from '../../../../src/jobs/job.ts';
import { checkState } from '../../invariants.ts';
import { MINUTE_MS, SECOND_MS } from '../../machine.ts';
import { MINUTELY, scheduledQueue } from '../../scheduled-queue.ts';
import { put } from '../../server.ts';

const AT_EIGHT = { schedule: '0 8 * * *' };
const INHERITING = { ...AT_EIGHT, inherit: true } as const;

function setup(job: Partial<Job> = {}) {
  const queue = scheduledQueue(job);
  const edit = (fields: Partial<Job>) =>
    put(queue.server, { name: queue.name, timezone: 'Europe/Berlin', onPause: 'hold', targets: 1, ...fields });
  return { ...queue, edit };
}

test("only an inheriting schedule follows the queue's edited settings, even before the scan reaches it", () => {
  const { save, edit, calendar, server, machine, outageUntil, fireHistory, row } = setup();
  server.refuse = ({ type }) => (type === 'replan-schedules' ? 'overloaded' : null);
  calendar('fri');
  save([
    { key: 'k0', timing: INHERITING },
    { key: 'own', timing: { ...INHERITING, calendars: null } },
    { key: 'plain', timing: AT_EIGHT },
  ]);

  edit({ calendars: ['bank'], catchUp: 'all' });
  outageUntil('2026-01-04T09:00Z');

  assert.deepEqual(fireHistory(), ['skipped:calendar 1 02T07:00', 'ran 1 03T07:00', 'ran 1 04T07:00']);
  assert.deepEqual(fireHistory('own'), ['ran 1 02T07:00', 'ran 1 03T07:00', 'ran 1 04T07:00']);
  assert.deepEqual(fireHistory('plain'), ['missed:window-passed 2 02T07:00', 'ran 1 04T07:00']);
  assert.doesNotMatch(JSON.stringify(row('plain')), /inherit|lastRun/);
  checkState(machine);
});

test('an edit that brings times forward replans all inheriting schedules, and releases the old calendar', () => {
  const { saveMany, edit, calendar, server, machine } = setup();
  const nextTimes = () => {
    server.advance(6 * SECOND_MS);
    const times = [...machine.rows().values()].flatMap((row) => (row.type === 'schedule' ? row.nextMs : []));
    return [...new Set(times)].map((atMs) => new Date(atMs ?? 0).toISOString().slice(8, 16));
  };
  calendar('fri-sat');
  edit({ calendars: ['bank'] });
  saveMany(250, INHERITING);

  assert.deepEqual(nextTimes(), ['04T07:00']);
  calendar('fri');
  assert.deepEqual(nextTimes(), ['03T07:00']);
  edit({ timezone: 'Asia/Tokyo' });
  assert.deepEqual(nextTimes(), ['01T23:00']);

  assert.equal(calendar(null).type, 'record');
  checkState(machine);
});

test('with forbid, an inheriting schedule skips its times while its own run is active, and that run gets its key', () => {
  const { saveMany, save, server, machine, runs, fireHistory } = setup({ concurrency: 'forbid' });
  saveMany(2, { ...MINUTELY, inherit: true });
  save([{ key: 'plain', timing: MINUTELY }]);
  server.advance(3 * MINUTE_MS);
  const { id } = runs().find(({ schedule }) => schedule === 'k0') ?? assert.fail();

  machine.apply({ type: 'assign', nowMs: 0, items: [{ run: id, ordinal: null, targets: [machine.node('n1')] }] });
  const environment = attemptEnvironment(attemptOrder(machine.state, `${id}-0-1`) ?? assert.fail());
  machine.finish(`${id}-0-1`, 'succeeded');
  server.advance(MINUTE_MS);

  assert.equal(environment['CARILLON_SCHEDULE_KEY'], 'k0');
  assert.deepEqual(fireHistory(), ['ran 1 01T12:01', 'skipped:overlap 2 01T12:02', 'ran 1 01T12:04']);
  assert.deepEqual(fireHistory('k1'), ['ran 1 01T12:01', 'skipped:overlap 3 01T12:02']);
  assert.equal(runs().filter(({ schedule }) => schedule === 'plain').length, 4);
  checkState(machine);
});

test('overdue times of one step do not overlap either', () => {
  const { saveMany, outageUntil, fireHistory } = setup({ concurrency: 'forbid', catchUp: 'all' });
  saveMany(1, INHERITING);

  outageUntil('2026-01-04T09:00Z');

  assert.deepEqual(fireHistory(), ['ran 1 02T07:00', 'skipped:overlap 2 03T07:00']);
});
