/** Tests the bugs of `planted/bugs.ts` against their directed tests, or against the chaos run. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { ALL_BUGS, BUGS, type Bug } from '../planted/bugs.ts';
import { failedAssertion, hasPassed, violatedRules } from '../planted/verdicts.ts';
import type { BuiltCopy, RunResult } from './built-copy.ts';
import type { Plan, Verdict } from './mode.ts';
import { fail, type Options } from './options.ts';

const CHAOS_KILLS_MIN = 7;
const TIMEOUT = { timeoutMs: 10 * 60_000 };
const OUTPUT = '.build/planted-output';

export function planPlanted({ names }: Options): Plan {
  const bugs = select(ALL_BUGS, names);
  const baselines = new Map<string, Promise<string>>();
  return planOf(bugs, async (copy, { name, changes, test: { file, title } }) => {
    const titles = bugs.filter(({ test }) => test.file === file).map(({ test }) => test.title);
    const baseline = baselines.get(file) ?? saveOutput(file.replaceAll('/', '.'), copy.runTests(file, titles, TIMEOUT));
    baselines.set(file, baseline);
    if (!hasPassed(await baseline, title)) return { isKilled: false, detail: `${file} does not pass without the bug` };
    const failure = failedAssertion(
      await saveOutput(name, copy.runTests(file, [title], { ...TIMEOUT, changes })),
      title,
    );
    return { isKilled: failure !== undefined, detail: `${file}: ${failure?.slice(0, 100) ?? 'no assertion failed'}` };
  });
}

export function planChaos({ names }: Options): Plan {
  const plan = planOf(select(BUGS, names), async (copy, { name, changes }) => {
    const run = copy.runTests('chaos/chaos', [], { ...TIMEOUT, changes, env: { CARILLON_TEST_SIZE: 'all' } });
    const rules = violatedRules(await saveOutput(`${name}.chaos`, run));
    return { isKilled: rules.length > 0, detail: rules.join(', ') || 'no violation' };
  });
  return names.length === 0 ? { ...plan, killsMin: CHAOS_KILLS_MIN } : plan;
}

function select(bugs: readonly Bug[], names: readonly string[]): readonly Bug[] {
  if (names.length === 0) return bugs;
  return names.map((name) => bugs.find((bug) => bug.name === name) ?? fail(`unknown bug ${name}`));
}

function planOf(bugs: readonly Bug[], test: (copy: BuiltCopy, bug: Bug) => Promise<Verdict>): Plan {
  const mutants = bugs.map((bug) => ({ name: bug.name, test: (copy: BuiltCopy) => test(copy, bug) }));
  return { mutants, summary: `The output is in ${OUTPUT}.` };
}

async function saveOutput(label: string, run: Promise<RunResult>): Promise<string> {
  const { output } = await run;
  mkdirSync(OUTPUT, { recursive: true });
  writeFileSync(`${OUTPUT}/${label}.tap`, output);
  return output;
}
