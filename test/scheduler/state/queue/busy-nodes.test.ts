/**
 * Overlaps of multi-node runs. `fireHistory` lines read "outcome count time"; `open` means that the run has no outcome
 * yet.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { partsOfRun } from '../../../../src/jobs/ids.ts';
import type { Job } from '../../../../src/jobs/job.ts';
import { RUN_TARGETS_MAX } from '../../../../src/jobs/placement/placement.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS } from '../../machine.ts';

/** A job that runs on three nodes every minute. Its first run is still running on n1, and has finished elsewhere. */
function setup(changes: Partial<Job> = {}) {
  const machine = new Machine();
  const targets = ['n1', 'n2', 'n3'].map((name) => machine.node(name));
  const uid = machine.put({ schedule: '* * * * *', concurrency: 'forbid', ...changes });
  const fire = () => {
    machine.nowMs += MINUTE_MS;
    machine.fire(uid, targets);
    checkState(machine);
    return `${uid}-s${machine.nowMs}`;
  };
  const first = fire();
  for (const ordinal of [1, 2]) machine.finish(`${first}-${ordinal}-1`, 'succeeded');
  const nodesOf = (run: string) =>
    Array.from({ length: machine.run(run)?.targets ?? 0 }, (_, ordinal) => machine.execution(run, ordinal, 1)?.node);
  return { machine, uid, targets, fire, first, nodesOf };
}

/** A parent on one node, whose first success has triggered a child on all three. */
function setupChild() {
  const machine = new Machine();
  const targets = ['n1', 'n2', 'n3'].map((name) => machine.node(name));
  const uid = machine.put({ name: 'parent', schedule: '* * * * *', targets: 1 });
  const child = machine.put({ name: 'child', schedule: '', parentJob: 'parent', concurrency: 'forbid' });
  const fire = () => {
    machine.nowMs += MINUTE_MS;
    machine.fire(uid, targets.slice(0, 1));
    return `${uid}-s${machine.nowMs}`;
  };
  const assign = () => {
    const run = machine.openRuns(child)[0]?.id ?? '';
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets }] });
  };
  const nodesOf = (run: string) =>
    Array.from({ length: machine.run(run)?.targets ?? 0 }, (_, ordinal) => machine.execution(run, ordinal, 1)?.node);
  machine.finish(`${fire()}-0-1`, 'succeeded');
  return { machine, uid, child, fire, assign, nodesOf };
}

test('with `concurrency: forbid`, a run on all nodes omits and records the nodes still running an earlier run', () => {
  const { machine, fire, first, nodesOf } = setup();

  const second = fire();

  assert.deepEqual(nodesOf(second), ['n2', 'n3']);
  assert.deepEqual(machine.run(second)?.leftOut, { nodes: ['n1'], count: 1 });
  machine.finish(`${second}-0-1`, 'succeeded');
  assert.deepEqual(nodesOf(fire()), ['n2']);

  machine.finish(`${first}-0-1`, 'succeeded');
  assert.deepEqual(nodesOf(fire()), ['n1']);
});

test('a scheduled time is skipped if the job is still running on every node', () => {
  const { machine, uid, fire } = setup();
  fire();

  fire();

  assert.equal(machine.fireHistory(uid).at(-1), 'skipped:overlap 1 12:03:00');
});

test('a scheduled time is skipped if the active runs have more target nodes than one log entry may read', () => {
  const { machine, uid, targets, first } = setup();
  const run = machine.storedRun(first);
  machine.state.put(keys.run(...partsOfRun(first)), { ...run, targets: RUN_TARGETS_MAX + 1 });

  machine.nowMs += MINUTE_MS;
  machine.fire(uid, targets);

  assert.equal(machine.fireHistory(uid).at(-1), 'skipped:overlap 1 12:02:00');
});

test('a node with a pending retry counts as busy', () => {
  const { machine, fire, first, nodesOf } = setup({ retries: 1 });
  machine.finish(`${first}-0-1`, 'failed');

  assert.deepEqual(nodesOf(fire()), ['n2', 'n3']);
});

test('for a job with a fixed number of target nodes, an overlap on any node skips the whole scheduled run', () => {
  const { machine, uid, fire } = setup({ targets: 3 });

  fire();

  assert.equal(machine.fireHistory(uid).at(-1), 'skipped:overlap 1 12:02:00');
});

test('a child on all nodes omits busy nodes, and its trigger is skipped if all are busy', () => {
  const { machine, uid: parent, fire, child, assign, nodesOf } = setupChild();
  assign();
  const [first] = machine.openRuns(child);
  for (const ordinal of [1, 2]) machine.finish(`${first?.id}-${ordinal}-1`, 'succeeded');

  machine.finish(`${fire()}-0-1`, 'succeeded');
  const [second] = machine.openRuns(child);
  machine.finish(`${fire()}-0-1`, 'succeeded');
  assign();
  machine.finish(`${fire()}-0-1`, 'succeeded');

  assert.deepEqual(nodesOf(second?.id ?? ''), ['n2', 'n3']);
  assert.deepEqual(machine.run(second?.id ?? '')?.leftOut, { nodes: ['n1'], count: 1 });
  assert.deepEqual(machine.fireHistory(child).slice(1), ['open 1 12:02:00', 'skipped:overlap 2 12:03:00-12:04:00']);
  assert.equal(machine.openRuns(parent).length, 0);
  checkState(machine);
});
