import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptOrder } from '../../../../src/dispatcher/orders.ts';
import { attemptIdOf } from '../../../../src/jobs/ids.ts';
import { jobOfRun } from '../../../../src/scheduler/state/core/apply-context.ts';
import { Machine, SECOND_MS } from '../../machine.ts';

test('a manual run keeps its overrides for retries, even if its job is edited', () => {
  const machine = new Machine();
  const node = machine.node('n1', { tags: { role: 'db' } });
  const other = machine.node('n2');
  const uid = machine.put({ targets: 1, retries: 1 });
  const executorConfig = { command: 'uptime' };
  const change = { executor: 'shell', executorConfig, tags: { role: 'db' } };

  const result = machine.submit({ type: 'run-job', name: 'job', change });
  assert.ok(result.type === 'run');
  const run = result.run.id;
  assert.equal(machine.execution(run, 0, 1)?.nodeName, 'n1');
  machine.put({ targets: 1, retries: 1, tags: { role: 'nobody' } });
  machine.finish(attemptIdOf(run, 0, 1), 'failed');
  machine.nowMs += SECOND_MS;
  machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: 0, targets: [node] }] });

  assert.deepEqual(attemptOrder(machine.state, attemptIdOf(run, 0, 2))?.config, executorConfig);
  assert.deepEqual(jobOfRun(machine.state, run)?.tags, { role: 'db' });
  machine.fire(uid, [other]);
  assert.deepEqual(machine.job(uid).job.tags, { role: 'nobody' });
});
