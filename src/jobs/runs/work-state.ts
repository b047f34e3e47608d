/** The states of a unit of work: a scheduled time, or an accepted request. */

export const WORK_STATES = ['owed', 'in-progress', 'done', 'dismissed'] as const;
export type WorkState = (typeof WORK_STATES)[number];

export interface Work {
  readonly state: WorkState;
  /** The run that decides the state, if known. Retention may have removed it. */
  readonly run?: string;
  /** The backfill that has yet to start that run. */
  readonly backfill?: string;
}

/** Whether a further run would repeat the work. */
export function isClaimed({ state }: Work): boolean {
  return state === 'done' || state === 'in-progress';
}

/** For example, `repaired by 0-5-b1`. */
export function describeRepair({ state, run, backfill }: Work): string {
  if (state === 'dismissed') return state;
  if (state === 'owed') return run === undefined ? 'open' : `open, see ${run}`;
  return `${state === 'done' ? 'repaired' : 'being repaired'} by ${run ?? (backfill === undefined ? 'a backfill' : `backfill ${backfill}`)}`;
}

/** The message of the refusal that `missing` causes. The command line recognises it. */
export const NOT_MISSING = {
  reason: 'time-not-missing',
  message: 'the time is no longer missing: it is done or in progress',
} as const;
