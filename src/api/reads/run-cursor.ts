/** The run list's sections, in order: delayed (only on request), active (`open`, `backlog`) and finished (`ended`). */
export const RUN_LISTS = ['delayed', 'open', 'backlog', 'ended'] as const;

export interface RunCursor {
  readonly list: (typeof RUN_LISTS)[number];
  /** Zero-padded sort key: a time in ms, or a position in one job's list. */
  readonly at: string;
  readonly run: string;
}
