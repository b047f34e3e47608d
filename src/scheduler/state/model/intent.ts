/**
 * Intents: client requests as parsed by the API, and their results. The leader turns an intent into a log command by
 * adding the time, the next scheduled times and the nodes to run on. The server that received the request responds
 * after applying that command.
 */

import type { ErrorCode, Explanation } from '../../../base/errors.ts';
import type { Attributed } from '../../../jobs/caller.ts';
import type { ShortJob } from '../../../jobs/job.ts';
import type { Label, Pause, SharedPause } from '../../../jobs/pause.ts';
import type { LimitChange, SharedLimit } from '../../../jobs/placement/concurrency-limit.ts';
import type { RunOverrides, RunState } from '../../../jobs/run.ts';
import type { PurgedKind } from '../../../jobs/runs/queue-purge.ts';
import type { RefusedDelivery } from '../../../jobs/runs/refused-deliveries.ts';
import type { WithOptions, WithOverrides } from '../../../jobs/runs/stored-names.ts';
import type { StreamCursor, StreamPosition } from '../../../jobs/runs/stream-cursor.ts';
import type { Work } from '../../../jobs/runs/work-state.ts';
import type { MarkKind } from '../../../jobs/workflows/workflow.ts';
import type { AgentChange } from './agent-rows.ts';
import type { AuditNote, WithRemains } from './audit-rows.ts';
import type { Acted, ActOnRuns } from './bulk-action.ts';
import type { SaveCheckpoint } from './checkpoint-rows.ts';
import type { ReportIncidents } from './incident-rows.ts';
import type { RestoreRuns } from './job-restore.ts';
import type { RestoreProgress, RestoreStep } from './meta-fields.ts';
import type { AttentionNote, ProblemNote } from './notification-rows.ts';
import type { Promoted, PromoteRuns } from './promotion.ts';
import type { RecordChange } from './record-rows.ts';
import type { BackfillSchedules } from './schedule-misses.ts';
import type { QueueSchedule, SchedulesChanged } from './schedule-rows.ts';
import type { ClusterSettings } from './settings.ts';
import type { Occurrence, ResultSummary } from './status-row.ts';
import type { NoteStream, SettleRanges } from './stream-intents.ts';
import type { AttemptView, JobView, RunView } from './views.ts';
import type { WorkflowRetry } from './workflow-rows.ts';

export interface VersionCondition {
  /** Require this `modifiedIndex`; null requires that the job does not exist. */
  readonly expectedIndex?: number | null;
}

/** A request for runs that a server has validated against its own copy of the job, which may be outdated. */
export interface CheckedVersion {
  /** The `modifiedIndex` of that copy. If the job has another, the request is refused. */
  readonly checkedIndex?: number;
  /** Only asks for the stored response to an earlier copy of the request. Refused as `request-id-reused` without one. */
  readonly isLookup?: true;
}

export interface DesiredJob extends VersionCondition, WithRemains {
  readonly job: ShortJob;
  readonly runOnCreate: boolean;
  /** Below feature level 18: the job must keep its `defaults`, which the server has from a read that may be outdated. */
  readonly assumesDefaults?: true;
  /** From feature level 18: `keptFieldsOf` the stored job, from such a read. */
  readonly assumesKept?: string;
  /** Replaces the origin of `@every`. */
  readonly anchorMs?: number;
  /** The caller is an operator (`exposure.ts`). Ignored below feature level 18. */
  readonly isByOperator?: true;
}

export type Intent =
  | ({ readonly type: 'put-job' } & DesiredJob)
  | { readonly type: 'put-jobs'; readonly jobs: readonly DesiredJob[] }
  | ({ readonly type: 'delete-job'; readonly name: string } & VersionCondition)
  /** Without `disabled` the flag is flipped. */
  | ({ readonly type: 'toggle-job'; readonly name: string; readonly disabled?: boolean } & VersionCondition)
  | ({ readonly type: 'run-job' } & OneRun)
  | ({ readonly type: 'run-jobs' } & ManyRuns)
  | ({ readonly type: 'start-backfill' } & BackfillRequest)
  | ({
      readonly type: 'put-schedules';
      readonly name: string;
      readonly schedules: readonly QueueSchedule[];
    } & CheckedVersion)
  /** `name` is a node name or an id prefix. */
  | { readonly type: 'drain-node' | 'undrain-node'; readonly name: string }
  | DirectIntent;

/** Intents that become commands as they are. */
export type DirectIntent =
  | { readonly type: 'cancel-backfill'; readonly backfill: string }
  | { readonly type: 'resume-backfill'; readonly backfill: string }
  | { readonly type: 'stop-run'; readonly run: string }
  | ({ readonly type: 'set-pause' } & PauseChange)
  /** Acknowledges a job's problem until `untilMs`; null clears the acknowledgement. */
  | {
      readonly type: 'take-job';
      readonly name: string;
      readonly untilMs: number | null;
      /** The job's current problems, and the only one that is meant. */
      readonly problems?: readonly Occurrence[];
      readonly kind?: Occurrence['kind'];
      readonly isMaintenance?: true;
    }
  | { readonly type: 'unquarantine-job'; readonly name: string }
  /** Null units delete the limit. */
  | ({ readonly type: 'set-limit' } & LimitChange)
  | ({ readonly type: 'set-record' } & RecordChange)
  /** Changes a join token or an agent identity. */
  | ({ readonly type: 'change-agents' } & AgentChange)
  /** Only adds records to the audit log. */
  | { readonly type: 'note'; readonly notes: readonly AuditNote[] }
  | ({ readonly type: 'settle-failures' } & SettleFailures)
  | { readonly type: 'note-attention'; readonly notes: readonly AttentionNote[] }
  | { readonly type: 'note-problem'; readonly note: ProblemNote | null }
  | ReportIncidents
  | ({ readonly type: 'promote-runs' } & PromoteRuns)
  | ({ readonly type: 'act-on-runs' } & ActOnRuns)
  | { readonly type: 'remove-schedule'; readonly name: string; readonly key: string; readonly runType?: string }
  /** Records webhook deliveries that started no run. */
  | { readonly type: 'note-deliveries'; readonly jobs: readonly NotedDeliveries[] }
  | NoteStream
  | SettleRanges
  | RestoreRuns
  | BackfillSchedules
  | SaveCheckpoint
  | ({ readonly type: 'stage-payload' } & StagedPart)
  /** Deletes the staged parts of a payload, unless a run uses it. */
  | { readonly type: 'discard-upload'; readonly name: string; readonly id: string }
  /** Imports job counters from another scheduler. */
  | { readonly type: 'note-results'; readonly results: readonly ImportedResults[] }
  /** Deletes a job's ended runs and resets its counters. */
  | { readonly type: 'forget-runs'; readonly name: string }
  /** Cancels a job's backlog, or its runs of one kind. */
  | {
      readonly type: 'purge-queue';
      readonly name: string;
      readonly only: PurgedKind | null;
      /** Only the runs of this type. No counter has their number, so the server has counted them, as far as it could. */
      readonly ofType?: { readonly runType: string; readonly runs: number };
      readonly evictsPayloads?: true;
    }
  | { readonly type: 'cancel-workflow'; readonly workflow: string }
  | ({ readonly type: 'retry-workflow' } & WorkflowRetry)
  | {
      readonly type: 'mark-step';
      readonly workflow: string;
      readonly step: string;
      readonly as: MarkKind;
      readonly reason: string;
    }
  | ({ readonly type: 'restore' } & RestoreStep)
  | { readonly type: 'set-settings'; readonly settings: Partial<ClusterSettings> };

export interface OneRun extends WithOverrides, WithOptions, CheckedVersion, EventHeaders {
  readonly name: string;
  /** A time to backfill. */
  readonly scheduledAtMs?: number;
  /** Run only what is still owed. */
  readonly isMissingOnly?: true;
  /** The run was triggered by a NATS message or a webhook. */
  readonly isEvent?: true;
}

export interface RunOfList extends WithOverrides, WithOptions {
  readonly scheduledAtMs?: number;
  /** It would overtake a refused run of its request (`list-order.ts`). Ignored below the feature `list-order`. */
  readonly isBehindRefusal?: true;
}

/** Runs of one job. A request too large for one entry is sent in parts. */
export interface ManyRuns extends CheckedVersion {
  readonly name: string;
  readonly runs: readonly RunOfList[];
  /** The batch id returned for the first part. */
  readonly batch?: string;
  readonly isLast: boolean;
  /** In the first part: the job to start when all runs have ended. */
  readonly followUp?: FollowUpRequest;
  /** The runs are independent calls that a client has gathered, and form no batch. */
  readonly isUnbatched?: true;
  /** Runs triggered by webhooks or NATS messages. They replace `runs` and form no batch. */
  readonly events?: readonly (EventRun | StreamRun)[];
  /** For messages of the job's stream: the cursor that they follow. If the job has another, the request is refused. */
  readonly afterCursor?: StreamCursor | null;
}

export interface BackfillRequest extends WithOverrides {
  readonly name: string;
  /** At least one; distinct, oldest first. */
  readonly times: readonly number[];
  readonly parallel: number;
  /** A time counts towards `parallel` until its whole workflow run has finished. */
  readonly waitsForWorkflows: boolean;
  /** Run only what is still owed. */
  readonly isMissingOnly?: true;
  /** With `isMissingOnly`: the times that were done at the start. Retention may remove their runs before their turn. */
  readonly doneTimes?: readonly number[];
}

export interface BackfillChange {
  readonly type: 'backfill';
  readonly backfill: string;
  readonly job: string;
  /** How many times were accepted or cancelled. */
  readonly times: number;
}

export interface FollowUpRequest extends WithOverrides, WithOptions {
  readonly name: string;
  /** Runs of the request that failed validation, and are in no part. */
  readonly invalidRuns: number;
  /** It starts only if every run of the request was accepted and has succeeded. */
  readonly needsSuccess?: true;
  /** The UTC offset of the job's time zone, for the logical date of a workflow run that it starts. Default: 0. */
  readonly offsetMs?: number;
}

/** An event that shares a log entry with others. It is deduplicated as if it had been submitted alone, as `run-job`. */
export interface EventRun extends Pick<Submission, 'requestId' | 'bodyHash' | 'by'>, WithOverrides, EventHeaders {
  /** Set if other events may share the request ID (`deduplicate-event.ts`). */
  readonly subjectHash?: string;
  /** The sender chose the request ID, so it is held like a `callerKey`. */
  readonly isCallerKey?: boolean;
}

/** A message of the job's stream, which the job's cursor deduplicates. */
export type StreamRun = Omit<EventRun, 'requestId' | 'bodyHash' | 'subjectHash' | 'isCallerKey'> &
  StreamPosition & {
    /** For a message of a running range: the ledger's revision before the entry. */
    readonly revision?: number;
  };

export interface EventHeaders {
  /** The headers of an event's run. */
  readonly headers?: Readonly<Record<string, string>>;
}

export interface NotedDeliveries {
  readonly name: string;
  /** Replaces the field of the job's status. */
  readonly natsProblem?: string | null;
  /** Newest first. */
  readonly deliveries: readonly RefusedDelivery[];
}

/** A part of a large payload, which precedes the request for its run. Parts are staged in order, from 0. */
export interface StagedPart {
  /** The job's name. */
  readonly name: string;
  readonly id: string;
  readonly index: number;
  readonly data: string;
}

/** `retry` and `discard` act on kept failures only; `replay` retries any finished run. */
export type FailureAction = 'retry' | 'discard' | 'replay';

export interface SettleFailures {
  readonly name: string;
  readonly action: FailureAction;
  readonly runs: readonly string[];
  /** For the retry of a single run: the payload or inputs to replace. */
  readonly edit?: RunOverrides;
  /** A filter selected the runs, so `replay` skips superseded ones, as `retry` does. */
  readonly isBulk?: true;
  /** See `retry-timing.ts`. */
  readonly isAsScheduled?: true;
  /** The retry of a single run does not resume from its checkpoint. */
  readonly isFromStart?: true;
}

export type SettleOutcome =
  /** `run` is the retry. `isRepeated`: an earlier request created it, and retention may have removed it since. */
  | {
      readonly type: 'retried';
      readonly run: string;
      readonly state?: RunState;
      readonly isRepeated?: true;
      readonly repeats?: Work;
    }
  /** Skipped, because another repair has taken over its work. */
  | { readonly type: 'superseded' }
  | { readonly type: 'discarded' }
  /** The run does not exist or is no longer a kept failure. */
  | { readonly type: 'gone' }
  | Refusal;

export interface Settled {
  readonly type: 'settled';
  /** In request order. Runs that did not fit into the entry have no outcome. */
  readonly outcomes: readonly SettleOutcome[];
  /** From the job's status row, after the entry. */
  readonly failedRuns: number;
  readonly finishedNext: number;
}

/** A workflow run was cancelled or retried. */
export interface WorkflowChange {
  readonly type: 'workflow';
  readonly workflow: string;
  /** The name of its root job. */
  readonly job: string;
  /** How many steps were waiting or active when it was cancelled, or will run again. */
  readonly steps: number;
  /** How many steps a bulk retry has left to other repairs. */
  readonly spared?: number;
  /** Another repair of the same work. */
  readonly repeats?: Work;
}

export interface PauseChange {
  /** One job by name or one of its run types, all jobs with a label, or all jobs. */
  readonly of:
    | { readonly type: 'job'; readonly name: string; readonly runType?: string }
    | { readonly type: 'label'; readonly label: Label }
    | { readonly type: 'all' };
  /** Null ends the pause. */
  readonly pause: Omit<Pause, 'sinceMs' | 'by'> | null;
  /** It may shorten the current pause. */
  readonly replaces?: true;
}

/** One mutating request. */
export interface Submission extends Attributed {
  /** `Idempotency-Key`, `Nats-Msg-Id`, or generated by the server; at most 255 bytes. */
  readonly requestId: string;
  /** For a request for runs: the idempotency key that the caller sent. It is the `requestId` of a list's first part. */
  readonly callerKey?: string;
  /** Hex SHA-256 of the request body. Reusing an id with a different body is refused. */
  readonly bodyHash: string;
  readonly intent: Intent;
  /** The run that this request id started earlier. If it did not succeed, the job runs again. */
  readonly again?: string;
  /** Present if the caller's token has `max_waiting`. */
  readonly cap?: WaitingCap;
}

/** How many waiting runs a request may add to a token's scope (`waiting-cap.ts`). */
export interface WaitingCap {
  /** Names the counter of admitted runs. It is the same for all tokens that cover the same jobs. */
  readonly counter: string;
  /** Runs are admitted while the counter is below this. */
  readonly ceiling: number;
  /** The token's `max_waiting`, for the error message. */
  readonly max: number;
}

/** Identifies the client request behind a command. */
export interface RequestKey extends Attributed {
  /** The idempotency key: a hash of the operation, job and request id. It is the same on all servers. */
  readonly scope: string;
  readonly bodyHash: string;
  /** Random, and kept when a server resends the request. A client's retry gets a new id, so a refusal is not reused. */
  readonly callId: string;
  /** See `Submission`, also for the next one. */
  readonly again?: string;
  readonly cap?: WaitingCap;
  /** For a caller's unsequenced key: the scope of the request's first part, empty in that part. */
  readonly holder?: string;
  /** For a sequenced key: a hash of the job and the producer, and the request's number. */
  readonly producer?: string;
  readonly sequence?: number;
}

/** A submission forwarded to the leader. The receiving server may send identical copies. */
export interface WriteCall {
  /** Lets the study benchmark trace a request through the leader. */
  readonly requestId: string;
  readonly request: RequestKey;
  readonly intent: Intent;
  /** The caller waits for the run to end, so the commit of its start need not be announced promptly. */
  readonly awaitsEnd?: true;
}

export type JobResult =
  | { readonly type: 'job'; readonly job: JobView; readonly change: JobChange }
  | Refusal
  /** Not applied, because the job or one that it depends on changed concurrently. Put it again on its own. */
  | { readonly type: 'later' };

export type JobChange = 'created' | 'changed' | 'unchanged';

export type RunOutcome = { readonly type: 'run'; readonly run: RunView; readonly isRepeated?: true } | Refusal;

/** What the response to a list of runs needs of each. */
export type ListedOutcome =
  { readonly type: 'run'; readonly run: Pick<RunView, 'id' | 'job' | 'state'>; readonly isRepeated?: true } | Refusal;

export interface Refusal extends Explanation {
  readonly type: 'refused';
  readonly code: ErrorCode;
  /** The invalid job field, unless it is `parent_job`. */
  readonly field?: 'limits' | 'calendars';
  /** The run that an earlier request with the same ID created, and that retention has removed since. */
  readonly removedRun?: string;
  /** The dependent job that prevents a deletion (`parent-refusal.ts`). */
  readonly child?: string;
}

/** The result of a submission, remembered under its request id for ten minutes of cluster time. */
export type Result =
  /** `longerPause`: the pause that outlasts the requested one. A repeated request does not get it. */
  | { readonly type: 'job'; readonly job: JobView; readonly isNew: boolean; readonly longerPause?: Pause }
  /** In request order. */
  | { readonly type: 'jobs'; readonly jobs: readonly JobResult[] }
  | {
      readonly type: 'run';
      readonly job: JobView;
      readonly run: RunView;
      /** An earlier request with the same request id or key created the run. */
      readonly isRepeated?: true;
      /** The run had finished before this request to cancel it. */
      readonly hadEnded?: true;
    }
  /** In request order. */
  | { readonly type: 'runs'; readonly batch: string; readonly runs: readonly RunOutcome[] }
  | { readonly type: 'settings'; readonly settings: ClusterSettings }
  | { readonly type: 'pauses'; readonly pauses: readonly SharedPause[]; readonly longerPause?: Pause }
  | { readonly type: 'limits'; readonly limits: readonly SharedLimit[] }
  | VerbatimResult;

/** A result that is stored whole, and repeated as it is. */
export type VerbatimResult =
  | { readonly type: 'node'; readonly node: string; readonly name: string }
  | BackfillChange
  | { readonly type: 'record' }
  | { readonly type: 'noted' }
  | WorkflowChange
  | Settled
  | Promoted
  | Acted
  | SchedulesChanged
  | { readonly type: 'restore'; readonly progress: RestoreProgress }
  | Refusal;

/** A result as the API gets it. */
export type ClientResult =
  | Exclude<Result, { readonly type: 'runs' }>
  | { readonly type: 'runs'; readonly batch: string; readonly runs: readonly ListedOutcome[] };

/** The leader's reply to a forwarded request: proposed, answered without an entry, or rejected. */
export type CompleteAnswer =
  | { readonly type: 'proposed' }
  /** Valid as of `index`; the forwarding server waits until it has applied that index. */
  | { readonly type: 'result'; readonly result: Result; readonly index: number }
  /** `later`: send it again. `isCatchingUp`: the job must first fire more overdue times than one entry can record. */
  | { readonly type: 'later'; readonly isCatchingUp?: true }
  | { readonly type: 'refused'; readonly code: 'no-leader' | 'not-leader' | 'overloaded' | 'too-large' };

/** An ended run with its executions, as returned to a client that waits for it. */
export interface FinishedRun {
  readonly run: RunView;
  readonly executions: readonly AttemptView[];
  /** The job including this run's result, or null if it was deleted. */
  readonly job: JobView | null;
}

/** A job's results in another scheduler. */
export interface ImportedResults extends ResultSummary {
  readonly name: string;
}
