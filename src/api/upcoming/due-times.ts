/** Counts one schedule's times in a window without listing them, so a job that is due every second costs little. */
import { type FireSource, lastRunMs } from '../../jobs/schedule/catch-up.ts';
import { countInstants, nextInstant } from '../../jobs/schedule/next.ts';
import { type Verdict, verdictAt } from '../../jobs/schedule/timeline.ts';

/** Yields after each step, so that the caller can limit the work and let other requests run. */
export type Walk<Result> = Generator<undefined, Result>;

/** The times after `afterMs`, up to and including `untilMs`. */
export interface DueRange {
  readonly afterMs: number;
  readonly untilMs: number;
  /** The runs that `max_runs` allows after the source's cursor; may be infinite. */
  readonly runs: number;
  /** Times that are at most this far apart form one period; may be infinite. */
  readonly gapMs: number;
}

interface Period {
  readonly firstMs: number;
  lastMs: number;
  count: number;
}

export interface DueTimes {
  readonly count: number;
  readonly periods: readonly Readonly<Period>[];
  readonly skipped: Readonly<Partial<Record<Verdict, number>>>;
}

export function* dueTimes(source: FireSource, { afterMs, untilMs, runs, gapMs }: DueRange): Walk<DueTimes> {
  const { schedule, context, cursorMs } = source;
  const periods: Period[] = [];
  const skipped: Partial<Record<Verdict, number>> = {};
  let runsLeft = runs;
  // Runs before the window also count towards `max_runs`.
  let firstMs = nextInstant(schedule, context, Number.isFinite(runs) ? Math.min(cursorMs, afterMs) : afterMs);
  while (firstMs !== null && firstMs <= untilMs) {
    const { verdict, untilMs: changeMs } = runsLeft === 0 ? EXPIRED : verdictAt(source, firstMs);
    const isInWindow = firstMs > afterMs;
    let toMs = Math.min(changeMs, isInWindow ? untilMs : afterMs);
    if (verdict === 'runs')
      toMs = lastRunMs(source, { fromMs: firstMs - 1, toMs: Math.min(toMs, firstMs + gapMs), runs: runsLeft });
    const { count, lastMs } = countInstants(schedule, context, firstMs - 1, toMs);
    if (verdict === 'runs') runsLeft -= count;
    if (isInWindow && verdict === 'runs') extend(periods, { firstMs, lastMs: lastMs ?? firstMs, count }, gapMs);
    else if (isInWindow) skipped[verdict] = (skipped[verdict] ?? 0) + count;
    firstMs = nextInstant(schedule, context, toMs);
    yield;
  }
  return { count: periods.reduce((sum, { count }) => sum + count, 0), periods, skipped };
}

const EXPIRED = { verdict: 'expired', untilMs: Number.POSITIVE_INFINITY } as const;

function extend(periods: Period[], added: Period, gapMs: number): void {
  const last = periods.at(-1);
  if (last === undefined || added.firstMs - last.lastMs > gapMs) periods.push(added);
  else Object.assign(last, { lastMs: added.lastMs, count: last.count + added.count });
}
