import assert from 'node:assert/strict';
import { test } from 'node:test';
import { executeItem } from '../../src/dispatcher/orders.ts';
import { executionIdOf } from '../../src/jobs/ids.ts';
import { jobAtLevel } from '../../src/jobs/job.ts';
import { Machine } from '../scheduler/machine.ts';

test('background: wait needs feature level 10', () => {
  const job = { name: 'report', background: 'wait' } as const;

  assert.deepEqual([jobAtLevel(job, 9), jobAtLevel(job, 10)], [{ name: 'report' }, job]);
});

test('the order for a job with background: wait tells the node to wait for the output', () => {
  const machine = new Machine();
  machine.apply({ type: 'raise-level', nowMs: machine.nowMs, level: 10, version: '' });
  machine.node('n1');
  machine.put({ targets: 1, background: 'wait' });

  const result = machine.submit({ type: 'run-job', name: 'job' });

  assert.ok(result.type === 'run');
  const item = executeItem(machine.state, executionIdOf(result.run.id, 0, 1));
  assert.deepEqual([item?.waitsForOutput, item?.endsBackground], [true, undefined]);
});
