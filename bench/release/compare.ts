/** Measures both builds in alternating rounds, and repeats the loads that look worse. */
import { type Cost, type Round, regressions } from './verdict.ts';

export interface Comparison {
  readonly loads: readonly string[];
  readonly rounds: number;
  /** Rounds that would not fit are omitted, except the first of each pass. */
  readonly budgetMs: number;
  readonly elapsedMs: () => number;
  readonly isSimultaneous: (load: string) => boolean;
  readonly isLateness: (load: string) => boolean;
  readonly measure: (load: string, build: keyof Round) => Promise<Cost>;
}

export interface LoadResult {
  readonly load: string;
  /** The rounds of the first pass, and of the repeat if there was one. */
  readonly passes: Round[][];
}

/** The rest of the budget is reserved for the repeat. */
const FIRST_PASS_SHARE = 2 / 3;

export async function compare(comparison: Comparison): Promise<readonly LoadResult[]> {
  const results = comparison.loads.map((load): LoadResult => ({ load, passes: [] }));
  await addPass(comparison, results, FIRST_PASS_SHARE * comparison.budgetMs);
  const suspects = results.filter(({ load, passes }) => regressions(passes, comparison.isLateness(load)).length > 0);
  await addPass(comparison, suspects, comparison.budgetMs);
  return results;
}

async function addPass(comparison: Comparison, results: readonly LoadResult[], endMs: number): Promise<void> {
  const { rounds, elapsedMs } = comparison;
  for (const { passes } of results) passes.push([]);
  for (let round = 0; round < rounds; round += 1) {
    const startMs = elapsedMs();
    for (const { load, passes } of results)
      passes.at(-1)?.push(await measureRound(comparison, load, passes.flat().length));
    const roundMs = elapsedMs() - startMs;
    if (elapsedMs() + roundMs > endMs) return;
  }
}

async function measureRound({ measure, isSimultaneous }: Comparison, load: string, round: number): Promise<Round> {
  if (isSimultaneous(load)) {
    const [release, current] = await Promise.all([measure(load, 'release'), measure(load, 'current')]);
    return { release, current };
  }
  return round % 2 === 0
    ? { release: await measure(load, 'release'), current: await measure(load, 'current') }
    : { current: await measure(load, 'current'), release: await measure(load, 'release') };
}
