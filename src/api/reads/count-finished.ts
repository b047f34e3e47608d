/** Counts finished runs per time step, using the index of runs by finish time. */
import type { StartsRange } from './count-starts.ts';
import type { DiskReader } from './disk-reader.ts';
import { endedRuns, jobMatcher } from './list-runs.ts';

export interface FinishedCount {
  readonly succeeded: number;
  readonly failed: number;
}

/** Only this many of the newest runs are counted. */
const RUNS_MAX = 1_000_000;

export async function countFinished(
  reader: DiskReader,
  { fromMs, stepMs, steps, fits }: StartsRange,
): Promise<readonly FinishedCount[]> {
  const counts = Array.from({ length: steps }, () => ({ succeeded: 0, failed: 0 }));
  const isOfWantedJob = jobMatcher(reader, { metadata: {}, text: '', fits });
  let runs = 0;
  for await (const { place, state } of endedRuns(reader, {
    after: null,
    sinceMs: fromMs,
    untilMs: null,
    states: null,
  })) {
    const count = isOfWantedJob(place.run) ? counts[Math.floor((Number(place.at) - fromMs) / stepMs)] : undefined;
    if (count !== undefined && state === 'succeeded') count.succeeded += 1;
    else if (count !== undefined && (state === 'failed' || state === 'partially-failed')) count.failed += 1;
    runs += 1;
    if (runs === RUNS_MAX) break;
  }
  return counts;
}
