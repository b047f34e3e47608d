/**
 * Rare combinations of a run's phases. A run's `on` field is what it is waiting for. `machine.completed` builds the
 * command that the leader would propose, without applying it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RunOverrides } from '../../../../src/jobs/run.ts';
import type { EnqueueOptions } from '../../../../src/jobs/runs/enqueue-options.ts';
import { storeRun } from '../../../../src/scheduler/state/core/run-store.ts';
import type { RunRow, Wait } from '../../../../src/scheduler/state/model/run-row.ts';
import { RESTART_MS } from '../../../../src/scheduler/state/queue/start-deadlines.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS } from '../../machine.ts';

/** Enqueues a run without assigning it, as if all slots were taken. */
function enqueue(machine: Machine, terms: EnqueueOptions, change?: RunOverrides): string {
  const prepared = machine.completed({ type: 'run-job', name: 'job', terms, ...(change && { change }) });
  assert.ok(prepared.type === 'command' && prepared.command.type === 'run-job');
  const events = machine.apply({ ...prepared.command, targets: [] });
  const result = events.find((event) => event.type === 'answered')?.result;
  assert.ok(result?.type === 'run', JSON.stringify(result));
  return result.run.id;
}

test('a run with no available node yields its concurrency key to the next run, even with `key_concurrency: 2`', () => {
  const machine = new Machine();
  machine.node('a');
  machine.node('b');
  machine.put({ keyConcurrency: 2 });
  const [, stuck = '', blocked = ''] = ['a', 'b', 'a'].map((node) =>
    enqueue(machine, { concurrencyKey: 'k' }, { node }),
  );
  assert.deepEqual([machine.run(stuck)?.on, machine.run(blocked)?.on], ['slot', 'key']);

  machine.nowMs += RESTART_MS;
  const shortage = { matching: 0, full: 0, drained: 0 };
  machine.apply({ type: 'expire', nowMs: machine.nowMs, waits: [{ run: stuck, ordinal: null, lack: shortage }] });

  assert.deepEqual([machine.run(stuck)?.on, machine.run(blocked)?.on], ['key', 'slot']);
  checkState(machine);
});

test('a run converted from an older format can be postponed before it is assigned to a sub-queue (lane)', () => {
  const machine = new Machine();
  machine.node('a');
  machine.put();
  const id = enqueue(machine, { key: 'k' });
  const stored = machine.storedRun(id);
  assert.ok(stored.phase === 'waiting');
  const { on: _on, ...run } = stored;
  const { lane: _lane, ...wait } = run.wait as Wait;
  storeRun({ state: machine.state, events: [] }, { ...run, phase: 'retrying', wait } as RunRow);

  enqueue(machine, { key: 'k', onSameKey: 'postpone', delayMs: MINUTE_MS });

  assert.deepEqual([machine.run(id)?.phase, machine.timers()], ['delayed', [[id, machine.nowMs + MINUTE_MS]]]);
  checkState(machine);
});

test('`concurrency: forbid` also refuses an event that is pinned to a node', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.put({ concurrency: 'forbid' });
  machine.submit({ type: 'run-job', name: 'job' });

  const result = machine.submit({ type: 'run-job', name: 'job', isEvent: true, change: { node: 'n1' } });

  assert.equal(result.type === 'refused' && result.code, 'conflict');
});
