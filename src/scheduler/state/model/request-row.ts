/** The rows that remember responses, so that a repeated request gets the same one (`core/idempotency.ts`). */

import type { JobChange, Refusal, VerbatimResult } from './intent.ts';
import type { JobView } from './views.ts';

export interface StoredJob {
  readonly uid: string;
  readonly name: string;
  readonly change: JobChange;
}

/** A stored response: `request/<scope>` answers client retries, and `request/<call id>` holds a refusal. */
export interface RequestRow {
  readonly type: 'request';
  readonly bodyHash: string;
  /** Cluster time at which the row was appended to the expiry list. */
  readonly atMs: number;
  /** Cluster time of the request or of the end of its runs, if different. */
  readonly calledMs?: number;
  /** In a producer's row: the number of the request that this is the response to. */
  readonly sequence?: number;
  /** For a caller's own key: the active runs of all parts of the request. A batch or backfill counts as one. */
  readonly open?: number;
  /** The scopes of the request's later parts, whose rows have `isPart` and are deleted with this one. */
  readonly parts?: readonly string[];
  readonly isPart?: true;
  /** The row is out of the expiry list, while its runs are active or as a later part. */
  readonly isAside?: true;
  /** Scope of the next row in the expiry list. */
  readonly newer: string | null;
  readonly answer:
    | { readonly type: 'job'; readonly uid: string; readonly name: string; readonly isNew: boolean }
    /** Null for a job that was not saved. */
    | { readonly type: 'jobs'; readonly jobs: readonly (StoredJob | null)[] }
    /** The job's rows are gone, so the response includes its view. */
    | { readonly type: 'deleted'; readonly job: JobView }
    /** `callId` is that of the request that created the run; resending it is not a repeat. */
    | { readonly type: 'run'; readonly run: string; readonly callId?: string; readonly subjectHash?: string }
    | {
        readonly type: 'runs';
        readonly batch: string;
        readonly runs: readonly (
          | { readonly type: 'run'; readonly run: string; readonly isRepeated?: true }
          | Refusal
        )[];
      }
    | { readonly type: 'settings' }
    | { readonly type: 'pauses' }
    | { readonly type: 'limits' }
    | VerbatimResult;
}
