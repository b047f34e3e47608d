/** Finds the end of a schedule that is limited by `max_runs`. */
import type { FireSource } from './catch-up.ts';
import { countInstants } from './next.ts';
import { stretchesOf } from './timeline.ts';

interface Left {
  readonly fromMs: number;
  readonly toMs: number;
  /** The number of runs still allowed after `fromMs`; may be infinite. */
  readonly runs: number;
}

/** Returns the time (at most `toMs`) at which `max_runs` ends the schedule. Bisects, so it counts about 40 times. */
export function lastRunMs(source: FireSource, { fromMs, toMs, runs }: Left): number {
  const isEnough = (untilMs: number) => countRuns(source, fromMs, untilMs) <= runs;
  if (runs === Number.POSITIVE_INFINITY || toMs <= fromMs || isEnough(toMs)) return toMs;
  let [low, high] = [fromMs, toMs];
  while (high - low > 1) {
    const middle = low + Math.floor((high - low) / 2);
    if (isEnough(middle)) low = middle;
    else high = middle;
  }
  return low;
}

function countRuns(source: FireSource, fromMs: number, toMs: number): number {
  const { schedule, context } = source;
  return stretchesOf(source, fromMs, toMs)
    .filter(({ verdict }) => verdict === 'runs')
    .reduce((sum, stretch) => sum + countInstants(schedule, context, stretch.fromMs, stretch.toMs).count, 0);
}
