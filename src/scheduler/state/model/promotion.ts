/** The request and the result of "run now", which promotes runs: it ends their delay or backoff early. */

export const PROMOTED_KINDS = ['delayed', 'retrying'] as const;

export interface PromoteRuns {
  /** The job's name. */
  readonly name: string;
  /** One run, in place of the filters, which only 0.17 sends. */
  readonly run?: string;
  readonly only?: (typeof PROMOTED_KINDS)[number];
  /** The error group of the last attempt. */
  readonly group?: string;
  /** A deduplication key or a concurrency key. */
  readonly key?: string;
  readonly cursor?: PromotionCursor;
}

export interface PromotionCursor {
  /** When the first entry was applied. Later runs and attempts are not selected, so no run is promoted twice. */
  readonly sinceMs: number;
  /** The earliest due time that keeps a run behind those that were already promoted. */
  readonly floorMs: number;
  /** The last entry visited in the job's timers. */
  readonly after: string;
}

export interface Promoted {
  readonly type: 'promoted';
  readonly runs: number;
  readonly next: PromotionCursor | null;
}
