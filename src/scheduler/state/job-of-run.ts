/** Combines a job with the overrides of one of its runs, which also apply to that run's retries. */

import { causeOfRun, partsOfRun } from '../../jobs/ids.ts';
import { isAskedFor, type JobOfRun, type RunChange } from '../../jobs/run.ts';
import { jobRow } from './applying.ts';
import { keys } from './row-keys.ts';
import type { RunRow } from './rows.ts';
import type { State } from './state.ts';

/** Returns undefined if the job was deleted. */
export function jobOfRun(state: State, run: string): JobOfRun | undefined {
  const [uid] = partsOfRun(run);
  const job = jobRow(state, uid)?.job;
  const change = job === undefined ? undefined : changeOfRun(state, run);
  return job === undefined || change === undefined ? job : { ...job, ...change };
}

/** Returns the run's overrides, if any. Skips the row lookup for scheduled runs, of which thousands may be waiting. */
export function changeOfRun(state: State, run: string): RunChange | undefined {
  if (!isAskedFor(causeOfRun(run))) return undefined;
  return state.get<RunRow>(keys.run(...partsOfRun(run)))?.change;
}
