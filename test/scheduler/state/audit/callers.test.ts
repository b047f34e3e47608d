/** Which caller (`by`) is recorded for each change. A caller's `door` is its transport. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller } from '../../../../src/jobs/caller.ts';
import { CAUSE } from '../../../../src/jobs/run.ts';
import { scopeOf } from '../../../../src/scheduler/state/core/idempotency.ts';
import { jobView, runView } from '../../../../src/scheduler/state/model/reader.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { Machine, makeJob, SECOND_MS } from '../../machine.ts';

const ANN: Caller = { door: 'http', name: 'ann@laptop', address: '10.0.0.7' };
const BOB: Caller = { door: 'nats', name: 'bob' };

function setup() {
  const machine = new Machine();
  machine.caller = { by: ANN };
  const node = machine.node('n1');
  const uid = machine.put({ schedule: '* * * * * *' });
  const run = () => {
    const result = machine.submit({ type: 'run-job', name: 'job' });
    assert.ok(result.type === 'run');
    return result.run.id;
  };
  return { machine, node, uid, run };
}

test('a job records who last changed it', () => {
  const { machine, uid } = setup();
  assert.deepEqual(jobView(machine.state, machine.job(uid)).by, ANN);

  machine.caller = { by: BOB };
  machine.submit({ type: 'toggle-job', name: 'job', disabled: true });
  assert.deepEqual(machine.job(uid).by, BOB);

  machine.caller = {};
  machine.submit({ type: 'put-job', job: makeJob({ name: 'job' }), runOnCreate: false });
  assert.equal('by' in machine.job(uid), false);
});

test('a job that a bulk save leaves unchanged keeps its previous author', () => {
  const { machine, uid } = setup();
  machine.caller = { by: BOB };
  const jobs = [makeJob({ schedule: '* * * * * *' }), makeJob({ name: 'new' })];

  machine.submit({ type: 'put-jobs', jobs: jobs.map((job) => ({ job, runOnCreate: false })) });

  assert.deepEqual([machine.job(uid).by, machine.job(machine.uid('new') as string).by], [ANN, BOB]);
});

test('a manual run records who started and stopped it; a scheduled run only who stopped it', () => {
  const { machine, node, uid, run } = setup();
  const manual = run();
  machine.nowMs += SECOND_MS;
  machine.fire(uid, [node]);
  const scheduled = machine.openRuns(uid).find(({ cause }) => cause === CAUSE.schedule)?.id ?? '';
  machine.caller = { by: BOB };

  for (const id of [manual, scheduled]) machine.submit({ type: 'stop-run', run: id });

  const views = [manual, scheduled].map((id) => runView(machine.storedRun(id)));
  assert.deepEqual(
    views.map(({ by, stoppedBy }) => [by, stoppedBy]),
    [
      [ANN, BOB],
      [undefined, BOB],
    ],
  );
});

test('scheduled runs fired as a side effect of an edit are not attributed to the caller', () => {
  const { machine, uid } = setup();
  machine.nowMs += 2 * SECOND_MS;

  // The edit ends the old schedule, which fires its due times.
  machine.submit({ type: 'put-job', job: makeJob({ schedule: '0 0 1 1 *' }), runOnCreate: false });

  const due = machine.openRuns(uid);
  assert(due.length > 0 && due.every(({ by }) => by === undefined));
});

test('a pause records who set it, even after it is lifted', () => {
  const { machine, uid } = setup();
  for (const scope of [{ type: 'job', name: 'job' }, { type: 'all' }] as const) {
    machine.caller = { by: ANN };
    machine.submit({ type: 'set-pause', of: scope, pause: { untilMs: null, reason: '' } });
    machine.caller = { by: BOB };
    machine.submit({ type: 'set-pause', of: scope, pause: null });
  }

  assert.deepEqual([machine.status(uid).paused?.by, machine.state.pauses[0]?.by], [ANN, ANN]);
});

test('a node records who drained it, across sessions, until it is undrained', () => {
  const { machine } = setup();
  const drain = (isDrained: boolean) => machine.submit({ type: isDrained ? 'drain-node' : 'undrain-node', name: 'n1' });
  const drainedBy = () => machine.state.get(keys.node('n1'))?.drainedBy;
  drain(true);
  machine.caller = { by: BOB };
  drain(true);
  machine.node('n1', { boot: 2 });
  assert.deepEqual(drainedBy(), ANN);

  drain(false);
  assert.equal(drainedBy(), undefined);
});

test('a repeated request is recognised whoever sends it, as in earlier releases', () => {
  const { machine, run } = setup();
  const intent = { type: 'run-job', name: 'job' } as const;
  run();
  const first = machine.submit(intent, 'one');
  machine.caller = { by: BOB };

  assert.deepEqual(machine.submit(intent, 'one'), first);
  // The value computed by build b34cc85.
  assert.equal(scopeOf({ intent, requestId: 'one' }), '3a963c781f819826cfa5cbb3d250afcbb848b272');
});
