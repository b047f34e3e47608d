/** Tells a server's output store which runs were deleted. */

import type { RunDeletions } from '../executors/results/output-actor.ts';
import { parseAttemptId, partsOfRun } from '../jobs/ids.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import { findRun } from '../scheduler/state/model/run-lookup.ts';
import type { RowLookup } from '../scheduler/state/model/state-row.ts';

/** `stateOf` returns null until the state is open. */
export function runDeletions(stateOf: () => RowLookup | null): RunDeletions {
  const lastMs = (uid: string): number | null => stateOf()?.get(keys.status(uid))?.lastDeletionMs ?? null;
  return {
    lastMs,
    covers(execution, storedAtMs) {
      const [state, id] = [stateOf(), parseAttemptId(execution)?.run];
      const deletedMs = id === undefined ? null : lastMs(partsOfRun(id)[0]);
      if (state === null || id === undefined || deletedMs === null) return false;
      const run = findRun(state, id);
      // Retention may have dropped the stub. A later tail can belong to a run that this server does not know yet.
      return run === undefined ? storedAtMs <= deletedMs : run.isDeleted === true;
    },
  };
}
