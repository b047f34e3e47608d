import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkState } from '../../invariants.ts';
import { Machine } from '../../machine.ts';

test('a bulk cancellation skips and counts a run that has started since it was selected as waiting', () => {
  const machine = new Machine();
  const node = machine.node('n1');
  machine.put({ targets: 1 });
  const enqueued = machine.submit({ type: 'run-jobs', name: 'job', runs: [{}, {}], isLast: true });
  assert.ok(enqueued.type === 'runs');
  const runs = enqueued.runs.flatMap((item) => (item.type === 'run' ? item.run.id : []));
  const [started = '', waiting = ''] = runs;
  machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run: started, ordinal: null, targets: [node] }] });

  const result = machine.submit({
    type: 'act-on-runs',
    name: 'job',
    action: 'cancel',
    runs: [...runs, 'unknown'],
    phases: ['waiting'],
    selector: 'phase=waiting',
  });

  assert.ok(result.type === 'acted');
  assert.deepEqual([result.changed, result.skipped], [1, { 'phase-changed': 1, gone: 1 }]);
  assert.deepEqual([machine.run(started)?.isStopped, machine.run(waiting)?.state], [undefined, 'cancelled']);
  checkState(machine);
});
