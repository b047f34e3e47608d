/**
 * The mutation runner. It applies one mutant at a time to a copy of the build, and lists those that the tests miss. The mode
 * selects the mutants and their tests: see `test/planted/README.md`. Run it from the project's root.
 */
import { BuiltCopy } from './built-copy.ts';
import type { Mode, Plan } from './mode.ts';
import { type Options, readOptions } from './options.ts';
import { planChaos, planPlanted } from './planted-mode.ts';
import { planRandom } from './random-mode.ts';
import { planSimulator } from './simulator-mode.ts';

const PLANNERS: Record<Mode, (options: Options) => Plan | Promise<Plan>> = {
  random: planRandom,
  simulator: planSimulator,
  planted: planPlanted,
  chaos: planChaos,
};

const options = readOptions();
const plan = await PLANNERS[options.mode](options);
if (options.list) for (const { name } of plan.mutants) console.log(name);
else process.exitCode = (await run(plan)) ? 0 : 1;

/** Returns whether enough mutants were killed. */
async function run({ mutants, killsMin = mutants.length, summary }: Plan): Promise<boolean> {
  const copies = mutants.slice(0, options.jobs).map((_, number) => new BuiltCopy(process.cwd(), number));
  const close = () => Promise.all(copies.map((copy) => copy.close()));
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => close().then(() => process.exit(130)));
  const pending = mutants.values();
  const survivors: string[] = [];
  let done = 0;
  const work = async (copy: BuiltCopy): Promise<void> => {
    for (const { name, test } of pending) {
      const startMs = performance.now();
      const { isKilled, detail } = await test(copy);
      const seconds = Math.round((performance.now() - startMs) / 1_000);
      done += 1;
      console.log(
        `[${done}/${mutants.length}] ${isKilled ? 'killed' : 'SURVIVED'}  ${name}  (${detail})  ${seconds} s`,
      );
      if (!isKilled) survivors.push(`  ${name}  (${detail})`);
    }
  };
  try {
    await Promise.all(copies.map(work));
  } finally {
    await close();
  }
  const kills = done - survivors.length;
  console.log(`\n${kills} of ${done} mutants were killed, ${killsMin} required. ${summary}`);
  if (survivors.length > 0) console.log(`\nSurvived:\n${survivors.join('\n')}`);
  return kills >= killsMin;
}
