/** Tests random mutations against the unit tests that cover them, nearest first. */
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import type { Profiler } from 'node:inspector';
import { join } from 'node:path';
import { importScript } from '../runner/script.ts';
import type { BuiltCopy } from './built-copy.ts';
import { drawMutations, type Mutation } from './draw.ts';
import type { Plan, Verdict } from './mode.ts';
import type { Options } from './options.ts';

/** The duration of a test file without a mutant, and the coverage of each of its processes and threads. */
interface Baseline {
  readonly ms: number;
  readonly scripts: readonly Profiler.ScriptCoverage[];
}

/** Every importing test covers a file's top-level tables, so stop after a mutant has survived this many test files. */
const TESTS_MAX = 30;
const BASELINE_MS_MAX = 60_000;
const baselines = new Map<string, Promise<Baseline>>();

export async function planRandom(options: Options): Promise<Plan> {
  const { mutations, summary } = await drawMutations(options);
  const [{ Imports }, { isUnit }] = await Promise.all([importScript('../affected'), importScript('selection')]);
  const imports = new Imports('.');
  const mutants = mutations.map((mutation) => {
    const tests: string[] = imports.testsOf([`src/${mutation.change.file}`]).filter(isUnit);
    return {
      name: mutation.name,
      test: (copy: BuiltCopy) => runCovering(copy, mutation, tests.slice(0, options.tests)),
    };
  });
  return { mutants, summary };
}

async function runCovering(copy: BuiltCopy, mutation: Mutation, tests: readonly string[]): Promise<Verdict> {
  let passedCount = 0;
  for (const test of tests) {
    if (passedCount === TESTS_MAX) break;
    const baseline = baselines.get(test) ?? runBaseline(copy, test);
    baselines.set(test, baseline);
    const { ms, scripts } = await baseline;
    if (!scripts.some((script) => covers(script, mutation))) continue;
    // A mutation can make a test hang.
    const { status } = await copy.runTests(test, [], { changes: [mutation.change], timeoutMs: 10_000 + 5 * ms });
    if (status !== 0) return { isKilled: true, detail: status === 'timeout' ? `${test} timed out` : test };
    passedCount += 1;
  }
  const detail = passedCount === 0 ? 'not covered by the nearest unit tests' : `covered by ${passedCount} test files`;
  return { isKilled: false, detail };
}

async function runBaseline(copy: BuiltCopy, test: string): Promise<Baseline> {
  const folder = join(copy.folder, '.build/coverage');
  mkdirSync(folder, { recursive: true });
  const { status, ms } = await copy.runTests(test, [], {
    timeoutMs: BASELINE_MS_MAX,
    env: { NODE_V8_COVERAGE: folder },
  });
  if (status !== 0) console.log(`${test} fails without a mutation and is skipped.`);
  const scripts = status === 0 ? readdirSync(folder).flatMap((name) => readCoverage(join(folder, name))) : [];
  rmSync(folder, { recursive: true });
  return { ms, scripts: scripts.filter(({ url }) => url.includes('/dist/src/')) };
}

function readCoverage(file: string): Profiler.ScriptCoverage[] {
  try {
    return JSON.parse(readFileSync(file, 'utf8')).result;
  } catch {
    // A child process was killed while writing its coverage.
    return [];
  }
}

/** V8's coverage ranges are nested, and the innermost one applies. */
function covers({ url, functions }: Profiler.ScriptCoverage, { change, start }: Mutation): boolean {
  if (!url.endsWith(`/dist/src/${change.file}`)) return false;
  const sizeOf = ({ startOffset, endOffset }: Profiler.CoverageRange): number => endOffset - startOffset;
  const enclosing = functions
    .flatMap(({ ranges }) => ranges)
    .filter(({ startOffset, endOffset }) => startOffset <= start && start < endOffset)
    .sort((left, right) => sizeOf(right) - sizeOf(left));
  return (enclosing.at(-1)?.count ?? 0) > 0;
}
