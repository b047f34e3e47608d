/**
 * Backup restore and cluster recovery. `fireHistory` lines read "outcome count time"; `open` means that the run has no
 * outcome yet.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { partsOfRun } from '../../../../src/jobs/ids.ts';
import type { EnqueueOptions } from '../../../../src/jobs/runs/enqueue-options.ts';
import { INDEX_GAP, idIndex } from '../../../../src/scheduler/state/cluster/id-index.ts';
import { beginRecovery, type Recovery, restore } from '../../../../src/scheduler/state/cluster/restore.ts';
import type { ApplyContext } from '../../../../src/scheduler/state/core/apply-context.ts';
import { KNOWN_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { type MetaRow, NEVER_MS } from '../../../../src/scheduler/state/model/rows.ts';
import { runCounts } from '../../../../src/scheduler/state/model/run-counts.ts';
import { findSchedule } from '../../../../src/scheduler/state/model/schedule-lookup.ts';
import type { ScheduleRow } from '../../../../src/scheduler/state/model/schedule-rows.ts';
import type { StateRow } from '../../../../src/scheduler/state/model/state-row.ts';
import { convertedBackupOf, unconvertedBackupOf } from '../../../migrations/format-1-state.ts';
import { FrozenMachine } from '../../frozen-machine.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS, makeFinish, makeJob, NEXT_LEVEL, NOON_MS, SECOND_MS } from '../../machine.ts';
import { fireHistoryOf, scheduledQueue } from '../../scheduled-queue.ts';
import { leadingServer, put, type Server } from '../../server.ts';
import { BEGIN, backup, clusterFormedAt, rowsOf, submitStep } from './restore-steps.ts';

test('a restore marks running attempts lost and overdue times missed, and continues with much higher IDs', () => {
  const oldCluster = leadingServer();
  const uid = put(oldCluster, { name: 'minutely', schedule: '0 * * * * *' });
  const unmatchedJob = put(oldCluster, { name: 'waits', schedule: '0 * * * * *', tags: { none: 'x' } });
  oldCluster.advance(MINUTE_MS, ['n1']);
  const [activeRun, pendingRun] = [uid, unmatchedJob].map((job) => oldCluster.machine.openRuns(job)[0]?.id ?? '');
  const rows = rowsOf(oldCluster);
  const server = clusterFormedAt(oldCluster.machine.clock.now() + 10 * MINUTE_MS);

  const before = [submitStep(server, BEGIN), submitStep(server, { backup, step: 'rows', rows: rows.slice(0, 5) })];
  const refused = server.submit({ type: 'put-job', job: makeJob({ name: 'new' }), runOnCreate: false });
  server.advance(10 * SECOND_MS, ['n2']);
  const assigned = server.events.filter(({ type }) => type === 'assigned' || type === 'fired');
  const after = [submitStep(server, { backup, step: 'rows', rows }), submitStep(server, { backup, step: 'end' })];
  server.advance(SECOND_MS, ['n2']);
  const last = submitStep(server, { backup, step: 'end' });
  server.advance(MINUTE_MS, ['n2']);

  assert.deepEqual(
    [...before, ...after, last].map((result) => result?.type === 'restore' && result.progress.rows),
    [0, 5, rows.length, rows.length, 0],
  );
  assert.equal(last?.type === 'restore' && last.progress.isDone, true);
  assert.match(JSON.stringify(refused), /"conflict","message":"a backup is being restored/);
  assert.deepEqual(assigned, []);
  const { machine } = server;
  assert.deepEqual(
    [machine.run(activeRun ?? '')?.state, machine.execution(activeRun ?? '', 0, 1)?.reason],
    ['failed', 'restored'],
  );
  assert.deepEqual(
    [machine.run(pendingRun ?? '')?.state, machine.run(pendingRun ?? '')?.reason],
    ['missed', 'restored'],
  );
  assert.deepEqual(machine.fireHistory(uid), [
    'ran 1 12:01:00',
    'missed:restored 10 12:02:00-12:11:00',
    'open 1 12:12:00',
  ]);
  assert.deepEqual(machine.fireHistory(unmatchedJob), ['missed:restored 11 12:01:00-12:11:00', 'open 1 12:12:00']);
  const [next] = machine.openRuns(uid);
  assert.ok((machine.execution(next?.id ?? '', 0, 1)?.fence ?? 0) > INDEX_GAP);
});

test('restoring the same backup twice keeps fencing tokens increasing and new job uids unique', () => {
  const oldCluster = leadingServer();
  const uid = put(oldCluster, { name: 'minutely', schedule: '0 * * * * *' });
  const rows = rowsOf(oldCluster);
  const restores = [10, 20].map((minutes) => {
    const server = clusterFormedAt(oldCluster.machine.clock.now() + minutes * MINUTE_MS);
    for (const step of [BEGIN, { backup, step: 'rows', rows }, { backup, step: 'end' }] as const)
      submitStep(server, step);
    server.advance(SECOND_MS, ['n2']);
    const job = put(server, { name: `job-${minutes}` });
    server.advance(5 * MINUTE_MS, ['n2']);
    const fences = server.machine.openRuns(uid).map(({ id }) => server.machine.execution(id, 0, 1)?.fence ?? 0);
    return { job, first: Math.min(...fences), last: Math.max(...fences) };
  });

  const [first, second] = restores;
  assert.ok(first !== undefined && second !== undefined);
  assert.notEqual(first.job, second.job);
  assert.ok(first.last > first.first && second.first > first.last, JSON.stringify(restores));
  assert.ok(Number.isSafeInteger(second.last));
});

test('a pause by label survives a restore', () => {
  const oldCluster = leadingServer();
  const uid = put(oldCluster, { name: 'held', schedule: '0 * * * * *', metadata: { team: 'db' } });
  const pause = { untilMs: null, reason: 'the database moves' };
  oldCluster.submit({ type: 'set-pause', of: { type: 'label', label: ['team', 'db'] }, pause });
  const server = clusterFormedAt(oldCluster.machine.clock.now() + MINUTE_MS);

  const rows = rowsOf(oldCluster);
  for (const step of [BEGIN, { backup, step: 'rows', rows }, { backup, step: 'end' }] as const)
    submitStep(server, step);
  server.advance(3 * MINUTE_MS, ['n2']);

  assert.deepEqual(server.machine.openRuns(uid), []);
  assert.match(server.machine.fireHistory(uid).at(-1) ?? '', /^skipped:paused/);
});

/** The state of a new cluster after restoring this one row, which may be incomplete. */
function stateWith(key: string, row: object) {
  const { state } = new Machine();
  state.meta = { ...state.meta, restoring: { backup, after: '', rows: 0 } };
  const context = { state, index: 1, loggedMs: NOON_MS, events: [] } as unknown as ApplyContext;
  restore(context, { backup, step: 'rows', rows: [[key, [2, row]]] });
  return state;
}

test('a restore copies all row types except nodes, responses without runs and notifications', () => {
  const copied: StateRow['type'][] = [
    ...(['name', 'job', 'status', 'orphans', 'generation', 'run', 'execution', 'open', 'later'] as const),
    ...([
      'key',
      'line',
      'index',
      'batch',
      'batch-part',
      'member',
      'held',
      'wait',
      'fire',
      'purge',
      'trigger',
      'due',
      'finished',
    ] as const),
    ...(['deadline', 'check', 'record', 'audit', 'version', 'versions'] as const),
  ];

  const present = [...copied, 'node', 'request', 'message'].filter((type) =>
    stateWith(`${type}/a`, {
      type,
      job: makeJob(),
      run: 'a',
      ordinal: null,
      phase: 'ready',
      answer: { type: 'noted' },
    }).has(`${type}/a`),
  );

  assert.deepEqual(present, copied);
});

test('a restore keeps queue schedules, and marks their waiting and overdue times missed', () => {
  const oldCluster = scheduledQueue();
  oldCluster.saveMany(1);
  oldCluster.server.advance(MINUTE_MS);
  const server = clusterFormedAt(NOON_MS + 10 * MINUTE_MS);

  submitStep(server, BEGIN);
  submitStep(server, { backup, step: 'rows', rows: rowsOf(oldCluster) });
  submitStep(server, { backup, step: 'end' });
  server.advance(MINUTE_MS, ['n2']);

  const row = findSchedule(server.machine.state, oldCluster.uid, 'k0') as ScheduleRow;
  assert.deepEqual(fireHistoryOf(row), ['missed:restored 1 01T12:01', 'missed:restored 9 01T12:02', 'ran 1 01T12:11']);
  checkState(server.machine);
});

test("a restore copies settings and job counters, but keeps the new cluster's own metadata", () => {
  const copied: (keyof MetaRow)[] = [
    ...(['settings', 'jobs', 'waits', 'lanes', 'lateFinishes', 'orphans', 'later', 'zoneVersion'] as const),
    ...(['pauses', 'limits', 'goneLimits', 'calendarJobs', 'subjectsIndex', 'audit'] as const),
  ];
  const preserved: (keyof MetaRow)[] = [
    ...(['appliedIndex', 'appliedTerm', 'featureLevel', 'featureVersion', 'cluster', 'namesIndex'] as const),
    ...(['requests', 'refusals', 'requestOldest', 'requestNewest', 'shortage', 'wishes', 'messages'] as const),
    ...(['records', 'calendarsChanged', 'calendarsPlanned', 'ledTerm', 'restored'] as const),
  ];
  const sentinelFields = Object.fromEntries([...copied, ...preserved].map((field) => [field, 4711]));

  const { meta } = stateWith(keys.meta, { ...sentinelFields, type: 'meta', loggedMs: NOON_MS });

  assert.deepEqual(
    [...copied, ...preserved].filter((field) => meta[field] === 4711),
    copied,
  );
});

test('an interrupted restore resumes, and a different backup is rejected meanwhile', () => {
  const oldCluster = leadingServer();
  put(oldCluster, { name: 'one' });
  const rows = rowsOf(oldCluster);
  const server = clusterFormedAt(oldCluster.machine.clock.now());

  submitStep(server, BEGIN);
  const interrupted = submitStep(server, { backup, step: 'rows', rows: rows.slice(0, 3) });
  const other = submitStep(server, { ...BEGIN, backup: 'b2' });
  const repeated = submitStep(server, BEGIN);

  assert.deepEqual(repeated, interrupted);
  assert.equal(
    other?.type === 'refused' && other.message,
    'another backup was being restored here: go on with that file, or take a new cluster',
  );
});

test('a backup taken during a restore is rejected entirely, and another backup can then be restored', () => {
  const oldCluster = leadingServer();
  put(oldCluster, { name: 'minutely', schedule: '0 * * * * *' });
  const rows = rowsOf(oldCluster);
  const halfRestored = clusterFormedAt(oldCluster.machine.clock.now());
  submitStep(halfRestored, BEGIN);
  submitStep(halfRestored, {
    backup,
    step: 'rows',
    rows: rows.slice(0, rows.findIndex(([key]) => key === keys.meta) + 1),
  });
  const server = clusterFormedAt(halfRestored.machine.clock.now());

  submitStep(server, { ...BEGIN, backup: 'partial' });
  const refused = submitStep(server, { backup: 'partial', step: 'rows', rows: rowsOf(halfRestored) });
  const jobs = [...server.machine.rows()].filter(([key]) => key.startsWith('job/'));
  for (const step of [BEGIN, { backup, step: 'rows', rows }, { backup, step: 'end' }] as const)
    submitStep(server, step);
  server.advance(MINUTE_MS, ['n2']);

  assert.match(
    JSON.stringify(refused),
    /"conflict","message":"the backup was made while another one was being restored/,
  );
  assert.deepEqual(jobs, []);
  assert.equal(server.machine.state.meta.restored?.backup, backup);
  assert.notEqual(server.machine.uid('minutely'), undefined);
  checkState(server.machine);
});

test('a backup taken while a job was being purged can be restored', () => {
  const oldCluster = leadingServer();
  const uid = put(oldCluster, { name: 'gone', schedule: '0 * * * * *', tags: { none: 'x' } });
  oldCluster.advance(MINUTE_MS, ['n1']);
  const run = oldCluster.machine.openRuns(uid)[0]?.id ?? '';
  const rows = rowsOf(oldCluster).filter(([key]) => !/^(?:job|name|status|due)\//.test(key));
  assert.ok(rows.some(([key]) => key === keys.run(...partsOfRun(run))) && oldCluster.machine.wait(run) !== undefined);
  const server = clusterFormedAt(oldCluster.machine.clock.now());

  for (const step of [BEGIN, { backup, step: 'rows', rows }, { backup, step: 'end' }] as const)
    submitStep(server, step);
  server.advance(SECOND_MS, ['n2']);

  const last = submitStep(server, { backup, step: 'end' });
  const repeated = submitStep(server, BEGIN);
  assert.equal(last?.type === 'restore' && last.progress.isDone, true);
  assert.match(JSON.stringify(repeated), /was restored from this backup already/);
});

test("a backup from a lower feature level is restored at the new cluster's level", async () => {
  for (const level of [1, 4, 6, 7]) {
    const oldCluster = new FrozenMachine(level);
    const target = oldCluster.node('n1');
    const uid = oldCluster.put({ name: 'minutely', schedule: '0 * * * * *', concurrency: 'forbid' });
    const deletedId = oldCluster.put({ name: 'gone', schedule: '0 * * * * *' });
    oldCluster.nowMs += MINUTE_MS;
    for (const job of [uid, deletedId]) oldCluster.fire(job, [target]);
    oldCluster.submit({ type: 'delete-job', name: 'gone' });
    const { level: convertedLevel, rows } = await convertedBackupOf(oldCluster);
    const server = clusterFormedAt(oldCluster.nowMs + MINUTE_MS);

    for (const step of [
      { ...BEGIN, level: convertedLevel },
      { backup, step: 'rows', rows },
      { backup, step: 'end' },
    ] as const)
      submitStep(server, step);
    server.advance(SECOND_MS, ['n2']);
    const last = submitStep(server, { backup, step: 'end' });
    server.advance(MINUTE_MS, ['n2']);

    assert.equal(last?.type === 'restore' && last.progress.isDone, true, `level ${level}`);
    const [run] = server.machine.openRuns(uid);
    assert.equal(run?.state, 'running', `level ${level}`);
    checkState(server.machine);
  }
});

function enqueue(machine: Machine, ...options: EnqueueOptions[]): string[] {
  const runs = options.map((terms) => ({ terms }));
  const result = machine.submit({ type: 'run-jobs', name: 'job', runs, isLast: true });
  assert.ok(result.type === 'runs');
  return result.runs.map((item) => (item.type === 'run' ? item.run.id : assert.fail(item.message)));
}

/** Restores the rows into a new cluster, two minutes later. */
async function restoredFrom(machine: FrozenMachine): Promise<Server> {
  const { level, rows } = await convertedBackupOf(machine);
  const server = clusterFormedAt(machine.nowMs + 2 * MINUTE_MS);
  submitStep(server, { ...BEGIN, level });
  submitStep(server, { backup, step: 'rows', rows });
  submitStep(server, { backup, step: 'end' });
  server.advance(5 * SECOND_MS, ['n2']);
  return server;
}

test('a delayed run that was started early after the backup is restored with its original time', () => {
  const old = new Machine();
  old.node('n1');
  old.put();
  const result = old.submit({ type: 'run-job', name: 'job', terms: { delayMs: 60 * MINUTE_MS } });
  assert.ok(result.type === 'run');
  const { id, beginsMs } = result.run;
  const rows = rowsOf({ machine: old });
  old.submit({ type: 'promote-runs', name: 'job', run: id });
  const server = clusterFormedAt(old.nowMs + 2 * MINUTE_MS);

  submitStep(server, { ...BEGIN, level: old.state.meta.featureLevel });
  submitStep(server, { backup, step: 'rows', rows });
  submitStep(server, { backup, step: 'end' });
  server.advance(5 * SECOND_MS, ['n2']);

  assert.equal(old.storedRun(id).beginsMs, old.nowMs);
  const restored = server.machine.storedRun(id);
  assert.deepEqual([restored.phase, restored.beginsMs], ['delayed', beginsMs]);
});

test('restoring a feature level 9 backup ends its waiting, retrying and overdue runs, and keeps runs that are due later', async () => {
  const oldCluster = new FrozenMachine(9);
  const targets = [oldCluster.node('n1')];
  const uid = oldCluster.put({ targets: 1, retries: 1 });
  const keyed = { concurrencyKey: 'a' };
  const [retrying = '', later = ''] = enqueue(oldCluster, {}, { ...keyed, delayMs: 3 * MINUTE_MS });
  const due = enqueue(oldCluster, {}, {}, keyed, keyed, keyed, { delayMs: MINUTE_MS });
  oldCluster.apply({ type: 'assign', nowMs: oldCluster.nowMs, items: [{ run: retrying, ordinal: null, targets }] });
  oldCluster.finish(`${retrying}-0-1`, 'failed');
  const phases = [...oldCluster.rows().values()].flatMap((row) => (row.type === 'wait' ? [row.lane] : []));
  assert.deepEqual(phases, Array(4).fill(undefined));
  assert.equal(due.filter((run) => oldCluster.state.has(keys.later(NEVER_MS, run))).length, 2);

  const server = await restoredFrom(oldCluster);

  const { machine } = server;
  for (const run of due) assert.deepEqual([machine.run(run)?.state, machine.run(run)?.reason], ['missed', 'restored']);
  assert.deepEqual([machine.run(retrying)?.state, machine.run(later)?.state], ['failed', 'delayed']);
  assert.deepEqual(runCounts(machine.status(uid)), { waiting: 0, delayed: 1, retrying: 0, running: 0 });
  checkState(machine);
  server.advance(MINUTE_MS, ['n2']);
  assert.equal(machine.run(later)?.state, 'running');
  checkState(machine);
});

test('restoring a feature level 9 backup repairs the orphaned wait rows and wrong wait count left by run ID collisions', async () => {
  const oldCluster = new FrozenMachine(9);
  const uid = oldCluster.put();
  const [deletedId = '', intact = ''] = enqueue(oldCluster, {}, {});
  oldCluster.state.delete(keys.run(...partsOfRun(deletedId)));
  oldCluster.state.meta = { ...oldCluster.state.meta, waits: 3 };

  const { machine } = await restoredFrom(oldCluster);

  assert.deepEqual([machine.state.meta.waits, machine.state.has(keys.wait(deletedId, null))], [0, false]);
  assert.deepEqual([machine.run(intact)?.state, machine.status(uid).quarantine], ['missed', null]);
});

test('at level 17, a restore rejects rows in backup format 1 that are declared as format 2', async () => {
  const oldCluster = new FrozenMachine(10);
  oldCluster.put();
  enqueue(oldCluster, {});
  const server = clusterFormedAt(oldCluster.nowMs);
  server.machine.state.meta = { ...server.machine.state.meta, featureLevel: 17 };
  const { rows } = await unconvertedBackupOf(oldCluster);

  submitStep(server, { ...BEGIN, level: 11 });
  const refused = submitStep(server, { backup, step: 'rows', rows });

  assert.match(JSON.stringify(refused), /taken during the switch to data format 2/);
  assert.equal(server.machine.uid('job'), undefined);
});

/** Recovers a new cluster from this server's state, changing its node ID from n1 to n9. */
function recover({ machine }: Server, changes: Partial<Recovery> = {}): MetaRow {
  const build = { level: KNOWN_LEVEL, version: '0.9.0' };
  const nodes = { oldNode: 'n1', node: 'n9' };
  beginRecovery(machine.state, { backup, term: 7, nowMs: NOON_MS, ...build, ...nodes, ...changes });
  return machine.state.meta;
}

test("a cluster recovery counts as a log entry of a new term, changes the server's ID and marks the cluster as restoring", () => {
  const server = leadingServer();
  const { appliedIndex } = server.machine.state.meta;
  const row = server.node('n1');

  const meta = recover(server);

  assert.deepEqual([meta.appliedIndex, meta.appliedTerm], [appliedIndex + 1, 7]);
  assert.deepEqual([server.node('n1'), server.node('n9')], [undefined, { ...row, node: 'n9' }]);
  assert.deepEqual(meta.restoring, { backup, after: '', rows: 0, isComplete: true });
});

test('a cluster recovery raises the feature level, and keeps the version that first set that level', () => {
  const server = leadingServer();

  const raised = recover(server, { level: NEXT_LEVEL });
  const repeated = recover(server, { level: NEXT_LEVEL, version: '0.9.1' });

  for (const meta of [raised, repeated])
    assert.deepEqual([meta.featureLevel, meta.featureVersion], [NEXT_LEVEL, '0.9.0']);
});

test('IDs skip ahead with each cluster recovery, even from the same copy of the state or with a slow clock', () => {
  const server = leadingServer();

  const first = idIndex(recover(server));
  const fromCopy = idIndex(recover(leadingServer(), { nowMs: NOON_MS + MINUTE_MS }));
  const withSlowClock = idIndex(recover(server, { nowMs: NOON_MS - MINUTE_MS }));

  assert.ok(fromCopy > first + MINUTE_MS, `${fromCopy} after ${first}`);
  assert.ok(withSlowClock > first + INDEX_GAP, `${withSlowClock} after ${first}`);
});

test('a recovered cluster accepts undelivered results before marking running attempts lost', () => {
  const server = leadingServer();
  const { machine } = server;
  const uid = put(server, { name: 'minutely', schedule: '0 * * * * *', concurrency: 'allow' });
  server.advance(2 * MINUTE_MS, ['n1']);
  const [finishedRun, lost] = machine.openRuns(uid).map(({ id }) => id);
  assert.ok(finishedRun !== undefined && lost !== undefined);

  machine.state.meta = { ...machine.state.meta, restoring: { backup: 'uuid', after: '', rows: 0, isComplete: true } };
  server.lead();
  server.advance(SECOND_MS, ['n1']);
  server.from({ type: 'finish', node: 'n1', boot: 1, finishes: [makeFinish(`${finishedRun}-0-1`, 'succeeded')] });
  server.advance(3 * SECOND_MS, ['n1']);

  assert.equal(machine.state.meta.restoring, undefined);
  assert.deepEqual([machine.run(finishedRun)?.state, machine.run(lost)?.state], ['succeeded', 'failed']);
});

test('a restore is rejected if the cluster has ever had jobs, or runs an older version than the backup', () => {
  const server = clusterFormedAt(NOON_MS);
  const newer = submitStep(server, { ...BEGIN, level: KNOWN_LEVEL + 1, version: '9.9.9' });
  put(server, { name: 'one' });
  const withJobs = submitStep(server, BEGIN);
  server.submit({ type: 'delete-job', name: 'one' });
  server.advance(0);
  const afterDeletion = submitStep(server, BEGIN);

  assert.match(JSON.stringify(newer), /takes carillon 9.9.9 or a newer one on all servers/);
  assert.match(JSON.stringify(withJobs), /the cluster has jobs/);
  assert.match(JSON.stringify(afterDeletion), /the cluster has had jobs/);
});

test("a restored job uses the new cluster's calendar if one has the same name", () => {
  const setCalendar = (server: Server, closed: readonly string[]) =>
    server.submit({ type: 'set-record', kind: 'calendar', name: 'holidays', value: { closed } });
  const oldCluster = leadingServer();
  setCalendar(oldCluster, []);
  const uid = put(oldCluster, { schedule: '0 9 * * *', calendars: ['holidays'] });
  const rows = rowsOf(oldCluster);
  const server = clusterFormedAt(oldCluster.machine.clock.now() + MINUTE_MS);
  setCalendar(server, ['2026-01-02']);
  server.advance(10 * SECOND_MS, ['n2']);

  for (const step of [BEGIN, { backup, step: 'rows', rows }, { backup, step: 'end' }] as const)
    submitStep(server, step);
  server.advance(10 * SECOND_MS, ['n2']);

  assert.equal(server.machine.status(uid).nextMs, Date.UTC(2026, 0, 3, 9));
});

test('a run that was active in a backup triggers no on-failure child, because its outcome is unknown', () => {
  const oldCluster = leadingServer();
  const parent = put(oldCluster, { name: 'deploy', schedule: '0 * * * * *' });
  const child = put(oldCluster, { name: 'rollback', schedule: '', after: ['deploy failed'] });
  oldCluster.advance(MINUTE_MS, ['n1']);
  const [activeRun] = oldCluster.machine.openRuns(parent);
  const rows = rowsOf(oldCluster);
  const server = clusterFormedAt(oldCluster.machine.clock.now() + 10 * MINUTE_MS);

  for (const step of [BEGIN, { backup, step: 'rows', rows }, { backup, step: 'end' }] as const)
    submitStep(server, step);
  server.advance(SECOND_MS, ['n2']);

  assert.equal(server.machine.run(activeRun?.id ?? '')?.state, 'failed');
  assert.deepEqual(server.machine.openRuns(child), []);
  assert.match(server.machine.fireHistory(child).join(), /^missed:restored 1 /);
});
