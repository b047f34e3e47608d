import { setImmediate as turn } from 'node:timers/promises';
import { rewindState } from '../../../src/scheduler/rewind/rewind-state.ts';
import { allRows } from '../invariants/busy-state.ts';
import { checkRows } from '../invariants.ts';
import { type Machine, schedules } from '../machine.ts';

/** Resets the cluster's time to `nowMs`, and checks the invariants. */
export async function rewind(machine: Machine, nowMs: number): Promise<void> {
  let isDone = false;
  const rewinding = rewindState(machine.state, schedules.zones, nowMs).finally(() => {
    isDone = true;
  });
  for (; !isDone; await turn()) machine.clock.advance(10);
  await rewinding;
  machine.nowMs = nowMs;
  checkRows(allRows(machine));
}
