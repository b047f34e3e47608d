/** The limits and states of a backfill, which runs a job once for each of a list of past times. */

export const BACKFILL_TIMES_MAX = 10_000;
export const BACKFILL_PARALLEL_MAX = 100;
/** Per job. A further backfill is refused. */
export const ACTIVE_BACKFILLS_MAX = 5;
/** Per job, including the active ones. A further backfill replaces the oldest finished one. */
export const KEPT_BACKFILLS_MAX = 20;
/** Per time. Its workflow run shows any further ones. */
export const SKIPPED_STEPS_MAX = 10;

export const BACKFILL_STATES = ['running', 'paused', 'blocked', 'succeeded', 'failed', 'cancelled'] as const;
export type BackfillState = (typeof BACKFILL_STATES)[number];

export type BackfillCounts = Readonly<Record<'succeeded' | 'failed' | 'waiting', number>>;

/** Returns the counter for a time whose run, and workflow run if it was awaited, have these states. */
export function countedAs(runState: string, workflowState = 'succeeded'): keyof BackfillCounts {
  const state = runState === 'succeeded' ? workflowState : runState;
  return state === 'succeeded' || state === 'waiting' ? state : 'failed';
}

/** For example, `2 succeeded, 1 active, 7 not started`. */
export function describeProgress(
  counts: BackfillCounts & Readonly<Record<'active' | 'left', number>>,
  incomplete = 0,
  skipped = 0,
): string {
  const parts = [
    [counts.succeeded, 'succeeded'],
    [counts.failed, 'failed'],
    [counts.waiting, 'waiting for other parents'],
    [counts.active, 'active'],
    [counts.left, 'not started'],
    [skipped, 'no longer missing'],
    [incomplete, 'with skipped steps'],
  ] as const;
  return parts.flatMap(([count, label]) => (count === 0 ? [] : `${count} ${label}`)).join(', ');
}

/** Omits the job and the time, so that a command prints it once. */
export const RERUN_WARNING = {
  reason: 'rerun',
  message: 'a time that has already run or is in progress is run again',
} as const;

/** Keep this text while the CLI of 0.17 is supported: `job backfill --refuse-unknown` matches it. */
export const UNKNOWN_RESULT_WARNING = {
  reason: 'unknown-result',
  message:
    'work whose earlier run is no longer kept, or cannot be found, is run again, although it may already be done',
} as const;
