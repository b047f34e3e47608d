import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type RunsStep, readJobRestoreStep } from '../../../../src/api/backup/job-restore-step.ts';
import { restoreSourceOf } from '../../../../src/scheduler/state/model/job-restore.ts';
import { waitsOn } from '../../../../src/scheduler/state/model/run-row.ts';
import { machineWithPast } from '../../../helpers/cluster-past.ts';
import { restoredRun, restoreStep } from '../../../helpers/job-restore.ts';
import { checkState } from '../../invariants.ts';
import { MINUTE_MS, NOON_MS } from '../../machine.ts';

function setup() {
  const machine = machineWithPast();
  const uid = machine.put({ name: 'job', maxBacklog: 1, keepFailures: 1 });
  const send = (fields: Partial<RunsStep>): string => {
    const { type } = machine.submit({ type: 'restore-runs', name: 'job', ...restoreStep(uid, fields) });
    checkState(machine);
    return type;
  };
  const phases = (): string[] =>
    [...machine.rows().values()]
      .flatMap((row) => (row.type === 'run' ? row : []))
      .sort((left, right) => left.group.localeCompare(right.group))
      .map(({ phase }) => phase);
  return { machine, uid, send, phases };
}

const RUNS = [
  restoredRun({ phase: 'failed' }),
  restoredRun({ line: 'a', key: 'first', reservedMs: NOON_MS + MINUTE_MS }),
  restoredRun({ line: 'a' }),
  restoredRun({ phase: 'delayed', dueMs: NOON_MS - MINUTE_MS }),
  restoredRun({ phase: 'delayed', dueMs: NOON_MS + MINUTE_MS }),
];

test('restored runs are held, pass the backlog limit, and are added once although steps overlap', () => {
  const { machine, uid, send, phases } = setup();

  send({ runs: RUNS.slice(0, 2) });
  send({ runs: RUNS.slice(1), position: 1 });
  send({ runs: RUNS, isLast: true });
  send({ runs: [...RUNS, ...RUNS], backupIndex: 8 });

  assert.deepEqual(phases(), ['failed', 'waiting', 'waiting', 'delayed', 'delayed']);
  assert.equal(machine.status(uid).paused?.isHolding, true);
});

test('of two restored runs with one concurrency key, the one that was due first gets the turn', () => {
  const { machine, send } = setup();
  const dueAgo = (key: string, agoMs: number) => restoredRun({ key, line: 'a', dueMs: machine.nowMs - agoMs });
  machine.nowMs += MINUTE_MS;

  send({ runs: [dueAgo('later', 1_000), dueAgo('earlier', 2_000)] });

  const runs = [...machine.rows().values()].flatMap((row) => (row.type === 'run' ? row : []));
  assert.deepEqual(Object.fromEntries(runs.map((run) => [run.key, waitsOn(run, 'key')])), {
    earlier: false,
    later: true,
  });
});

test("runs that may have run since the backup become kept failures, whatever the job's limit", () => {
  const { machine, uid, send, phases } = setup();

  send({ runs: RUNS, reachesDeletion: false });

  assert.deepEqual(phases(), ['failed', 'missed', 'missed', 'missed', 'delayed']);
  assert.equal(machine.status(uid).failedRuns, 4);
});

test('a restored run whose key a live run holds becomes a kept failure', () => {
  const { machine, uid, send, phases } = setup();
  machine.submit({ type: 'run-job', name: 'job', terms: { key: 'taken', delayMs: MINUTE_MS } });

  send({ runs: [restoredRun({ key: 'taken' })] });

  assert.deepEqual([phases(), machine.status(uid).failedRuns], [['delayed', 'missed'], 1]);
});

test('a gap, another backup, another job, the job itself and an eleventh source are refused', () => {
  const { machine, uid, send, phases } = setup();
  send({});

  for (const fields of [
    { position: 1 },
    { backupIndex: 8 },
    { uid: '0-zz' },
    { source: restoreSourceOf(machine.job(uid)) },
  ])
    assert.equal(send({ runs: RUNS, ...fields }), 'refused');
  for (let source = 2; source <= 10; source += 1) assert.equal(send({ source: String(source) }), 'job');
  assert.equal(send({ runs: RUNS, source: '11' }), 'refused');

  assert.deepEqual(phases(), []);
});

test('a step with an unknown, mistyped or out-of-range field is invalid', () => {
  const read = (fields: object) => readJobRestoreStep({ restore: restoreStep('0-1', { runs: [restoredRun(fields)] }) });

  assert.ok(read({}));
  for (const fields of [{ id: 'a' }, { cause: 's' }, { change: { payload: 1 } }, { dueMs: 1e20 }, { priority: 10 }])
    assert.throws(() => read(fields), { code: 'invalid' });
});

test('earlier scheduled runs count towards max_runs, once', () => {
  const { machine, uid, send } = setup();
  machine.put({ name: 'job', maxRuns: 12 });

  for (const _copy of [1, 2]) send({ startedRuns: 12 });

  assert.deepEqual([machine.status(uid).startedRuns, machine.status(uid).nextMs], [12, null]);
});

test("runs whose start_within passes during the restore's pause are kept, whatever the job's limit", () => {
  const { machine, uid, send } = setup();
  machine.put({ name: 'job', startWithinMs: MINUTE_MS, keepFailures: 1 });
  send({ runs: [restoredRun(), restoredRun({ cause: 'e' })] });

  machine.nowMs += 2 * MINUTE_MS;
  machine.apply({
    type: 'expire',
    nowMs: machine.nowMs,
    waits: machine.openRuns(uid).map(({ id }) => ({ run: id, ordinal: null })),
  });

  assert.equal(machine.status(uid).interruptedRuns, 2);
});

test("the restore's pause is recognised by a recorded fact whatever its reason, until another pause replaces it", () => {
  const { machine, uid, send } = setup();
  const pause = (reason: string, fields = {}) => {
    machine.submit({
      type: 'set-pause',
      of: { type: 'job', name: 'job' },
      pause: { untilMs: null, reason, ...fields },
    });
    return machine.status(uid).paused?.restore;
  };
  machine.put({ name: 'job', startWithinMs: MINUTE_MS, keepFailures: 1 });
  send({ runs: [restoredRun(), restoredRun({ cause: 'e' })] });
  assert.deepEqual(machine.status(uid).paused?.restore, { earlierReason: null });

  pause('in other words', { restore: { earlierReason: 'audit' } });
  assert.deepEqual(pause('in other words'), { earlierReason: 'audit' });
  machine.nowMs += 2 * MINUTE_MS;
  const waits = machine.openRuns(uid).map(({ id }) => ({ run: id, ordinal: null }));
  machine.apply({ type: 'expire', nowMs: machine.nowMs, waits });

  assert.equal(machine.status(uid).interruptedRuns, 2);
  assert.equal(pause('maintenance'), undefined);
});

test("a restored failure does not trigger the job's children again", () => {
  const { machine, send, phases } = setup();
  machine.put({ name: 'alarm', after: ['job failed'] });

  send({ runs: RUNS.slice(0, 1) });

  assert.deepEqual(phases(), ['failed']);
});

test('a purged run returns once, and neither an active nor a settled run returns', () => {
  const { machine, uid, send, phases } = setup();
  machine.submit({ type: 'run-job', name: 'job', terms: { delayMs: MINUTE_MS } });
  const [original = ''] = [...machine.rows().values()].flatMap((row) => (row.type === 'run' ? row.id : []));
  const run = restoredRun({ original });

  send({ runs: [run, restoredRun({ isSettled: true })] });
  machine.submit({ type: 'purge-queue', name: 'job', only: null });
  send({ runs: [run, run], position: 2 });

  assert.deepEqual([phases(), machine.status(uid).restores?.[0]?.skipped], [['cancelled', 'waiting'], 3]);
});

for (const [knownRetries, phase] of [
  [0, 'missed'],
  [1, 'waiting'],
] as const)
  test(`a dropped purged run returns as ${phase} if the sender knows ${knownRetries} of 1 retries`, () => {
    const { machine, uid, send, phases } = setup();
    machine.put({ name: 'job', keepRuns: 1, keepResults: 0 });
    machine.submit({ type: 'run-job', name: 'job', terms: { delayMs: MINUTE_MS } });
    const [original = ''] = [...machine.rows().values()].flatMap((row) => (row.type === 'run' ? row.id : []));
    machine.submit({ type: 'purge-queue', name: 'job', only: null });
    machine.submit({ type: 'act-on-runs', name: 'job', action: 'retry', runs: [original], selector: '' });
    machine.submit({ type: 'purge-queue', name: 'job', only: null });
    assert.equal(machine.status(uid).finishedFirst, 1);

    send({ runs: [restoredRun({ original })], knownRetries });

    assert.equal(phases().at(-1), phase);
  });

test('a purged run takes over its own key reservation, even after retention has dropped it', () => {
  const { machine, uid, send, phases } = setup();
  machine.put({ name: 'job', keepRuns: 1, keepResults: 0 });
  machine.submit({ type: 'run-job', name: 'job', terms: { key: 'own', keyForMs: MINUTE_MS, delayMs: MINUTE_MS } });
  const [original = ''] = [...machine.rows().values()].flatMap((row) => (row.type === 'run' ? row.id : []));
  machine.submit({ type: 'purge-queue', name: 'job', only: null });
  machine.submit({ type: 'run-job', name: 'job', terms: { delayMs: MINUTE_MS } });
  machine.submit({ type: 'purge-queue', name: 'job', only: null });
  assert.equal(machine.status(uid).finishedFirst, 1);

  send({ runs: [restoredRun({ original, key: 'own', reservedMs: NOON_MS + MINUTE_MS })] });

  assert.deepEqual(phases(), ['cancelled', 'waiting']);
});

test('a job that is disabled for its restore asks producers to retry', () => {
  const machine = machineWithPast();
  machine.put({ name: 'job', disabled: true, displayName: 'unfinished restore of 1-0@0' });

  const result = machine.submit({ type: 'run-job', name: 'job', terms: { delayMs: MINUTE_MS } });

  assert.match(JSON.stringify(result), /overloaded.*being restored/);
});
