/** Run ids are unique whatever request ids callers send. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../../../src/base/random.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { isAnyRunning } from '../../../../src/scheduler/state/queue/long-waits.ts';
import { FrozenMachine } from '../../frozen-machine.ts';
import { Machine, MINUTE_MS } from '../../machine.ts';

function setup(): Machine {
  const machine = new Machine();
  machine.node('n1');
  return machine;
}

function runToEnd(machine: Machine, requestId?: string): string {
  const result = machine.submit({ type: 'run-job', name: 'mail' }, requestId);
  assert.ok(result.type === 'run');
  machine.finish(`${result.run.id}-0-1`, 'succeeded');
  return result.run.id;
}

test("reusing a batch's request ID for a single run does not overwrite a run of the batch, even after retention has removed runs", () => {
  const machine = setup();
  machine.put({ name: 'mail', keepRuns: 1 });
  const runs = Array.from({ length: 50 }, () => ({ terms: { delayMs: MINUTE_MS } }));
  const batch = machine.submit({ type: 'run-jobs', name: 'mail', runs, isLast: true }, 'import');
  assert.ok(batch.type === 'runs');
  runToEnd(machine);
  runToEnd(machine);

  runToEnd(machine, 'import');

  const states = batch.runs.map((outcome) => outcome.type === 'run' && machine.run(outcome.run.id)?.state);
  assert.deepEqual(states, Array(50).fill('delayed'));
});

test('the ID of a run removed by retention is not reused', () => {
  const machine = setup();
  machine.put({ name: 'mail', keepRuns: 1 });
  const first = runToEnd(machine, `order ${machine.state.meta.appliedIndex + 5}`);
  runToEnd(machine);

  assert.notEqual(runToEnd(machine, 'order'), first);
});

test('creating a row never overwrites one, whether it is cached or only on disk', () => {
  const machine = setup();
  const key = keys.later(5, 'id');
  const create = () => machine.state.create(key, { type: 'later' });
  create();

  assert.throws(create, /already exists/);
  machine.flush();
  machine.state.replaceStorage(machine.state.storage);
  assert.throws(create, /already exists/);
});

test('a job whose run IDs collided before level 10 recovers after an upgrade, in whatever order the runs end', () => {
  for (let seed = 1; seed <= 12; seed += 1) {
    const machine = new FrozenMachine(9);
    machine.node('n1');
    const uid = machine.put({ name: 'mail', keepRuns: 1, concurrency: seed % 2 === 0 ? 'forbid' : 'replace' });
    const batch = machine.submit({ type: 'run-jobs', name: 'mail', runs: Array(15).fill({}), isLast: true }, 'import');
    const runs = batch.type === 'runs' ? batch.runs.flatMap((item) => (item.type === 'run' ? [item.run.id] : [])) : [];
    runToEnd(machine);
    runToEnd(machine);
    assert.ok(runs.includes(runToEnd(machine, 'import')), 'the run ids collide');
    machine.upgrade();

    const random = seededRandom(seed);
    while (runs.length > 0) {
      const [run = ''] = runs.splice(Math.floor(random() * runs.length), 1);
      machine.submit({ type: 'stop-run', run });
      // The leader calls this outside `apply`, where exceptions are not caught.
      assert.equal(isAnyRunning(machine.state, uid), false);
    }
    const event = machine.submit({ type: 'run-job', name: 'mail', isEvent: true });

    assert.deepEqual([event.type, machine.status(uid).queued], ['run', null], `seed ${seed}`);
  }
});

test('no runs are added to a batch whose last part has arrived', () => {
  const machine = setup();
  const uid = machine.put({ name: 'mail' });
  const lastPart = { type: 'run-jobs', name: 'mail', runs: [{}], isLast: true } as const;
  const first = machine.submit(lastPart);
  assert.ok(first.type === 'runs');

  const second = machine.submit({ ...lastPart, batch: first.batch });

  assert.deepEqual(['code' in second && second.code, machine.status(uid).openRuns], ['request-id-reused', 1]);
});
