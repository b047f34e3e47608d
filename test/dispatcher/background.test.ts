import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptOrder } from '../../src/dispatcher/orders.ts';
import { attemptIdOf } from '../../src/jobs/ids.ts';
import { Machine } from '../scheduler/machine.ts';

test('the dispatch message for a job with `background: wait` tells the node to wait for the output of background processes', () => {
  const machine = new Machine();
  machine.node('n1');
  machine.put({ targets: 1, background: 'wait' });

  const result = machine.submit({ type: 'run-job', name: 'job' });

  assert.ok(result.type === 'run');
  const item = attemptOrder(machine.state, attemptIdOf(result.run.id, 0, 1));
  assert.deepEqual([item?.waitsForOutput, item?.endsBackground], [true, undefined]);
});
