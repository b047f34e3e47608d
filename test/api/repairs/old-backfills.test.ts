import assert from 'node:assert/strict';
import { test } from 'node:test';
import { repairOf } from '../../../src/api/runs/repair-view.ts';
import { attemptIdOf } from '../../../src/jobs/ids.ts';
import { MINUTE_MS } from '../../scheduler/machine.ts';
import { ReleasedMachine } from '../../scheduler/released-machine.ts';

test('a failed run shows as done if a backfill that was stored before level 14 has succeeded', () => {
  const machine = new ReleasedMachine(13);
  const node = machine.node('n1');
  const uid = machine.put({ schedule: '* * * * *', targets: 1 });
  machine.nowMs += MINUTE_MS;
  machine.fire(uid, [node]);
  const [attempt = assert.fail()] = machine.openAttempts();
  machine.finish(attempt, 'failed');
  const backfill = machine.submit({ type: 'run-job', name: 'job', scheduledAtMs: machine.nowMs });
  assert.ok(backfill.type === 'run');
  machine.apply({
    type: 'assign',
    nowMs: machine.nowMs,
    items: [{ run: backfill.run.id, ordinal: null, targets: [node] }],
  });
  machine.finish(attemptIdOf(backfill.run.id, 0, 1), 'succeeded');

  machine.upgrade();

  assert.deepEqual(repairOf(machine.state, machine.storedRun(attempt.replace(/-0-1$/, ''))), { state: 'done' });
});
