/**
 * Applies the row checks of `test/scheduler` to a simulated cluster: indexes and counters match the rows, and no row is
 * orphaned.
 */
import { HASH_KEY } from '../../../src/scheduler/state/core/overlay.ts';
import { State } from '../../../src/scheduler/state/core/state.ts';
import { decodeRow } from '../../../src/scheduler/state/model/row-bytes.ts';
import type { StateRow } from '../../../src/scheduler/state/model/state-row.ts';
import { checkRows, checkState } from '../../scheduler/invariants.ts';
import { Machine } from '../../scheduler/machine.ts';
import { stateOf } from '../runtime/node-status.ts';
import type { World } from '../runtime/world.ts';
import { checkNoneLate } from './delay-checks.ts';
import { rowsOnDisk } from './disk-rows.ts';
import { Violation } from './violation.ts';

/** Omits the comparison with schedules, and so is cheap enough while the backlog from the faults is still there. */
export async function checkStoredRows(world: World): Promise<void> {
  const rows = (await rowsOnDisk(world)).filter(({ key }) => key !== HASH_KEY);
  const decoded = new Map(rows.map(({ key, value }) => [key, decodeRow<StateRow>(value)]));
  asViolation(() => checkRows(decoded));
  world.invariants.deletions.checkRows(decoded);
}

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
  asViolation(() => checkState(machine));
  world.invariants.deletions.checkRows(machine.rows());
}

function asViolation(assertRows: () => void): void {
  try {
    assertRows();
  } catch (error) {
    throw new Violation(`inconsistent state rows: ${error instanceof Error ? error.message : String(error)}`);
  }
}
