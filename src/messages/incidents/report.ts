/** What a subscriber of `incident` is sent. `docs/reference/incidents.md` has the rule that decides when. */
import type { AttentionKind } from '../../jobs/attention.ts';
import type { ProblemKind } from '../../jobs/problems/cluster-events.ts';

export type IncidentKind =
  AttentionKind | ProblemKind | 'stray-failures' | typeof DROPPED_FAILURES | typeof RESTORE | typeof DISCARDED_RUNS;

/** The kind and key of the incident that all jobs share whose limits drop failed runs. */
export const DROPPED_FAILURES = 'dropped-failures';

/** A restore is reported as an incident that has already ended, so that it opens no page. */
export const RESTORE = 'restore';

/** So are deletions and purges that discard active runs. */
export const DISCARDED_RUNS = 'discarded-runs';

/** The problems with one cause, as far as one recipient may see them. */
export interface Incident {
  /** Identifies the cause, and is the same when the cause returns. */
  readonly key: string;
  readonly kind: IncidentKind;
  readonly sinceMs: number;
  /** The problem in one line, without a job's name: the cluster's problem, or else that of the first job. */
  readonly summary: string;
  /** The error, or what the runs are waiting for; may be empty. */
  readonly cause: string;
  /** The number of affected jobs; 0 if only the cluster has the problem. */
  readonly jobs: number;
  /** At most `NAMES_MAX` of those jobs. */
  readonly names: readonly string[];
  /** By kind: failed runs, missed times, waiting runs and so on, across all of those jobs. */
  readonly count: number;
  /** `count` omits failures from a time without subscribers. */
  readonly isUndercounted?: true;
  /** The time zone of the first job, or UTC. */
  readonly zone: string;
  /** A run and a workflow run of the first job. */
  readonly run?: string;
  readonly workflow?: string;
  /** The type of that run. */
  readonly runType?: string;
  /** The remedy of a cluster problem. */
  readonly advice?: string;
  /** For discarded runs: the command that restores or lists them. */
  readonly command?: string;
  /** The host that all of its jobs call, if they are HTTP jobs. */
  readonly host?: string;
  /** Jobs that failed only now and then now fail most of their runs, or `percent` of them. */
  readonly isEscalated?: true;
  /** The share of the first job's recent runs that failed with this error, if others succeeded. */
  readonly percent?: number;
  /** Runs of its backlog have missed their own `start_within`. */
  readonly hasExpiries?: true;
}

/** The failed runs of an ended incident's jobs. */
export interface Leftovers {
  readonly kept: number;
  /** Since the jobs were created. */
  readonly dropped: number;
}

/** While the incident is open, `jobs` and `names` are those that have the problem at the time of the report. */
export interface IncidentChange extends Incident {
  readonly change: 'opened' | 'updated' | 'repeated' | 'resolved';
  /** The problem of these jobs began and ended since the recipient's previous message. */
  readonly isPast?: true;
  /** When the problem of these jobs began, which may be later than the incident. */
  readonly firstMs?: number;
  /** Those of the jobs that have joined since the previous message. */
  readonly joined?: Pick<Incident, 'jobs' | 'names'>;
  /** Further jobs, which have joined and recovered since the previous message. */
  readonly recovered?: Pick<Incident, 'jobs' | 'names'>;
  /** Examples of the jobs' other errors. */
  readonly otherCauses?: readonly string[];
  /** When it was first found to be gone. */
  readonly endedMs?: number;
  /** Why its end is no recovery, such as `the job is paused` or `2 of the jobs have another incident`. */
  readonly caveat?: string;
  readonly leftovers?: Leftovers;
  /** The runs of these jobs that have missed their own `start_within` during the incident. Absent if there are none. */
  readonly expired?: { readonly count: number; readonly sinceMs: number };
  /** The description of its only job. Looked up when the report is sent, and never stored with it. */
  readonly description?: string;
}

/** People get all changes in one report, and programs one report for each change. */
export interface IncidentReport {
  readonly id: string;
  readonly atMs: number;
  /** Most urgent first; at most `CHANGES_MAX`. */
  readonly changes: readonly IncidentChange[];
  /** The numbers of further changes. */
  readonly omitted: { readonly open: number; readonly resolved: number };
  /** The number of the recipient's incidents that are open after these changes. */
  readonly open: number;
}

export const NAMES_MAX = 50;
export const CHANGES_MAX = 50;
