/** Counts matching nodes when a run cannot be placed, so that the run can record why. */
import type { Job } from '../../jobs/job.ts';
import type { Lack } from '../../jobs/run.ts';
import { isAtLevel } from '../state/feature-level.ts';
import { jobOfRun } from '../state/job-of-run.ts';
import type { State } from '../state/state.ts';
import type { Roster } from './roster.ts';

/** Returns the `lack` field for a command; empty below feature level 4. */
export function lackFor(state: State, roster: Roster, job: Job | undefined): { readonly lack?: Lack } {
  return job !== undefined && isAtLevel(state, 4) ? { lack: roster.lackFor(job, isAtLevel(state, 7)) } : {};
}

/** Batch form of `lackFor`: counts once per node selector, and only for as many selectors as one turn allows. */
export function lacksOf(state: State, roster: Roster): (run: string) => { readonly lack?: Lack } {
  const known = new Map<string, { readonly lack?: Lack }>();
  return (run) => {
    const job = jobOfRun(state, run);
    const wanted = JSON.stringify([job?.tags, job?.executor, job?.node]);
    const counted = known.get(wanted);
    if (counted !== undefined || known.size >= roster.placementsPerTurn) return counted ?? {};
    const lack = lackFor(state, roster, job);
    known.set(wanted, lack);
    return lack;
  };
}
