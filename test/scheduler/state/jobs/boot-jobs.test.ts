/** `@reboot` jobs run once on a node each time its machine boots. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MachineStart } from '../../../../src/jobs/machine-boot.ts';
import { BOOT_JOBS_MAX } from '../../../../src/scheduler/state/jobs/boot-jobs.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { Machine, makeJob } from '../../machine.ts';

function setup() {
  const machine = new Machine();
  machine.put({ name: 'mount', schedule: '@reboot', tags: { role: 'web' } });
  let nodeStarts = 0;
  /** Starts the node, and returns the runs that this triggers. */
  const start = (node: string, machineStart: MachineStart | null, tags = { role: 'web' }): readonly string[] => {
    nodeStarts += 1;
    machine.node(node, { boot: nodeStarts, tags, ...(machineStart === null ? {} : { machine: machineStart }) });
    return machine.events.flatMap((event) => (event.type === 'waiting' ? [nodeOf(machine, event.wait.run)] : []));
  };
  return { machine, start };
}

function nodeOf({ state }: Machine, run: string): string {
  const separator = run.lastIndexOf('-');
  const row = state.get(keys.run(run.slice(0, separator), run.slice(separator + 1)));
  return `${row?.job} on ${row?.change?.node}`;
}

test('an @reboot job runs once per machine boot, but not when only the node restarts', () => {
  const { start } = setup();

  assert.deepEqual(start('n1', { boot: 'a', isNew: true }), ['mount on n1']);
  assert.deepEqual(start('n1', { boot: 'a', isNew: false }), []);
  assert.deepEqual(start('n2', { boot: 'a', isNew: true }), ['mount on n2']);
  assert.deepEqual(start('n1', { boot: 'b', isNew: true }), ['mount on n1']);
  // The first process after this boot died before it contacted the cluster.
  assert.deepEqual(start('n1', { boot: 'c', isNew: false }), ['mount on n1']);
});

test('an @reboot job does not run on non-matching or merely upgraded nodes, or when disabled or deleted', () => {
  const { machine, start } = setup();

  assert.deepEqual(start('db', { boot: 'a', isNew: true }, { role: 'db' }), []);
  assert.deepEqual(start('old', null), []);
  assert.deepEqual(start('old', { boot: 'a', isNew: false }), []);
  machine.submit({ type: 'toggle-job', name: 'mount', disabled: true });
  assert.deepEqual(start('n1', { boot: 'a', isNew: true }), []);
  machine.submit({ type: 'delete-job', name: 'mount' });
  assert.deepEqual(start('n1', { boot: 'b', isNew: true }), []);
});

test('at the limit of @reboot jobs new ones are rejected, but existing ones can be edited', () => {
  const { machine, start } = setup();
  for (let count = 1; count < BOOT_JOBS_MAX; count += 1) machine.put({ name: `j${count}`, schedule: '@reboot' });
  const put = (name: string, schedule = '@reboot', retries = 0) =>
    machine.submit({ type: 'put-job', job: makeJob({ name, schedule, retries }), runOnCreate: false });

  const refused = put('more');

  assert.match(refused.type === 'refused' ? refused.message : '', /^200 jobs have the schedule @reboot already/);
  assert.equal(put('j1', '@reboot', 1).type, 'job');
  assert.equal(start('n1', { boot: 'a', isNew: true }).length, BOOT_JOBS_MAX);
  put('j1', '@manually');
  assert.equal(put('more').type, 'job');
});

test('an @reboot job does not run before starts_at or after expires_at', () => {
  const { machine, start } = setup();
  const { nowMs } = machine;
  machine.put({ name: 'mount', schedule: '@reboot', startsAtMs: nowMs + 1_000, expiresAtMs: nowMs + 5_000 });

  const runs = [999, 1_000, 5_000, 5_001].map((afterMs) => {
    machine.nowMs = nowMs + afterMs;
    return start(`n${afterMs}`, { boot: 'a', isNew: true });
  });

  assert.deepEqual(runs, [[], ['mount on n1000'], ['mount on n5000'], []]);
});
