/** The sections of the run list, in order: delayed (only on request), active, finished. */
export const RUN_LISTS = ['delayed', 'open', 'ended'] as const;

/** A cursor into the list of all runs. The next page starts after this run. */
export interface RunCursor {
  readonly list: (typeof RUN_LISTS)[number];
  /** Zero-padded sort key: a time in ms, or a position in one job's list. */
  readonly at: string;
  readonly run: string;
}
