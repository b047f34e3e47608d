/** Tests the bugs of `sim/bugs/`. Each must be caught within its seed budget, by a seed that passes without the bug. */
import { literalChange } from '../helpers/mutant-build.ts';
import type { PlantedBug } from '../sim/bugs/patch.ts';
import { PLANTED_BUGS } from '../sim/bugs/planted-bugs.ts';
import type { BuiltCopy, RunOptions } from './built-copy.ts';
import type { Plan, Verdict } from './mode.ts';
import { fail, type Options } from './options.ts';

type Search = Pick<Options, 'from' | 'events'>;
type Failure = { readonly seed: number; readonly violation: string } | null;

const PROGRESS_SEEDS = 50;
/** Results without a bug, by arguments. The same few seeds catch most bugs. */
const baselines = new Map<string, Promise<Failure>>();

export function planSimulator({ names, only = '', seeds, from, events }: Options): Plan {
  if (names.length > 0) fail(`unexpected argument '${names[0]}'`);
  // Start with the bugs that are caught quickly, for early results.
  const mutants = PLANTED_BUGS.filter(({ name }) => name.includes(only))
    .sort((left, right) => left.seedsMax - right.seedsMax)
    .map((bug) => ({
      name: bug.reference === undefined ? bug.name : `${bug.name} [Raft bug ${bug.reference}]`,
      test: (copy: BuiltCopy) => searchSeeds(copy, { ...bug, seedsMax: seeds ?? bug.seedsMax }, { from, events }),
    }));
  if (mutants.length === 0) fail(`no bug's name contains '${only}'`);
  return { mutants, summary: `Seeds from ${from}.` };
}

export async function searchSeeds(copy: BuiltCopy, bug: PlantedBug, { from, events }: Search): Promise<Verdict> {
  const changes = [bug, ...(bug.also ?? [])].map(({ file, find, replace }) => literalChange(file, find, replace));
  const flags = `--events ${events}${bug.hasAllFields ? '' : ' --basic-jobs'}`;
  const onOutput = (text: string): void => {
    const tried = Number(/^seed (\d+):/m.exec(text)?.[1]) - from + 1;
    if (tried % PROGRESS_SEEDS === 0) console.error(`${bug.name}: not caught after ${tried} seeds`);
  };
  const end = from + bug.seedsMax;
  for (let next = from; next < end;) {
    const failure = await simulate(copy, `--from ${next} --seeds ${end - next} ${flags}`, { changes, onOutput });
    if (failure === null) return { isKilled: false, detail: `not caught by ${bug.seedsMax} seeds` };
    const args = `--from ${failure.seed} --seeds 1 ${flags}`;
    if (!baselines.has(args)) baselines.set(args, simulate(copy, args, {}));
    if ((await baselines.get(args)) === null)
      return { isKilled: true, detail: `seed ${failure.seed}, budget ${bug.seedsMax}: ${failure.violation}` };
    next = failure.seed + 1;
  }
  return { isKilled: false, detail: 'the last seed also fails without the bug' };
}

/** Runs seeds in order until one fails. */
async function simulate(copy: BuiltCopy, args: string, options: RunOptions): Promise<Failure> {
  const { status, output } = await copy.run(['dist/test/sim/main.js', ...args.split(' ')], options);
  const [, seed, violation] = /^seed (\d+) fails: (.{0,160})/m.exec(output) ?? [];
  if (status === 0) return null;
  if (status === 1 && violation !== undefined) return { seed: Number(seed), violation };
  throw new Error(`the simulation exited with status ${status}: ${output.slice(-1_000)}`);
}
