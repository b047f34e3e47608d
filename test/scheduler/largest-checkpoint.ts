import { CHECKPOINT_BYTES_MAX } from '../../src/jobs/runs/checkpoint.ts';
import type { SaveCheckpoint } from '../../src/scheduler/state/model/checkpoint-rows.ts';
import type { Machine } from './machine.ts';

export function largestSave(machine: Machine): SaveCheckpoint {
  const worker = machine.node('worker', { via: 'n1', tags: { role: 'worker' }, executors: ['worker'] });
  const uid = machine.put({ executor: 'worker', executorConfig: {}, tags: { role: 'worker' }, targets: 1 });
  machine.submit({ type: 'run-job', name: 'job' });
  const run = machine.openRuns(uid)[0]?.id ?? '';
  machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [worker] }] });
  return machine.saveOf(`${run}-0-1`, JSON.stringify('A'.repeat(CHECKPOINT_BYTES_MAX - 2)));
}
