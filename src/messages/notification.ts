/**
 * Notifications report job events to people and applications. Each stays in the replicated state until it is delivered
 * or abandoned, so none is lost on failover. `happening` is the event type, such as `failed`.
 *
 *   a run ends ─► apply writes message/… ─► the leader dispatches ─► Notifier ─► email, webhook, Slack, NATS, ping
 *                 row is deleted or records the error ◄── settle-messages ◄──┘
 */
import type { AttentionKind } from '../jobs/attention.ts';
import type { AttemptOutcome } from '../jobs/execution.ts';
import type { Notify } from '../jobs/fields/notify.ts';
import type { Happening } from '../jobs/happening.ts';
import type { ClusterNews } from '../jobs/problems/cluster-events.ts';
import type { RunAttributes } from '../jobs/runs/run-attributes.ts';
import type { IncidentReport } from './incidents/report.ts';
import type { NotificationSubscription } from './subscriptions.ts';

/** Plain data, since it crosses threads. Times are in ms. */
export interface JobNotification {
  /** Stable across retries, so that receivers can deduplicate. */
  readonly id: string;
  readonly happening: Happening;
  /** Set on `recovered` after a slow run rather than a failure. Only subscribers to `slow` receive it. */
  readonly endOf?: 'slow';
  /** Subscribers to this event type already know of the incident, or will learn of its end, so they are skipped. */
  readonly impliedBy?: Happening;
  /** Restricts the recipients to these receivers, which were added after the others had been notified. */
  readonly onlyTo?: readonly string[];
  /** Set on `attention`, `problem` and `resolved`. */
  readonly kind?: AttentionKind;
  /** Set if it concerns the cluster. Receivers treat each problem like a job that has `failed` or `recovered`. */
  readonly cluster?: ClusterNews;
  /** Set on `incident`. */
  readonly report?: IncidentReport;
  /** The run is for an earlier time than the job's current problem, so a heartbeat monitor must not count it. */
  readonly isOutdated?: true;
  readonly atMs: number;
  /** An earlier leader may have sent it, or an earlier attempt may have arrived without a response. */
  readonly mayBeRepeated: boolean;
  readonly job: {
    readonly name: string;
    readonly displayName: string;
    /** Looked up when the notification is sent, and never stored with it. */
    readonly description?: string;
    readonly owner: string;
    readonly ownerEmail: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly zone: string;
    readonly nextMs: number | null;
    /** The job's `notify` field, if any. It applies in addition to the servers' rules. */
    readonly notify: Notify | null;
    /** Absent while the job has the old defaults. */
    readonly defaults?: number;
  };
  /** The scheduled time that the notification concerns (the last, if several), or null. */
  readonly nominalMs: number | null;
  readonly run: NotificationRun | null;
  /** Human-readable cause, such as `exit code 3`. */
  readonly reason: string;
  /** Consecutive failures, including this one. */
  readonly failures: number;
  /** The job's last success as of sending; null if it has never succeeded. */
  readonly lastSuccessMs: number | null;
  /** The number of notifications that were suppressed rather than sent individually. */
  readonly heldBack: number;
  /** For a summary: the event type that it summarises. */
  readonly summed?: Happening;
  /** The job has reached its hourly limit for human readers, so only applications receive this one. Default: false. */
  readonly isForPrograms?: boolean;
  /** The workflow run in which the job is `waiting` for an approval, or has `missed` it. */
  readonly approvalIn?: string;
}

export interface NotificationRun extends RunAttributes {
  readonly id: string;
  /** The state at the time of sending. After a retry, a `started` notification may show a finished run. */
  readonly state: string;
  readonly scheduledAtMs: number | null;
  readonly startedMs: number | null;
  readonly finishedMs: number | null;
  /** The node of the attempt that decided the run's outcome, or else of the last attempt. */
  readonly node: string;
  readonly exitCode: number | null;
  /** The last 4 KiB of output, as stored in the state. */
  readonly output: string;
  /** The number of attempts that may have started, for the target node that decided the outcome. */
  readonly attempts: number;
  /** Every node that ran an attempt. */
  readonly nodes: readonly string[];
}

/** Returns the time from the first attempt's start to the run's end, or null unless it has started and finished. */
export function runDurationMs(run: Pick<NotificationRun, 'startedMs' | 'finishedMs'> | null): number | null {
  return run?.startedMs && run.finishedMs ? run.finishedMs - run.startedMs : null;
}

/** A finished attempt to pass to the job's output processors. `NotifierTools` fetches its full output. */
export interface OutputDue {
  /** The attempt ID, stable across retries. */
  readonly id: string;
  /** An earlier leader may already have passed it to the processors. */
  readonly mayBeRepeated: boolean;
  readonly job: JobNotification['job'];
  readonly run: string;
  readonly scheduledAtMs: number | null;
  /** Starts at 1. */
  readonly attempt: number;
  readonly node: string;
  readonly startedMs: number | null;
  readonly finishedMs: number;
  readonly outcome: AttemptOutcome;
  readonly exitCode: number | null;
  /** The last 4 KiB of output, as stored in the state. */
  readonly output: string;
  /** The size of the full output. */
  readonly outputBytes: number;
  /** Options by processor name, as of the end of the attempt. */
  readonly processors: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** An operator chose those options (`exposure.ts`). */
  readonly isByOperator?: true;
}

export interface NotifierTools {
  /** Fetches an attempt's full stored output from any server. Returns undefined if none has it. */
  readonly outputOf: (execution: string) => Promise<Uint8Array | undefined>;
}

export interface DeliveryFailure {
  /** Human-readable, and free of secrets. */
  readonly error: string;
  /** This or an earlier attempt got no response, so the notification may have arrived anyway. */
  readonly mayHaveIt?: true;
  /** No attempt has failed since the last recorded result. */
  readonly isUntried?: true;
  /** The failure is permanent, so delivery to this receiver is not retried. */
  readonly isFinal?: true;
  /** The HTTP status, or the SMTP reply code for the recipient or content. Not stored. */
  readonly status?: number;
  /** The receiver asked for a pause, with `Retry-After` or status 429. Not stored. */
  readonly pauseMs?: number;
}

export interface Undelivered extends DeliveryFailure {
  /** A receiver name, email address or processor name; '' means all of them. */
  readonly receiver: string;
}

/** Delivers notifications. Every server has a notifier, but only the leader's is used. */
export interface Notifier {
  /** Resolves once the stored receivers reflect the record change at this log index. */
  load?(recordsIndex: number): Promise<void>;
  /** Calls back with this server's subscriptions immediately, and again after each reload (SIGHUP). */
  onSubscriptions(listener: (wishes: readonly NotificationSubscription[]) => void): void;
  /** Returns the receiver names and email addresses that the rules select. */
  recipients(message: JobNotification): readonly string[];
  /** Makes one attempt for each receiver in `only`, or for all subscribers if it is null. Returns those not reached. */
  send(message: JobNotification, only: readonly string[] | null): Promise<readonly Undelivered[]>;
  /** Like `send`, for output processors. */
  process(output: OutputDue, only: readonly string[] | null): Promise<readonly Undelivered[]>;
}
