import assert from 'node:assert/strict';
import { test } from 'node:test';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { scheduleMisses, scheduleSummary } from '../../../../src/scheduler/state/model/schedule-lookup.ts';
import { tallyMisses } from '../../../../src/scheduler/state/stores/miss-tally.ts';
import { NOON_MS } from '../../machine.ts';
import { scheduledQueue } from '../../scheduled-queue.ts';

test('misses that were stored before level 13 are counted until their schedule drops them', () => {
  const { machine, uid, saveMany, row } = scheduledQueue();
  saveMany(1);
  const { state } = machine;
  const missed = { firstMs: NOON_MS, lastMs: NOON_MS + 1, count: 3, reason: 'shed' } as const;
  state.put(keys.schedules(uid), { ...(scheduleSummary(state, uid) ?? assert.fail()), missed });
  const before = scheduleMisses(state, uid);

  tallyMisses(state, uid, { ...row(), fires: [{ ...missed, count: 2, generation: 1, outcome: 'missed' }] }, []);

  assert.deepEqual([before, scheduleMisses(state, uid)], [[missed], [{ ...missed, count: 1 }]]);
});
