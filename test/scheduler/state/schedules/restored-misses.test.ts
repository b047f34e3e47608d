import assert from 'node:assert/strict';
import { test } from 'node:test';
import { scheduleMisses } from '../../../../src/scheduler/state/model/schedule-lookup.ts';
import { checkState } from '../../invariants.ts';
import { Machine } from '../../machine.ts';
import { scheduledQueue } from '../../scheduled-queue.ts';
import { BEGIN, backup, rowsOf } from '../cluster/restore-steps.ts';

test('a restore keeps the missed times of queue schedules, and each can be backfilled once', () => {
  const { server, name, uid, saveMany, outageUntil, row } = scheduledQueue();
  saveMany(2, { schedule: '0 30 * * * *', catchUp: 'none' });
  outageUntil('2026-01-01T13:00:00Z');
  const [range = assert.fail()] = row().fires;
  const slices = [{ key: 'k0', range, times: [[range.firstMs, 0] as const], nextMs: null }];
  const machine = new Machine();
  machine.nowMs = Date.parse('2026-01-01T13:10:00Z');
  machine.submit({ type: 'restore', ...BEGIN });
  machine.submit({ type: 'restore', backup, step: 'rows', rows: rowsOf(server) });
  machine.submit({ type: 'restore', backup, step: 'end' });
  machine.apply({ type: 'end-restore', nowMs: machine.nowMs });

  const results = [1, 2].map(() => machine.submit({ type: 'backfill-schedules', name, slices, next: null }));

  assert.deepEqual(
    results.map((result) => result.type === 'schedules' && result.backfill?.enqueued),
    [1, 0],
  );
  assert.equal(scheduleMisses(machine.state, uid)[0]?.count, 1);
  checkState(machine);
});
