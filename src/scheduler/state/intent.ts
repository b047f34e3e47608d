/**
 * What a client wants, as the doors understood it. The leader completes an intent with what only it may say (time,
 * next instants, targets) and proposes it as a command; whoever took the call answers after its own apply.
 */
import type { ErrorCode } from '../../base/errors.ts';
import type { Signed } from '../../jobs/caller.ts';
import type { ShortJob } from '../../jobs/job.ts';
import type { Label, Pause, SharedPause } from '../../jobs/pause.ts';
import type { RunChange } from '../../jobs/run.ts';
import type { RunTerms } from '../../jobs/run-terms.ts';
import type { LimitChange, SharedLimit } from '../../jobs/shared-limit.ts';
import type { Note } from './audit-rows.ts';
import type { EarlierResults } from './job-results.ts';
import type { RecordChange } from './records.ts';
import type { RestoreProgress, RestoreStep } from './restore-rows.ts';
import type { ClusterSettings } from './settings.ts';
import type { ExecutionView, JobView, RunView } from './views.ts';

export interface Expecting {
  /**
   * The change is refused unless the job still has this `modifiedIndex`; null: unless no job has the name. Known from level 7 on.
   */
  readonly expectedIndex?: number | null;
}

/** A job as it is wanted. */
export interface WantedJob extends Expecting {
  readonly job: ShortJob;
  readonly runOnCreate: boolean;
}

export type Intent =
  | ({ readonly type: 'put-job' } & WantedJob)
  /** Known from level 3 on. */
  | { readonly type: 'put-jobs'; readonly jobs: readonly WantedJob[] }
  | ({ readonly type: 'delete-job'; readonly name: string } & Expecting)
  /** Without `disabled` the job becomes what it is not. Leaders of level 1 know nothing else. */
  | ({ readonly type: 'toggle-job'; readonly name: string; readonly disabled?: boolean } & Expecting)
  /** `scheduledAtMs`: the time in the past that the run makes up for. Both are known from level 4 on. `isEvent`: from level 9 on. */
  | {
      readonly type: 'run-job';
      readonly name: string;
      readonly change?: RunChange;
      readonly scheduledAtMs?: number;
      readonly isEvent?: true;
      /** Known from level 9 on. */
      readonly terms?: RunTerms;
    }
  /** Known from level 9 on. */
  | ({ readonly type: 'run-jobs' } & ManyRuns)
  /** Known from level 3 on. */
  | { readonly type: 'stop-run'; readonly run: string }
  /** By name, or by the first characters of its id; known from level 4 on. */
  | { readonly type: 'drain-node' | 'undrain-node'; readonly name: string }
  /** Known from level 4 on. */
  | ({ readonly type: 'set-pause' } & PauseChange)
  /** Null: nobody mends it any more; known from level 9 on. */
  | { readonly type: 'take-job'; readonly name: string; readonly untilMs: number | null }
  /** Known from level 10 on. */
  | { readonly type: 'unquarantine-job'; readonly name: string }
  /** Null: it is deleted; known from level 4 on. */
  | ({ readonly type: 'set-limit' } & LimitChange)
  /** Known from level 8 on. */
  | ({ readonly type: 'set-record' } & RecordChange)
  /** Changes nothing, and is kept with who did what. Known from level 8 on. */
  | { readonly type: 'note'; readonly notes: readonly Note[] }
  /** Known from level 8 on. */
  | { readonly type: 'note-results'; readonly results: readonly EarlierResults[] }
  /** Known from level 8 on. */
  | { readonly type: 'forget-runs'; readonly name: string }
  /** Known from level 8 on. */
  | ({ readonly type: 'restore' } & RestoreStep)
  | { readonly type: 'set-settings'; readonly settings: Partial<ClusterSettings> };

/** Runs of one job. A call with more than an entry takes comes in parts. */
export interface ManyRuns {
  readonly name: string;
  readonly runs: readonly { readonly change?: RunChange; readonly terms?: RunTerms; readonly scheduledAtMs?: number }[];
  /** As the answer to the first part names it. */
  readonly batch?: string;
  readonly isLast: boolean;
  /** In place of `runs`. They form no batch that a client could query. Known from level 10 on. */
  readonly events?: readonly EventRun[];
}

/** An event that shares a log entry with others. It is deduplicated as if it had been submitted alone, as `run-job`. */
export interface EventRun extends Pick<Submission, 'requestId' | 'bodyHash' | 'by'> {
  readonly change?: RunChange;
}

export interface PauseChange {
  /** One job by its name, those with a label, or all. */
  readonly of:
    | { readonly type: 'job'; readonly name: string }
    | { readonly type: 'label'; readonly label: Label }
    | { readonly type: 'all' };
  /** Null: there is to be none any more. */
  readonly pause: Omit<Pause, 'sinceMs' | 'by'> | null;
}

/** One mutating call. */
export interface Submission extends Signed {
  /** `Idempotency-Key`, `Nats-Msg-Id`, or made by the server; at most 255 bytes. */
  readonly requestId: string;
  /** SHA-256 of the request's body (hex): the same id with another body is refused. */
  readonly bodyHash: string;
  readonly intent: Intent;
  /** A run that the request id began: if it has ended without success, the job runs once more. Known from level 9 on. */
  readonly again?: string;
}

/** Which client call a command answers. */
export interface RequestKey extends Signed {
  /** A hash over operation, job and request id. Clients with the same id make the same call, wherever they are. */
  readonly scope: string;
  readonly bodyHash: string;
  /** Random, and shared by the copies of a call. A client's own repeat has another: what was refused may be allowed by then. */
  readonly callId: string;
  /** See `Submission`. */
  readonly again?: string;
}

/** A submission on its way to the leader. The server that took it may send it more than once; its copies are equal. */
export interface WriteCall {
  readonly requestId: string;
  readonly request: RequestKey;
  readonly intent: Intent;
  /** The caller is answered when the run that begins is over, so nobody hurries to tell that it has begun. */
  readonly awaitsEnd?: true;
}

/** What became of one job of a list. */
export type JobResult =
  | { readonly type: 'job'; readonly job: JobView; readonly change: JobChange }
  | Refusal
  /** Nothing was done: the job changed at the same time, or it hangs on one that did. Put alone it finds its turn. */
  | { readonly type: 'later' };

export type JobChange = 'created' | 'changed' | 'unchanged';

/** What became of one run of a call. */
export type RunOutcome = { readonly type: 'run'; readonly run: RunView; readonly isRepeated?: true } | Refusal;

export interface Refusal {
  readonly type: 'refused';
  readonly code: ErrorCode;
  readonly message: string;
  /** Of the job that was put, where it is not `parent_job` that is wrong. */
  readonly field?: 'limits' | 'calendars';
}

/** What a submission came to. Kept ten minutes of logged time under its request id. */
export type Result =
  | { readonly type: 'job'; readonly job: JobView; readonly isNew: boolean }
  /** In the order of the list. */
  | { readonly type: 'jobs'; readonly jobs: readonly JobResult[] }
  /** `isRepeated`: an earlier call with the same request id or the same key has made the run. */
  | { readonly type: 'run'; readonly job: JobView; readonly run: RunView; readonly isRepeated?: true }
  /** In the order of the call. */
  | { readonly type: 'runs'; readonly batch: string; readonly runs: readonly RunOutcome[] }
  | { readonly type: 'settings'; readonly settings: ClusterSettings }
  | { readonly type: 'node'; readonly node: string; readonly name: string }
  | { readonly type: 'pauses'; readonly pauses: readonly SharedPause[] }
  | { readonly type: 'limits'; readonly limits: readonly SharedLimit[] }
  | { readonly type: 'record' }
  | { readonly type: 'noted' }
  | { readonly type: 'restore'; readonly progress: RestoreProgress }
  | Refusal;

/** What becomes of a call at the leader: proposed, answered without an entry, or not taken. */
export type CompleteAnswer =
  | { readonly type: 'proposed' }
  /** As of `index`: who took the call elsewhere waits until it has applied as much. */
  | { readonly type: 'result'; readonly result: Result; readonly index: number }
  /** `isCatchingUp`: the job has more overdue times than one entry can record, and can only be changed once they have fired. */
  | { readonly type: 'later'; readonly isCatchingUp?: true }
  | { readonly type: 'refused'; readonly code: 'no-leader' | 'not-leader' | 'overloaded' | 'too-large' };

/** An ended run with its executions, as run-and-wait hands it out. */
export interface FinishedRun {
  readonly run: RunView;
  readonly executions: readonly ExecutionView[];
  /** Its job, with this run counted; null where that is gone. */
  readonly job: JobView | null;
}
