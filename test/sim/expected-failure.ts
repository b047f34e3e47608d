/**
 * A known product bug that violates I22. An all-nodes run skips each node that refused its attempt and is still
 * unavailable two minutes later. If that skips every node, the run ends `missed` although it should keep waiting.
 * Delete this file with the fix.
 */
import { partsOfRun } from '../../src/jobs/ids.ts';
import { runsOnAllNodes } from '../../src/jobs/placement/placement.ts';
import { jobOfRun } from '../../src/scheduler/state/core/apply-context.ts';
import type { State } from '../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../src/scheduler/state/model/event.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { RunRow } from '../../src/scheduler/state/model/run-row.ts';

export const EXPECTED_FAILURE = 'expected failure: all-nodes run missed after every node was skipped';

const SKIPPED_AFTER_MS = 120_000;

/** Whether this bug explains a missed run. `refusedMs` is the time of the run's latest refused attempt, if any. */
export function isExpectedFailure(
  state: State,
  { run, reason }: Extract<StateEvent, { type: 'run-ended' }>,
  refusedMs: number | undefined,
): boolean {
  const { loggedMs, settings } = state.meta;
  if (reason !== 'no-target' || refusedMs === undefined || loggedMs < refusedMs + SKIPPED_AFTER_MS) return false;
  const job = jobOfRun(state, run);
  if (job === undefined || !runsOnAllNodes(job, settings.defaultTargets)) return false;
  // A target that was not skipped is counted as failed. Retention may have removed the row already.
  const { failed = 0 } = state.get<RunRow>(keys.run(...partsOfRun(run))) ?? {};
  return failed === 0;
}
