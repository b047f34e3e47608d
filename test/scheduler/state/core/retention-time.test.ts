import assert from 'node:assert/strict';
import { test } from 'node:test';
import { recordGap, retentionTimeMs, retentionTimerMs } from '../../../../src/scheduler/state/core/retention-time.ts';
import { setShortage } from '../../../../src/scheduler/state/limits/backpressure.ts';
import { Machine, NOON_MS } from '../../machine.ts';

const DAY_MS = 86_400_000;

test('low disk space ends the wait after a gap, which a postponed timer notices within a minute', () => {
  const { state } = new Machine();
  const loggedMs = NOON_MS + DAY_MS;
  const times = (): number[] => [
    retentionTimeMs({ state, loggedMs }),
    retentionTimerMs({ state, loggedMs }, NOON_MS + 1),
  ];
  state.meta = { ...state.meta, loggedMs: NOON_MS };
  recordGap(state, loggedMs, DAY_MS);
  assert.deepEqual(times(), [NOON_MS, loggedMs + 60_000]);

  setShortage(state, { isScarce: false, servers: [] });

  assert.deepEqual(times(), [loggedMs, loggedMs]);
});
