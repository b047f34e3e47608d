/** The one row of a job that changes with every fire and every end of a run. */
import type { Signed } from '../../jobs/caller.ts';
import type { JobStatus } from '../../jobs/job.ts';
import type { Pause } from '../../jobs/pause.ts';
import type { Arrival } from './arrivals.ts';
import type { Told } from './message-rows.ts';

/** `status/<uid>`: what changes with every fire and finish. */
export interface StatusRow {
  readonly type: 'status';
  readonly generation: number;
  /** Every instant up to here is accounted for. */
  readonly cursorMs: number;
  readonly nextMs: number | null;
  readonly successCount: number;
  readonly errorCount: number;
  readonly lastSuccessMs: number | null;
  readonly lastErrorMs: number | null;
  readonly status: JobStatus;
  /** Of the newest run: logged ms and the ordinal that makes its group unique. */
  readonly groupMs: number;
  readonly groupOrdinal: number;
  /** Pending and running runs, and the newest of their list. */
  readonly openRuns: number;
  readonly openHead: string | null;
  /** Runs that begin later, and the newest of their list; known from level 9 on. */
  readonly delayedRuns: number;
  readonly delayedHead: string | null;
  /** How many of the open ones are backfills. */
  readonly backfills: number;
  /** The one that waits for the others to end, and has no wait of its own until then. */
  readonly queued: string | null;
  /** Failed runs in a row, of a job that is paused after some. */
  readonly failures: number;
  /** Finished runs have numbers; those from first (kept) to next (exclusive) are here. */
  readonly finishedFirst: number;
  readonly finishedNext: number;
  /** The same for failed runs that are older than those; known from level 7 on. */
  readonly failedFirst: number;
  readonly failedNext: number;
  /** All runs that failed after it are here. 0: all that ever did; null: no run has been dropped since level 7. */
  readonly failuresSinceMs: number | null;
  /** Newest and oldest row of the fire list, by first instant. */
  readonly fireHead: number | null;
  readonly fireTail: number | null;
  /** uids of jobs whose parent this is. */
  readonly children: readonly string[];
  /** Of this job alone; one that is over stays until the next nominal time after it. */
  readonly paused: Pause | null;
  /** Of messages about it; known from level 7 on. */
  readonly told: Told | null;
  /** The time of its row in `check/…`; known from level 7 on. */
  readonly checkMs: number | null;
  /** Who mends what is wrong with it; known from level 9 on. */
  readonly taken: Taken | null;
  /** Ends of its parents that have started no run yet, one of each at most; known from level 9 on. */
  readonly arrived: readonly Arrival[];
  /** By its schedule, of a job with `max_runs`; known from level 9 on. */
  readonly startedRuns: number;
  /** Set when `apply` has failed for this job (`quarantine.ts`). */
  readonly quarantine: Quarantine | null;
}

export interface Quarantine {
  readonly sinceMs: number;
  /** Log index of the first entry that failed. */
  readonly index: number;
  /** The command types that have failed, in the order of their first failure. */
  readonly commands: readonly string[];
}

/** Over with the next success of the job, or at `untilMs`. */
export interface Taken extends Signed {
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** Of a job that has just been made. What still is so is not written: a change needs a new version of rows. */
export const NEW_STATUS: StatusRow = {
  type: 'status',
  generation: 1,
  cursorMs: 0,
  nextMs: null,
  successCount: 0,
  errorCount: 0,
  lastSuccessMs: null,
  lastErrorMs: null,
  status: '',
  groupMs: 0,
  groupOrdinal: 0,
  openRuns: 0,
  openHead: null,
  backfills: 0,
  queued: null,
  failures: 0,
  finishedFirst: 0,
  finishedNext: 0,
  failedFirst: 0,
  failedNext: 0,
  failuresSinceMs: null,
  fireHead: null,
  fireTail: null,
  children: [],
  paused: null,
  told: null,
  checkMs: null,
  taken: null,
  arrived: [],
  startedRuns: 0,
  delayedRuns: 0,
  delayedHead: null,
  quarantine: null,
};
