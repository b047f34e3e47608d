/** Every row of a state is where its lists and counts say, and no other is left: the law of `test/scheduler`, for a whole cluster. */
import { State } from '../../src/scheduler/state/core/state.ts';
import { checkState } from '../scheduler/invariants.ts';
import { Machine } from '../scheduler/machine.ts';
import { checkNoneLate } from './delay-checks.ts';
import { rowsOnDisk } from './disk-rows.ts';
import { stateOf } from './standing.ts';
import { Violation } from './violation.ts';
import type { World } from './world.ts';

export async function checkAllRows(world: World): Promise<void> {
  const rows = await rowsOnDisk(world);
  const machine = new Machine();
  machine.database.open().write(
    rows.map((row) => ({ type: 'put', ...row })),
    () => {},
  );
  machine.clock.advance(0);
  machine.state = new State(machine.database.open(), stateOf(world.steadyLeader).knownLevel);
  checkNoneLate(
    machine.state,
    rows.map(({ key }) => key),
  );
  try {
    checkState(machine);
  } catch (error) {
    throw new Violation(`rows of the state: ${error instanceof Error ? error.message : String(error)}`);
  }
}
