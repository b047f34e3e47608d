/** Row types of the audit log and of job versions. */

import type { Attributed } from '../../../jobs/caller.ts';
import type { ShortJob } from '../../../jobs/job.ts';
import type { Pause } from '../../../jobs/pause.ts';
import type { StreamCursor } from '../../../jobs/runs/stream-cursor.ts';
import type { StreamLedger } from '../../../jobs/runs/stream-ledger.ts';
import type { Json } from '../../../jobs/values/field-types.ts';
import type { KeptStatistics } from './statistics-rows.ts';

/** Maximum rows per list. The lists are separate so that frequent runs cannot push out changes. */
export const AUDIT_MAX = { change: 100_000, run: 200_000, refusal: 50_000 } as const;

export type AuditList = keyof typeof AUDIT_MAX;
export const AUDIT_LISTS = Object.keys(AUDIT_MAX) as readonly AuditList[];

/** The fields of a changed object before or after the change. Never contains a secret. */
export type AuditedFields = Readonly<Record<string, Json | undefined>>;

/** `audit/<list>/<n>`. */
export interface AuditRow extends Attributed {
  readonly type: 'audit';
  readonly index: number;
  /** Cluster time. */
  readonly atMs: number;
  /** An API operation name. */
  readonly operation: string;
  /** Name of the affected job, node, limit etc., or ''. */
  readonly about: string;
  /** Absent if the object did not exist, and for jobs, whose versions hold the values. */
  readonly before?: AuditedFields;
  readonly after?: AuditedFields;
  /** The changed fields of a job. Executor options appear as `executorConfig.<option>`. */
  readonly fields?: readonly string[];
  readonly run?: string;
  /** Number of refused requests summarised by this row. */
  readonly count?: number;
}

interface ListEnds {
  /** Rows are numbered from `first` to `next` (exclusive). */
  readonly first: number;
  readonly next: number;
  /** Cluster time of the first row. */
  readonly sinceMs: number;
}

/** The bounds of each list, stored in the cluster-wide `MetaRow`. */
export type AuditCounts = Readonly<Partial<Record<AuditList, ListEnds>>> & {
  /** The current rate-limit window for refusals, in cluster time. */
  readonly minute?: {
    readonly untilMs: number;
    readonly noted: number;
    /** Number of the row that counts the excess refusals, or null if there are none. */
    readonly sum: number | null;
  };
};

/** An audit record that is not derived from changed rows, such as a refused request or a membership change. */
export interface AuditNote extends Attributed, Pick<AuditRow, 'before' | 'after'> {
  readonly operation: string;
  readonly about: string;
  readonly isRefused?: true;
  /** Number of refusals that this note summarises. */
  readonly count?: number;
}

/** The entry that made a change, and its author. */
export interface ChangeStamp extends Attributed {
  readonly index: number;
  /** Cluster time. */
  readonly atMs: number;
}

/** What a deleted job gets back with its definition. Absent in rows stored before level 17. */
export interface JobRemains {
  /** Its own pause. A shared one outlasts the deletion. */
  readonly pause?: Pause;
  /** The pauses of single run types. Absent if there are none. */
  readonly typePauses?: readonly Pause[];
  readonly stream?: { readonly cursor: StreamCursor; readonly ledger: StreamLedger | null };
  /** It gets the statistics of the jobs of its name that were deleted since this time. */
  readonly statisticsSinceMs?: number;
}

export interface WithRemains {
  /** Set by the restore of a version. A list of jobs does not support it. */
  readonly remains?: JobRemains;
}

export interface DeletionStamp extends ChangeStamp, Omit<JobRemains, 'statisticsSinceMs'> {
  /** The oldest scheduled time that was due but had no outcome yet, for example because of jitter. */
  readonly dueMs?: number;
  /** With `stream`: the active runs and kept failures. Their messages precede the position, so they are not read again. */
  readonly owedRuns?: number;
  /** The job had a stream, but no position in it yet. */
  readonly isStreamUnread?: true;
  /** Until the deletion is undone. */
  readonly statistics?: KeptStatistics;
}

/** `version/<name>/<n>`: an earlier definition of a job. */
export interface VersionRow extends ChangeStamp {
  readonly type: 'version';
  readonly job: ShortJob;
  /** Set if this version ended with the job's deletion. */
  readonly deleted?: DeletionStamp;
}

/** `versions/<name>`: retained versions are numbered from `first` to `next` (exclusive). */
export interface VersionsRow {
  readonly type: 'versions';
  readonly first: number;
  readonly next: number;
}
