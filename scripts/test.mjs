// Runs the built tests in parallel processes: `node scripts/test.mjs [--unit | --changed | --ci | --all] [--long] [WORD…]`.
// An option selects files (`testing/selection.mjs`), and words keep those whose path contains one of them. `--long` runs the tests
// at full length. If the environment variable CI is set, an unexpected skip fails the run.
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { changedFiles, Imports } from './affected.mjs';
import { laneOf, slowestFirst } from './testing/file-lanes.mjs';
import { runInLanes, WIDTH } from './testing/lanes.mjs';
import { requiredTests } from './testing/recipes.mjs';
import { Report } from './testing/report.mjs';
import { isUnit, SELECTIONS } from './testing/selection.mjs';
import { buildTestBundle } from './testing/test-bundle.mjs';

const OPTIONS = ['--unit', '--changed', '--ci', '--all'];
/** Keeps the full output of each process, with the time of each test. */
const OUTPUT = '.build/test-output';
const MINUTES_MAX = 10;
const LONG_MINUTES_MAX = 45;
/** The unit tests of a top-level folder share a process, because most take less time than loading and compiling their code. */
const FILES_PER_PROCESS = { quick: 85, all: 20, long: 20 };
/** Two processes run this many unit tests within a minute. */
const CHANGED_MAX = 60;

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const args = process.argv.slice(2);
const patterns = args.filter((arg) => !arg.startsWith('--'));
const [option, ...extraOptions] = args.filter((arg) => arg.startsWith('--') && arg !== '--long');
if (extraOptions.length > 0 || ![...OPTIONS, undefined].includes(option))
  fail(`expected only --long and at most one of ${OPTIONS.join(', ')}`);
if (!existsSync('dist/test')) fail('dist/test is missing; run `npm run build` first');
const size = args.length === 0 ? 'quick' : args.includes('--long') ? 'long' : 'all';

const names = selectedTests()
  .filter((name) => patterns.length === 0 || patterns.some((pattern) => `${name}.test`.includes(pattern)))
  .sort()
  .sort(slowestFirst);
if (names.length === 0) fail(`no test file matches ${patterns.join(' ')}`);

const startedMs = performance.now();
// Bundling takes seconds, which does not pay for one file after an edit, or for unit tests, few of which start a node.
const isEditLoop = option === '--changed' || (names.length === 1 && args.length === patterns.length);
if (!isEditLoop && !names.every(isUnit)) process.env.CARILLON_TEST_MAIN = await buildTestBundle();
// Tests start thousands of short processes.
process.env.NODE_COMPILE_CACHE ??= resolve('.build/compile-cache');
// Without keys, the AWS SDK would ask the machine's metadata service for a role.
process.env.AWS_EC2_METADATA_DISABLED = 'true';
const groups = groupsOf(names);
const report = new Report({ groupCount: groups.length, isStrict: Boolean(process.env.CI) });
const run = async (group, options) => report.add(await runGroup(group, options));
const isAlone = ([name]) => laneOf(name, size) === 'alone';
const mostlyWaits = ([name]) => WIDTH > 1 && laneOf(name, size) === 'waiting';
const onlyComputes = (group) => group.every((name) => laneOf(name, size) === 'computing');
const parallel = groups.filter((group) => !isAlone(group));
await runInLanes(parallel, { width: WIDTH, run, mostlyWaits, onlyComputes });
await runInLanes(groups.filter(isAlone), { width: 1, run });
console.log(`\n${names.length} files in ${((performance.now() - startedMs) / 1000).toFixed(1)} s`);
process.exitCode = report.finish() ? 0 : 1;

function selectedTests() {
  const all = readdirSync('dist/test', { recursive: true }).flatMap((file) => /^(.+)\.test\.js$/.exec(file)?.[1] ?? []);
  // The tests at the top of `test/` read all sources and pages, so any change may concern them.
  if (option === '--changed') return [...all.filter((name) => !name.includes('/') && isUnit(name)), ...nearestTests()];
  if (option !== undefined) return all.filter(SELECTIONS[option.slice(2)]);
  if (patterns.length === 0) return all.filter(SELECTIONS.quick);
  // These boot machines, so a word such as `upgrade` must not select them.
  return all.filter((name) => !name.startsWith('systemd/') || patterns.some((arg) => arg.startsWith('systemd/')));
}

function nearestTests() {
  const changed = changedFiles('.');
  const importers = new Imports('.').testsOf(changed).filter((name) => name.includes('/') && isUnit(name));
  const affectedTests = [...new Set([...requiredTests(changed), ...importers])];
  if (affectedTests.length > CHANGED_MAX)
    console.log(`the change affects ${affectedTests.length} test files; running the nearest ${CHANGED_MAX}`);
  return affectedTests.slice(0, CHANGED_MAX);
}

function groupsOf(sorted) {
  const groups = [];
  const currentGroups = new Map();
  for (const name of sorted) {
    const folder = name.slice(0, name.indexOf('/') + 1);
    const group = isUnit(name) ? currentGroups.get(folder) : undefined;
    if (group !== undefined && group.length < FILES_PER_PROCESS[size]) {
      group.push(name);
      continue;
    }
    groups.push([name]);
    if (isUnit(name)) currentGroups.set(folder, groups.at(-1));
  }
  return groups;
}

/** Does not use `node --test`, so that the output is complete even if the process dies. */
function runGroup(group, { isBackground = false } = {}) {
  const startedMs = performance.now();
  const minutesMax = isBackground || size === 'long' || !SELECTIONS.all(group[0]) ? LONG_MINUTES_MAX : MINUTES_MAX;
  const files = group.map((name) => resolve(`dist/test/${name}.test.js`));
  const program = files.length === 1 ? files : ['scripts/testing/test-files.mjs', ...files];
  // The offset makes it unlikely that two test runs on one machine use the same ports.
  const portBlock = process.pid + groups.indexOf(group);
  const [command, ...words] = [...(isBackground ? ['nice', '-n', '19'] : []), process.execPath];
  const child = spawn(command, [...words, '--test-reporter=tap', ...program], {
    env: { ...process.env, CARILLON_TEST_SIZE: size, CARILLON_TEST_GROUP: String(portBlock) },
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: minutesMax * 60_000,
    killSignal: 'SIGKILL',
  });
  const chunks = [];
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', (text) => chunks.push(text));
  child.on('error', (error) => chunks.push(`${error.message}\n`));
  return new Promise((resolve) => {
    child.on('close', (code, signal) => {
      const error = child.killed ? `not finished after ${minutesMax} minutes` : (signal ?? `exit code ${code}`);
      const output = chunks.join('');
      mkdirSync(OUTPUT, { recursive: true });
      writeFileSync(`${OUTPUT}/${group[0].replaceAll('/', '.')}.tap`, output);
      resolve({ group, output, error: code === 0 ? undefined : error, ms: performance.now() - startedMs });
    });
  });
}

function fail(message) {
  console.error(`test: ${message}`);
  process.exit(2);
}
