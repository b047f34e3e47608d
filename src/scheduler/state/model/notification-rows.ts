/** Rows for notifications and output processing. They are self-contained, since the run or job may be deleted. */
import type { AttentionKind } from '../../../jobs/attention.ts';
import type { AttemptOutcome, ReasonCode } from '../../../jobs/execution.ts';
import type { Happening } from '../../../jobs/happening.ts';
import type { Tags } from '../../../jobs/placement/placement.ts';
import type { ClusterNews, ClusterProblem, ProblemName } from '../../../jobs/problems/cluster-events.ts';
import type { NodeShortage } from '../../../jobs/run.ts';
import type { IncidentReport } from '../../../messages/incidents/report.ts';
import type { JobNotification, NotificationRun, OutputDue, Undelivered } from '../../../messages/notification.ts';
import type { FailureStreak, RecentMisses } from './incident-rows.ts';

type NotifiedJob = Omit<JobNotification['job'], 'nextMs'>;

export interface NotifiedEvent extends Pick<JobNotification, 'kind' | 'isOutdated' | 'onlyTo'> {
  readonly type: 'news';
  readonly happening: Happening;
  readonly atMs: number;
  readonly uid: string;
  readonly job: NotifiedJob;
  readonly nominalMs: number | null;
  readonly run: RunSummary | null;
  readonly endOf?: JobNotification['endOf'];
  /** Why the scheduled time or run ended as it did. */
  readonly reason: string;
  readonly failures: number;
  readonly heldBack: number;
  readonly summed?: Happening;
  readonly isForPrograms?: true;
  readonly impliedBy?: Happening;
  /** For a run that found no slot: the node shortage and the required tags. */
  readonly lack?: NodeShortage;
  readonly tags?: Tags | null;
  /** The workflow run in which the job is `waiting` for an approval, or has `missed` it. */
  readonly approvalIn?: string;
  /** Number of scheduled times missed together. */
  readonly count?: number;
  /** Makes the ID unique for misses of queue schedules, which may share a time with each other and with their job. */
  readonly sequence?: number;
  /** The deadline or usual duration that a late or slow run exceeded. */
  readonly limitMs?: number;
}

/** The added fields describe the attempt that decided the run's outcome. */
export interface RunSummary extends NotificationRun {
  readonly outcome: AttemptOutcome | null;
  readonly signal: string | null;
  readonly reason: string;
  readonly reasonCode?: ReasonCode;
}

/** An attempt whose output goes to the processors of its job. */
export interface Output extends Omit<OutputDue, 'mayBeRepeated' | 'job'> {
  readonly type: 'output';
  readonly job: NotifiedJob;
}

/** `message/<ms>/<n>`: due at that time. `undelivered/<n>`: recently abandoned. */
export interface MessageRow {
  readonly type: 'message';
  readonly about:
    | NotifiedEvent
    | Output
    | (ClusterNews & { readonly type: 'cluster' })
    | { readonly type: 'incident'; readonly report: IncidentReport };
  /** Term of the entry that wrote the row. If the term has changed, an earlier leader may have sent it. */
  readonly term: number;
  readonly sinceMs: number;
  /** When the last attempt's result was recorded. */
  readonly triedMs: number | null;
  readonly tries: number;
  /** The channels that the last attempt did not reach; null means all of them, or unknown. */
  readonly undelivered: readonly Undelivered[] | null;
}

/** Removes what a run's handler has written. */
export function withoutOutput(about: MessageRow['about']): MessageRow['about'] {
  if (about.type === 'output') return { ...about, output: '' };
  return about.type === 'news' && about.run ? { ...about, run: { ...about.run, output: '', reason: '' } } : about;
}

/** Stored in the cluster-wide `MetaRow`. */
export interface MessageCounts {
  /** Number of the next row. */
  readonly next: number;
  readonly due: number;
  readonly undeliveredFirst: number;
  readonly undeliveredNext: number;
}

export const NO_MESSAGES: MessageCounts = { next: 0, due: 0, undeliveredFirst: 0, undeliveredNext: 0 };

/** `check/<ms>/<uid>`: all checks of a job, keyed by the earliest (`checks.ts`). */
export interface CheckRow {
  readonly type: 'check';
  readonly checks: readonly Check[];
}

export interface Check {
  readonly what: 'summary' | 'waiting' | 'not-started' | 'not-succeeded';
  readonly nominalMs: number;
  /** Runs for an earlier logical time do not meet this deadline. */
  readonly logicalMs?: number;
  /** Cluster time at which the check is due. */
  readonly atMs: number;
}

/** The latest deadline that a job has missed since its last success. */
export interface MissedDeadline extends Pick<Check, 'what' | 'logicalMs'> {
  readonly limitMs: number;
  /** When the first of the deadlines in a row passed. */
  readonly sinceMs: number;
}

/** Notification state in the status row of a job with subscribers. */
export interface NotificationState {
  /** End of the current throttling hour, in cluster time. */
  readonly untilMs: number;
  /** Counted per event type, so that successes cannot suppress a failure. */
  readonly counts: Readonly<Partial<Record<Happening, number>>>;
  /** Problem events at their limit, of which the next is still sent, since it follows a recovery. */
  readonly exempt?: readonly Happening[];
  /** Consecutive failed runs. */
  readonly failures: number;
  /** A problem was reported, so the next success is reported as `recovered`. */
  readonly isTroubled: boolean;
  /** The problems whose `attention` notification has been sent. */
  readonly attention?: readonly AttentionKind[];
  readonly incidents?: Incidents;
  /** `resolved` has reported the end that the next `recovered` would report. */
  readonly isResolved?: boolean;
  /** For the subscribers of `incident`, as is the next field. */
  readonly streak?: FailureStreak;
  readonly misses?: RecentMisses;
}

/** The problems that the subscribers of `problem` know of. `incidents.ts` explains the states. */
export type Incidents = Readonly<Partial<Record<AttentionKind, 'announced' | 'open' | 'closed'>>>;

/** The start or the end of one of a job's problems. */
export interface AttentionNote {
  readonly uid: string;
  readonly kind: AttentionKind;
  /** Null if the problem is over. */
  readonly text: string | null;
  readonly run?: string;
  /** Makes it a note about the problem's incident, and says what becomes of that. Without a text, it then sends nothing. */
  readonly incident?: 'confirmed' | 'open' | 'closed' | 'ended';
  /** Repeats an open incident for these new receivers, and changes nothing else. */
  readonly onlyTo?: readonly string[];
}

/** `problems`: the latest episode of each of the cluster's own problems. */
export interface ProblemsRow {
  readonly type: 'problems';
  readonly episodes: readonly Episode[];
}

export interface Episode extends Pick<ProblemNote, 'advice' | 'occurrence'> {
  readonly problem: ClusterProblem;
  readonly endedMs: number | null;
  /** How many times in a row the problem has returned soon after its recovery. */
  readonly repeats: number;
}

/** The start or the end of one of the cluster's own problems. */
export interface ProblemNote extends ProblemName {
  /** Null if the problem is over. */
  readonly text: string | null;
  readonly advice?: string;
  /** Identifies an event that a server keeps reporting after it is over, such as healed damage. */
  readonly occurrence?: string;
}
