/** Checkpoints in the state machine: targets, lost attempts, retention and low disk space. */
import assert from 'node:assert/strict';
import { attemptOrder } from '../../../../src/dispatcher/orders.ts';
import type { Job } from '../../../../src/jobs/job.ts';
import { VERSIONS_MAX } from '../../../../src/scheduler/state/audit/audit.ts';
import { intentRules } from '../../../../src/scheduler/state/core/writes.ts';
import { test } from '../../../helpers/slow.ts';
import { checkState } from '../../invariants.ts';
import { Machine } from '../../machine.ts';

/** A queue with workers, and a run whose first attempts are assigned to them. */
function assignedRun(changes: Partial<Job> = {}, workerCount = 1) {
  const machine = new Machine();
  const workers = Array.from({ length: workerCount }, (_, at) => machine.node(`w${at}`, { via: 's1' }));
  const uid = machine.put({ executor: 'worker', executorConfig: {}, targets: workerCount, ...changes });
  const assign = (run: string, ordinal: number | null, targets = workers): void => {
    machine.nowMs += 3_600_000 * Number(ordinal !== null);
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal, targets }] });
  };
  const start = (): string => {
    machine.submit({ type: 'run-job', name: 'job' });
    const run = machine.openRuns(uid)[0]?.id as string;
    assign(run, null);
    return run;
  };
  const save = (execution: string, data: string, seq = 1) => machine.submit(machine.saveOf(execution, data, seq)).type;
  const stored = () => [...machine.rows().values()].flatMap((row) => (row.type === 'checkpoint' ? row.data : []));
  return { machine, uid, workers, run: start(), start, assign, save, stored };
}

test('each target of a run on several workers has its own checkpoint, until that target succeeds', () => {
  const { machine, run, workers, assign, save, stored } = assignedRun({ retries: 1 }, 3);
  for (const ordinal of [0, 1]) save(`${run}-${ordinal}-1`, String(ordinal));

  machine.finish(`${run}-0-1`, 'succeeded');
  for (const ordinal of [1, 2]) machine.finish(`${run}-${ordinal}-1`, 'failed');
  for (const ordinal of [1, 2]) assign(run, ordinal, workers.slice(ordinal, ordinal + 1));

  checkState(machine);
  const received = [1, 2].map(
    (ordinal) => (attemptOrder(machine.state, `${run}-${ordinal}-2`) ?? assert.fail()).checkpoint,
  );
  assert.deepEqual([received, stored()], [['1', undefined], ['1']]);
});

test('the retry of a run on several workers starts afresh, since its targets may be other workers', () => {
  const { machine, uid, run, save } = assignedRun({}, 2);
  save(`${run}-0-1`, '0');
  for (const ordinal of [0, 1]) machine.finish(`${run}-${ordinal}-1`, 'failed');

  machine.submit({ type: 'settle-failures', name: 'job', action: 'replay', runs: [run] });

  assert.deepEqual(
    machine.openRuns(uid).map(({ checkpoints }) => checkpoints),
    [undefined],
  );
});

test('a lost attempt cannot save, and its late success deletes the checkpoint', () => {
  const { machine, run, save, stored } = assignedRun({ retries: 1, onLost: 'retry' });
  save(`${run}-0-1`, '1');
  machine.finish(`${run}-0-1`, 'lost');

  assert.deepEqual([save(`${run}-0-1`, '2', 2), stored()], ['refused', ['1']]);
  machine.finish(`${run}-0-1`, 'succeeded');

  checkState(machine);
  assert.deepEqual([machine.run(run)?.state, stored()], ['succeeded', []]);
});

test('an attempt on a node that is no worker cannot save', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.put({ targets: 1 });
  machine.submit({ type: 'run-job', name: 'job' });

  assert.equal(machine.submit(machine.saveOf(machine.openAttempts()[0] ?? assert.fail(), '1')).type, 'refused');
});

test('retention deletes a checkpoint with its run', () => {
  const { machine, run, start, save, stored } = assignedRun({ keepRuns: 1, keepResults: 1, keepFailures: 1 });

  for (let [count, id] = [0, run]; count < 6; [count, id] = [count + 1, start()]) {
    save(`${id}-0-1`, String(count));
    machine.finish(`${id}-0-1`, 'failed');
  }

  checkState(machine);
  assert.equal(machine.run(run), undefined);
  assert.ok(!stored().includes('0') && stored().includes('5'), String(stored()));
});

test('the checkpoints of a run that is too large for one entry are deleted in steps with its job', {
  slow: true,
}, () => {
  const { machine, uid, run, save, stored } = assignedRun({}, 450);
  for (const ordinal of [0, 7, 449]) save(`${run}-${ordinal}-1`, '1');

  machine.submit({ type: 'delete-job', name: 'job' });
  for (let step = 0; step < 5; step += 1) {
    checkState(machine);
    machine.apply({ type: 'purge', nowMs: machine.nowMs, uid });
  }

  assert.deepEqual(stored(), []);
});

test('a save needs no free disk space, so that running work can finish', () => {
  const { machine, run } = assignedRun();
  const save = machine.saveOf(`${run}-0-1`, '1');

  assert.equal(intentRules(save).needsSpace(save, machine.state), false);
});

const WITH_SECRET = { executor: 'worker', executorConfig: { input: '"secret:db"' }, targets: 1, retries: 1 };
const WITHOUT_SECRET = { ...WITH_SECRET, executorConfig: {} };

function mayHaveSecret(machine: Machine): readonly boolean[] {
  return [...machine.rows().values()].flatMap((row) => (row.type === 'checkpoint' ? row.mayHaveSecret === true : []));
}

for (const [history, first, edits, expected] of [
  ['has a secret', WITH_SECRET, 0, true],
  ['had a secret when the attempt started', WITH_SECRET, 2, true],
  ['was edited, and never had a secret', WITHOUT_SECRET, 2, false],
  ['has lost the version with which the attempt started', WITHOUT_SECRET, VERSIONS_MAX + 1, true],
] as const)
  test(`a checkpoint ${expected ? 'may have a' : 'has no'} secret if its job ${history}`, () => {
    const { machine, run, save } = assignedRun(first);
    for (let edit = 0; edit < edits; edit += 1) machine.put({ ...WITHOUT_SECRET, owner: `owner ${edit}` });

    save(`${run}-0-1`, '1');

    assert.deepEqual(mayHaveSecret(machine), [expected]);
  });

for (const hasResumed of [true, false])
  test(`after a job has lost its secret, a later attempt ${hasResumed ? 'may copy it from a checkpoint' : 'without a checkpoint cannot save it'}`, () => {
    const { machine, run, assign, save } = assignedRun(WITH_SECRET);
    if (hasResumed) save(`${run}-0-1`, '1');
    machine.finish(`${run}-0-1`, 'failed');
    machine.put(WITHOUT_SECRET);
    assign(run, 0);

    assert.equal(save(`${run}-0-2`, '2'), 'noted');

    assert.deepEqual(mayHaveSecret(machine), [hasResumed]);
  });
