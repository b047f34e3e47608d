import assert from 'node:assert/strict';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { NEVER_MS } from '../../../src/scheduler/state/model/rows.ts';
import { kindOfTimer } from '../../../src/scheduler/state/model/timer-kinds.ts';
import { restoredRun, restoreStep } from '../../helpers/job-restore.ts';
import { test } from '../../helpers/slow.ts';
import { allRows, busyState } from '../invariants/busy-state.ts';
import { checkRows } from '../invariants.ts';
import { Machine, MINUTE_MS, NOON_MS } from '../machine.ts';
import { DAY_MS, settle } from '../workflow-graph.ts';
import { rewind } from './rewind.ts';

const YEAR_MS = 365 * DAY_MS;

/** The kinds of rows and their fields that have a later time. */
function timesAfter(machine: Machine, afterMs: number): string[] {
  const found = new Set<string>();
  for (const [key, row] of allRows(machine))
    JSON.stringify({ key: key.split('/').map(Number), row }, (field, value) => {
      if (typeof value === 'number' && value > afterMs && value < NEVER_MS) found.add(`${key.split('/')[0]}.${field}`);
      return value;
    });
  return [...found].sort();
}

test('in rows of every kind, only IDs, versions and times that a user chose stay in the false future', async () => {
  const machine = busyState();

  await rewind(machine, NOON_MS - YEAR_MS);

  const chosen = [
    'backfill-part.0',
    'backfill-part.1',
    'backfill.atMs',
    'backfill.firstMs',
    'backfill.lastMs',
    'run.scheduledAtMs',
  ];
  const versions = ['calendar.version', 'job.bank', 'meta.calendarsChanged', 'schedule.bank', 'schedules.bank'];
  // A stored response is repeated as it was, and a sign-out's time identifies it.
  const ids = ['status.groupMs', 'request.createdMs', 'sign-out.createdMs', 'sign-out.modifiedMs'];
  assert.deepEqual(timesAfter(machine, NOON_MS - YEAR_MS / 2), [...chosen, ...versions, ...ids].sort());
  settle(machine);
  checkRows(allRows(machine));
});

test('a busy state stays consistent wherever the true time falls, also if the rewind is repeated', {
  slow: true,
}, async () => {
  for (const backMs of [1, 90_000, DAY_MS]) {
    const machine = busyState();
    const { loggedMs } = machine.state.meta;

    await rewind(machine, loggedMs - backMs);
    machine.state.meta = { ...machine.state.meta, loggedMs };
    await rewind(machine, loggedMs - backMs);
    settle(machine);

    checkRows(allRows(machine));
  }
});

test('times that ran early run again, whatever became of their runs, and earlier outcomes stay', async () => {
  const machine = new Machine();
  const nodes = ['n1', 'n2'].map((node) => machine.node(node, { slots: 100 }));
  const jobs = [
    { targets: 1 },
    { targets: 1, retries: 1 },
    { targets: 2, retries: 1 },
    { concurrency: 'queue-all' },
  ] as const;
  const uids = jobs.map((job, at) => machine.put({ name: `j${at}`, schedule: '0 * * * * *', ...job }));
  machine.put({ name: 'child', after: ['j0'] });
  const play = (outcomes: readonly ('succeeded' | 'failed' | null)[]): void => {
    for (const outcome of outcomes) {
      machine.nowMs += MINUTE_MS;
      for (const uid of uids) {
        machine.fire(uid, nodes.slice(0, uid === uids[2] ? 2 : 1));
        if (outcome !== null) machine.finish(`${uid}-s${machine.nowMs}-0-1`, outcome);
      }
    }
  };
  play(['succeeded', 'succeeded', 'succeeded', 'failed', null]);
  const runs = () => [...machine.rows().values()].filter((row) => row.type === 'run' && row.job !== 'child').length;

  await rewind(machine, NOON_MS + 2 * MINUTE_MS);
  const fires = machine.fires(uids[0] as string).map(({ lastMs, count, outcome }) => [lastMs, count, outcome]);
  for (const { id } of machine.openRuns(uids[3] as string)) machine.finish(`${id}-0-1`, 'succeeded');
  play(['succeeded', 'succeeded', 'succeeded']);

  assert.deepEqual(fires, [[NOON_MS + 2 * MINUTE_MS, 2, 'ran']]);
  assert.equal(runs(), 8 * jobs.length);
  checkRows(allRows(machine));
});

test('a run from the false future expires by the corrected clock', async () => {
  const machine = new Machine();
  machine.put({ executor: 'worker', executorConfig: {} });
  machine.nowMs += YEAR_MS;
  for (const delayMs of [0, 1, 10 * MINUTE_MS])
    machine.submit({ type: 'run-job', name: 'job', terms: { delayMs, startWithinMs: MINUTE_MS } });
  machine.nowMs += 1;
  machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: machine.dueTimerIds() });

  await rewind(machine, NOON_MS);

  const expiries = machine.timers().filter(([id]) => kindOfTimer(id) === 'expiry');
  assert.deepEqual(
    expiries.map(([, atMs]) => atMs - NOON_MS),
    [MINUTE_MS, MINUTE_MS, 11 * MINUTE_MS - 1],
  );
});

test('a restored delayed run does not expire before it is due', async () => {
  const machine = new Machine();
  const uid = machine.put({ executor: 'worker', executorConfig: {} });
  const dueMs = NOON_MS + 30 * DAY_MS;
  const run = restoredRun({ phase: 'delayed', dueMs, expiryFromMs: dueMs, options: { startWithinMs: MINUTE_MS } });
  machine.submit({ type: 'restore-runs', name: 'job', ...restoreStep(uid, { runs: [run] }) });
  machine.nowMs += DAY_MS;
  machine.put({ name: 'later' });

  await rewind(machine, NOON_MS + MINUTE_MS);

  const expiries = machine.timers().filter(([id]) => kindOfTimer(id) === 'expiry');
  assert.deepEqual(
    expiries.map(([, atMs]) => atMs - dueMs),
    [MINUTE_MS],
  );
});

test('a token keeps its expiry, or its lifetime if it was created in the false future', async () => {
  const machine = new Machine();
  for (const name of ['old', 'new']) {
    const value = { hash: name, role: 'admin', expiresMs: machine.nowMs + DAY_MS } as const;
    machine.submit({ type: 'set-record', kind: 'token', name, value });
    machine.nowMs += YEAR_MS;
  }

  await rewind(machine, NOON_MS + MINUTE_MS);

  assert.equal(machine.state.get(keys.token('old'))?.value.expiresMs, NOON_MS + DAY_MS);
  assert.equal(machine.state.get(keys.token('new'))?.value.expiresMs, NOON_MS + MINUTE_MS + DAY_MS);
});

test("a deleted job's pause keeps its length, and the time of a restore's backup moves to the present", async () => {
  const machine = new Machine();
  const [uid] = [machine.put({ name: 'restored' }), machine.put({ name: 'deleted' })];
  machine.submit({ type: 'restore-runs', name: 'restored', ...restoreStep(uid, { backupMs: NOON_MS }) });
  const pause = { untilMs: NOON_MS + MINUTE_MS, reason: 'outage' };
  machine.submit({ type: 'set-pause', of: { type: 'job', name: 'deleted' }, pause });
  machine.submit({ type: 'delete-job', name: 'deleted' });
  const nowMs = NOON_MS - YEAR_MS;

  await rewind(machine, nowMs);

  const [version] = [...machine.rows().values()].filter((row) => row.type === 'version');
  assert.equal(version?.deleted?.pause?.untilMs, nowMs + MINUTE_MS);
  assert.equal(machine.status(uid).restores?.[0]?.backupMs, nowMs);
});
