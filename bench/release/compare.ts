/** Measures every load, and repeats those whose verdict is not yet clear. */
import { FAILURE_ROUNDS_MIN, isClear, type Round, regressions } from './verdict.ts';

export interface Comparison {
  readonly loads: readonly string[];
  /** The minimum for each load, if the budget allows it. */
  readonly rounds: number;
  /** After this time, only the rounds that a verdict requires are started. */
  readonly budgetMs: number;
  readonly elapsedMs: () => number;
  readonly isLateness: (load: string) => boolean;
  readonly measure: (load: string, round: number) => Promise<Round>;
}

export interface LoadResult {
  readonly load: string;
  readonly rounds: Round[];
}

const EXTRA_ROUNDS_MAX = 8;

export async function compare(comparison: Comparison): Promise<readonly LoadResult[]> {
  const results = comparison.loads.map((load): LoadResult => ({ load, rounds: [] }));
  for (let round = 0; round < comparison.rounds + EXTRA_ROUNDS_MAX; round += 1)
    for (const result of results)
      if (needsRound(comparison, result)) result.rounds.push(await comparison.measure(result.load, round));
  return results;
}

function needsRound(comparison: Comparison, { load, rounds }: LoadResult): boolean {
  const isLateness = comparison.isLateness(load);
  if (comparison.elapsedMs() >= comparison.budgetMs)
    return rounds.length < FAILURE_ROUNDS_MIN && regressions(rounds, isLateness).length > 0;
  return rounds.length < comparison.rounds || !isClear(rounds, isLateness);
}
