/** How the log, `health` and `doctor` report logged time that is ahead of the clocks. */
import { formatDuration } from '../../jobs/schedule/time/duration.ts';

/** Above what tolerated clock skew can cause. */
const AHEAD_MS_MAX = 30_000;

export const TIME_AHEAD = 'cluster time is ahead of the clocks, so no schedule, delay or retry becomes due';
export const TIME_AHEAD_REMEDY =
  "Correct the servers' clocks. If they are right, wait, or stop the cluster and run carillon cluster recover --reset-clock";

/** Returns undefined if the difference is harmless. */
export function describeTimeAhead(aheadMs: number, clocks = 'the clocks'): string | undefined {
  if (aheadMs <= AHEAD_MS_MAX) return undefined;
  return `cluster time is ${formatDuration(aheadMs - (aheadMs % 1_000))} ahead of ${clocks}`;
}
