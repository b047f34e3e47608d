/** The kinds of runs that `queue purge` cancels: all active runs without a running attempt. */
export const PURGED_KINDS = ['waiting', 'delayed', 'retrying'] as const;
export type PurgedKind = (typeof PURGED_KINDS)[number];
