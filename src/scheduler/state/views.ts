/** What the state shows of its rows to those who answer clients. Times in ms; the doors write Dkron's JSON from it. */
import type { Exceptions } from '../../jobs/reading.ts';
import type { Caller, Signed } from '../../jobs/caller.ts';
import type { ExecutionState } from '../../jobs/execution.ts';
import type { FireOutcome, FireReason } from '../../jobs/fire.ts';
import type { Job, JobStatus } from '../../jobs/job.ts';
import type { Label, Pause } from '../../jobs/pause.ts';
import type { Cause, Lack, LeftOut, RunChange, RunState } from '../../jobs/run.ts';
import type { Units } from '../../jobs/shared-limit.ts';
import type { Arrival } from './arrivals.ts';
import type { Quarantine, Taken } from './status-row.ts';

/** `by`: who changed the job last. */
export interface JobView extends Signed {
  readonly uid: string;
  readonly job: Job;
  readonly successCount: number;
  readonly errorCount: number;
  readonly lastSuccessMs: number | null;
  readonly lastErrorMs: number | null;
  readonly status: JobStatus;
  readonly nextMs: number | null;
  /** Of a job with `max_runs`: runs that its schedule has started. Absent: none. */
  readonly startedRuns?: number;
  /** Names of the children. */
  readonly dependentJobs: readonly string[];
  /** Zone that the schedule is read in. */
  readonly zone: string;
  /** Where `@every` counts from; absent for a job that was deleted. */
  readonly anchorMs?: number;
  /** For previews, which need the job's pinned days. Absent: none, or the job was deleted. */
  readonly exceptions?: Exceptions;
  readonly createdMs: number;
  readonly modifiedIndex: number;
  /** Where the newest nominal times with an outcome were missed: these. `status` says nothing where no run begins. */
  readonly missed: MissView | null;
  /** One whose `untilMs` is past is over. Absent for a job that was deleted. */
  readonly paused?: PauseView | null;
  /** Of a child: whether its parent can start it, and how the parent's last run ended. Absent for a job that was deleted. */
  readonly parentStatus?: JobStatus | 'disabled' | 'missing';
  /** Of a job with several parents: those whose ends it has, for its next run. */
  readonly arrived?: readonly Arrival[];
  /** Who mends what is wrong with it; one whose `untilMs` is past is over. Absent: nobody does. */
  readonly taken?: Taken;
  readonly quarantine?: Quarantine;
  /** Of a child: what became of the newest successes of its parent; absent where nothing is recorded of any. */
  readonly triggered?: TriggerView;
  /** Since when its oldest open run waits for a place; null: none does. Absent in the answer to a change. */
  readonly waitingSinceMs?: number | null;
}

/** Without `label` it is the job's own. */
export type PauseView = Pause & { readonly label?: Label | null };

/** `skipped` and `missed` ones have no run. */
export type TriggerView = Pick<FireView, 'firstMs' | 'lastMs' | 'count' | 'outcome' | 'reason'>;

export type MissView = Pick<FireView, 'firstMs' | 'lastMs' | 'count' | 'reason'>;

/** `by`: who started the run by hand. */
export interface RunView extends Signed {
  readonly id: string;
  readonly job: string;
  readonly cause: Cause;
  readonly state: RunState;
  /** Why it ended as it did, or ''. */
  readonly reason: string;
  readonly scheduledAtMs: number | null;
  readonly createdMs: number;
  readonly finishedMs: number | null;
  /** Dkron's group: logged ms × 10⁶ + ordinal, as decimal text. */
  readonly group: string;
  readonly targets: number;
  readonly lack?: Lack;
  readonly leftOut?: LeftOut;
  readonly change?: RunChange;
  readonly parents?: readonly Arrival[];
  /** It needs ends of its parents from then on. */
  readonly needsSinceMs?: number;
  readonly stoppedBy?: Caller;
  readonly updatedBy?: Caller;
  /** Of a run that was delayed. */
  readonly beginsMs?: number;
  readonly key?: string;
  readonly concurrencyKey?: string;
  /** Among the waiting runs of its job. Absent: 0. */
  readonly priority?: number;
  /** Since when it waits for a place. Absent, or null: it does not. */
  readonly waitingSinceMs?: number | null;
  /** Units of shared limits, until it has ended. */
  readonly holds?: Units;
}

/** As the list of the runs of all jobs shows it. */
export interface ListedRun {
  readonly run: RunView;
  /** Names of the nodes that it was given to. */
  readonly nodes: readonly string[];
  /** When its first attempt began, or was given to a node; null: none was. */
  readonly startedMs: number | null;
  /** From then to the end of its last attempt; null while it is open, or where it never began. */
  readonly tookMs: number | null;
  /** When the next attempt may begin, of a run between two attempts. */
  readonly nextTryMs?: number;
  /** The attempt that says why it failed; absent: there is none. */
  readonly telling?: ExecutionView | undefined;
}

export interface ExecutionView {
  readonly id: string;
  readonly run: string;
  readonly job: string;
  readonly attempt: number;
  readonly group: string;
  readonly node: string;
  readonly nodeName: string;
  readonly state: ExecutionState;
  readonly reason: string;
  readonly scheduledAtMs: number | null;
  /** Commit time of the entry that assigned it. */
  readonly assignedMs: number;
  readonly startedMs: number | null;
  readonly finishedMs: number | null;
  readonly exitCode: number | null;
  readonly signal: string | null;
  readonly result: string | null;
  readonly outputTail: string;
  readonly outputBytes: number;
  readonly storedBytes: number;
}

/** One instant that ran or is open, or a stretch that was skipped or missed. */
export interface FireView {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
  readonly outcome: FireOutcome;
  readonly reason: FireReason;
  /** Of a single instant that ran or is open. */
  readonly run: string | null;
  readonly latenessMs: number | null;
  /** How far its run is; absent where the run is no longer kept. */
  readonly ended?: { readonly state: RunState; readonly finishedMs: number | null };
  /** A backfill has made up for it. */
  readonly isMadeUp?: true;
  /** Which nodes there were when the last of its instants was missed, as long as its run is kept. */
  readonly lack?: Lack;
  readonly merged: number;
  readonly index: number;
}

export interface NodeView {
  readonly node: string;
  readonly name: string;
  readonly boot: number;
  readonly isServer: boolean;
  readonly isLeader: boolean;
  readonly isAlive: boolean;
  /** Not alive since it has left; else it was given up. */
  readonly hasLeft: boolean;
  /** An operator wants it to take no new work. */
  readonly isDrained: boolean;
  readonly drainedBy?: Caller;
  readonly session: number;
  readonly tags: Readonly<Record<string, string>>;
  readonly slots: number;
  readonly slotsUsed: number;
  readonly version: string;
  readonly address: string;
  readonly executors: readonly string[];
}
