/** Plants each bug alone, and checks that its test, or the chaos run, notices it. See `README.md`. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { exitWithUsageError, readArguments } from '../helpers/arguments.ts';
import { plantCheckout } from '../helpers/mutant-build.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { ALL_BUGS, BUGS, type Bug } from './bugs.ts';
import { failedAssertion, hasPassed, violatedRules } from './verdicts.ts';

interface Verdict {
  readonly isCaught: boolean;
  readonly detail: string;
}

const USAGE = 'node dist/test/planted/main.js [--chaos] [NAME…]';
const CHAOS_CATCHES_MIN = 7;
const TEST_MS_MAX = 10 * 60_000;
const OUTPUT = join(projectRoot(), '.build/planted-output');

const { values, positionals: names } = readArguments('planted', USAGE, {
  options: { chaos: { type: 'boolean' } },
  allowPositionals: true,
});
const candidates = values.chaos ? BUGS : ALL_BUGS;
const unknown = names.find((name) => !candidates.some((bug) => bug.name === name));
if (unknown !== undefined) exitWithUsageError('planted', USAGE, `unknown bug ${unknown}`);
const bugs = candidates.filter(({ name }) => names.length === 0 || names.includes(name));
/** The output of each test file without a bug. */
const baselines = new Map<string, string>();

let catches = 0;
for (const bug of bugs) {
  const startMs = performance.now();
  const { isCaught, detail } = await judge(bug);
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(0);
  console.log(`${isCaught ? 'caught' : 'MISSED'}  ${bug.name.padEnd(28)} ${seconds.padStart(4)} s  ${detail}`);
  if (isCaught) catches += 1;
}
const required = values.chaos && names.length === 0 ? CHAOS_CATCHES_MIN : bugs.length;
console.log(`${catches} of ${bugs.length} bugs caught, ${required} required; the output is in ${OUTPUT}`);
process.exitCode = catches >= required ? 0 : 1;

async function judge(bug: Bug): Promise<Verdict> {
  const checkout = mkdtempSync(join(tmpdir(), 'carillon-planted-'));
  try {
    await plantCheckout(checkout, bug.changes);
    return values.chaos ? judgeByChaos(bug, checkout) : judgeByTest(bug, checkout);
  } finally {
    rmSync(checkout, { recursive: true, force: true });
  }
}

function judgeByChaos({ name }: Bug, checkout: string): Verdict {
  const rules = violatedRules(runTests(`${name}.chaos`, checkout, 'chaos/chaos', []));
  return { isCaught: rules.length > 0, detail: rules.join(', ') };
}

function judgeByTest({ name, test: { file, title } }: Bug, checkout: string): Verdict {
  const titles = bugs.filter(({ test }) => test.file === file).map(({ test }) => test.title);
  const baseline = baselines.get(file) ?? runTests(file.replaceAll('/', '.'), projectRoot(), file, titles);
  baselines.set(file, baseline);
  if (!hasPassed(baseline, title)) return { isCaught: false, detail: `${file} does not pass without the bug` };
  const failure = failedAssertion(runTests(name, checkout, file, [title]), title);
  return { isCaught: failure !== undefined, detail: `${file}: ${failure?.slice(0, 100) ?? 'no assertion failed'}` };
}

/** Returns the TAP output, and saves it under `label`. Without titles, runs the whole file. */
function runTests(label: string, checkout: string, file: string, titles: readonly string[]): string {
  const patterns = titles.map((title) => `--test-name-pattern=^${title.replace(/[^\w ]/g, '\\$&')}`);
  const { stdout, stderr } = spawnSync(
    process.execPath,
    ['--test-reporter=tap', ...patterns, `dist/test/${file}.test.js`],
    {
      cwd: checkout,
      // An inherited test bundle would not contain the bug. CI runs unit tests at least at the size `quick`.
      env: {
        ...process.env,
        CARILLON_TEST_MAIN: undefined,
        CARILLON_TEST_SLOW: '1',
        CARILLON_TEST_SIZE: values.chaos ? 'all' : 'quick',
      },
      encoding: 'utf8',
      maxBuffer: 2 ** 28,
      timeout: TEST_MS_MAX,
    },
  );
  mkdirSync(OUTPUT, { recursive: true });
  writeFileSync(join(OUTPUT, `${label}.tap`), stdout + stderr);
  return stdout;
}
