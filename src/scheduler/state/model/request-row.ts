/** The stored response that makes a repeated request idempotent. */
import type { JobChange, Refusal } from './intent.ts';
import type { RestoreProgress } from './restore-types.ts';
import type { JobView } from './views.ts';

/** One job of a `put-jobs` response. */
export interface StoredJob {
  readonly uid: string;
  readonly name: string;
  readonly change: JobChange;
}

/**
 * `request/<scope>`: the response for repeats. `request/<call id>`: the refusal for a server's copies of the request.
 */
export interface RequestRow {
  readonly type: 'request';
  readonly bodyHash: string;
  /** Logged time at which the row was appended to the expiry list. */
  readonly atMs: number;
  /** Logged time of the request, if different. Since feature level 7. */
  readonly calledMs?: number;
  /** The row is out of the expiry list while its run is delayed. Since feature level 9. */
  readonly isAside?: true;
  /** Scope of the next row in the expiry list. */
  readonly newer: string | null;
  readonly answer:
    | { readonly type: 'job'; readonly uid: string; readonly name: string; readonly isNew: boolean }
    /** Null for a job that was not saved. */
    | { readonly type: 'jobs'; readonly jobs: readonly (StoredJob | null)[] }
    /** The job's rows are gone, so the response includes its view. */
    | { readonly type: 'deleted'; readonly job: JobView }
    /**
     * `callId` identifies the request that created the run; its copies do not count as repeats. Since feature level 9.
     */
    | { readonly type: 'run'; readonly run: string; readonly callId?: string }
    | {
        readonly type: 'runs';
        readonly batch: string;
        readonly runs: readonly (
          | { readonly type: 'run'; readonly run: string; readonly isRepeated?: true }
          | Refusal
        )[];
      }
    | { readonly type: 'settings' }
    | { readonly type: 'node'; readonly node: string; readonly name: string }
    | { readonly type: 'pauses' }
    | { readonly type: 'limits' }
    | { readonly type: 'record' }
    | { readonly type: 'noted' }
    | { readonly type: 'restore'; readonly progress: RestoreProgress }
    | Refusal;
}
