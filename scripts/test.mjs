// Runs built tests, two or three processes at a time. `npm test` takes what tells soonest whether something broke, `npm run test:all`
// takes everything, `npm test -- retry raft` all of the files whose path has one of the words. `npm test -- --changed` takes
// the unit tests that are nearest to what has changed since the last commit. `--sim` and `--no-sim` split `--all` in two, so
// that CI can run the simulations at idle priority.
import { spawn } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { changedFiles, Imports, isSlow, needsPrograms } from './affected.mjs';
import { runInLanes } from './lanes.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
const tests = join(root, 'dist', 'test');
const PROCESS_MS_MAX = 8 * 60_000;
/** It brings up a cluster after a cluster, on the ports that `deploy/compose` uses too. */
const FAULTS = 'deploy/compose-faults';
/** For tests that boot machines or containers. */
const MACHINES_MS_MAX = 45 * 60_000;
/** With `--sim`, a process may get no CPU time for many minutes. */
const IDLE_MS_MAX = 60 * 60_000;
/** Real processes are slow to start: of these `npm test` runs a first run, a kill and a fail-over. */
const QUICK = ['integration/first-run', 'integration/kill-nine', 'integration/cluster-failover'];
/** They take long, so they begin first: no core is idle while the last of them ends. */
const LONG = ['sim/found-seeds-1', 'sim/found-seeds-2', 'sim/sim', 'chaos/chaos', 'integration/starting'];
/** They measure how late something is, and take all the cores that there are: nothing runs beside them. */
const ALONE = ['integration/hostile-work', FAULTS];
/** Unit tests of a folder share a process: most take less time than its start. */
const FILES_PER_PROCESS = 12;
/** Two processes run so many unit tests within a minute. */
const CHANGED_MAX = 60;
const COUNT_LINE = /^# (tests|pass|fail|cancelled|skipped|todo) (\d+)$/gm;

const SELECTIONS = ['--changed', '--unit', '--all', '--long', '--sim', '--no-sim'];
const options = process.argv.slice(2).filter((word) => word.startsWith('--'));
const patterns = process.argv.slice(2).filter((word) => !word.startsWith('--'));
if (options.length > 1 || !SELECTIONS.includes(options[0] ?? '--all')) fail(`takes one of ${SELECTIONS.join(', ')}`);
if (!existsSync(tests)) fail('dist/test is missing; run `npm run build` first');
const isQuick = patterns.length === 0 && options.length === 0;
const size = isQuick ? 'quick' : options.includes('--long') ? 'long' : 'all';

const names = (options.includes('--changed') ? changedTests() : allTests())
  .filter((name) => patterns.length > 0 || !needsPrograms(name))
  // These boot machines, so a word such as `upgrade` must not select them.
  .filter((name) => !name.startsWith('systemd/') || patterns.some((pattern) => pattern.startsWith('systemd/')))
  .filter((name) => patterns.length === 0 || patterns.some((pattern) => `${name}.test`.includes(pattern)))
  .filter((name) => !(options.includes('--unit') && isSlow(name)))
  .filter((name) => !options.includes(name.startsWith('sim/') ? '--no-sim' : '--sim'))
  .filter((name) => !isQuick || !isSlow(name) || QUICK.includes(name) || name === 'sim/sim')
  .sort()
  .sort((left, right) => rankOf(left) - rankOf(right));
if (names.length === 0) fail(`no test file matches ${patterns.join(' ')}`);

const startedMs = performance.now();
const sum = { pass: 0, fail: 0, skipped: 0 };
const failed = [];
const groups = groupsOf(names);
let finished = 0;

const run = async (group) => report(await runGroup(group));
await runInLanes(
  groups.filter((group) => !isAlone(group[0])),
  {
    width: Math.min(2, availableParallelism()),
    run,
    mostlyWaits: ([name]) => availableParallelism() > 1 && hasNodes(name),
  },
);
await runInLanes(
  groups.filter((group) => isAlone(group[0])),
  { width: 1, run },
);

const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
const skipped = sum.skipped === 0 ? '' : `, ${sum.skipped} skipped`;
console.log(`\n${sum.pass} tests passed, ${sum.fail} failed${skipped}, in ${names.length} files and ${seconds} s`);
if (failed.length > 0) {
  console.log(`Failed:\n${failed.map((group) => `  ${titleOf(group)}`).join('\n')}`);
  process.exit(1);
}

function allTests() {
  return readdirSync(tests, { recursive: true })
    .map((file) => String(file).split(sep).join('/'))
    .filter((file) => file.endsWith('.test.js'))
    .map((file) => file.slice(0, -'.test.js'.length));
}

/** Tests at the top of `test/` read sources, pages and tables as a whole, so each change may concern them. */
function changedTests() {
  const reached = new Imports(root)
    .testsOf(changedFiles(root))
    .filter((name) => name.includes('/') && !isSlow(name) && !needsPrograms(name));
  if (reached.length > CHANGED_MAX)
    console.log(`the change reaches ${reached.length} test files, of which the nearest ${CHANGED_MAX} run`);
  return [...allTests().filter((name) => !name.includes('/')), ...reached.slice(0, CHANGED_MAX)];
}

/** Without the test runner's own parent process: the output is complete even when the process dies. */
function runGroup(group) {
  return new Promise((resolve) => {
    const beganMs = performance.now();
    const files = group.map((name) => join(tests, `${name}.test.js`));
    const program = files.length === 1 ? files : [join(root, 'scripts/test-files.mjs'), ...files];
    const child = spawn(process.execPath, ['--enable-source-maps', '--test-reporter=tap', ...program], {
      cwd: root,
      env: { ...process.env, CARILLON_TEST_SIZE: size, CARILLON_TEST_GROUP: String(groups.indexOf(group)) },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let output = '';
    const keep = (chunk) => {
      output += chunk;
    };
    child.stdout.setEncoding('utf8').on('data', keep);
    child.stderr.setEncoding('utf8').on('data', keep);
    let isLate = false;
    const msMax = timeLimitOf(group[0]);
    const timer = setTimeout(() => {
      isLate = true;
      child.kill('SIGKILL');
    }, msMax);
    child.on('error', (error) => keep(`${error.message}\n`));
    child.on('close', (code, signal) => {
      clearTimeout(timer);
      const ended = isLate ? `not finished after ${msMax / 60_000} minutes` : (signal ?? `exit code ${code}`);
      resolve({ group, output, isGood: code === 0, ended, ms: performance.now() - beganMs });
    });
  });
}

function report({ group, output, isGood, ended, ms }) {
  finished += 1;
  const counts = Object.fromEntries([...output.matchAll(COUNT_LINE)].map(([, key, count]) => [key, Number(count)]));
  sum.pass += counts.pass ?? 0;
  sum.skipped += (counts.skipped ?? 0) + (counts.todo ?? 0);
  const failures = (counts.fail ?? 0) + (counts.cancelled ?? 0);
  const isEmpty = (counts.tests ?? 0) === 0;
  sum.fail += isGood && !isEmpty ? failures : Math.max(1, failures);
  const place = `[${String(finished).padStart(String(groups.length).length)}/${groups.length}]`;
  const time = `${(ms / 1000).toFixed(1)} s`;
  if (isGood && failures === 0 && !isEmpty) {
    console.log(`${place} ok   ${titleOf(group)}  ${counts.pass ?? 0} tests, ${time}`);
    return;
  }
  failed.push(group);
  console.log(
    `${place} FAIL ${titleOf(group)}  ${isGood && isEmpty ? 'no tests ran' : ended}, ${time}\n${excerpt(output)}`,
  );
}

/** What failed and why, without the tests that passed; the end of it where the process died before it could say. */
function excerpt(output) {
  const lines = output.split('\n');
  const kept = [];
  let isInside = false;
  for (const line of lines) {
    if (/^\s*not ok /.test(line)) isInside = true;
    else if (
      /^\s*(ok |# Subtest|\d+\.\.\d+|# (tests|suites|pass|fail|cancelled|skipped|todo|duration_ms) )/.test(line)
    ) {
      isInside = false;
      continue;
    } else if (!isInside && /^\s*(---|\.\.\.|duration_ms:|type:|TAP version)/.test(line)) continue;
    if (line.trim() !== '') kept.push(`    ${line}`);
  }
  return (kept.length > 0 ? kept.slice(0, 400) : lines.slice(-40)).join('\n');
}

function titleOf(group) {
  return group.length === 1
    ? group[0]
    : `${folderOf(group[0])}/: ${group.map((name) => name.split('/').at(-1)).join(' ')}`;
}

function groupsOf(sorted) {
  const groups = [];
  const open = new Map();
  for (const name of sorted) {
    // A test of a broker may build its server first, and all browser tests together would exceed the time limit.
    const isApart = isSlow(name) || /^(brokers|page|clients|systemd)\//.test(name);
    const group = isApart ? undefined : open.get(folderOf(name));
    if (group !== undefined && group.length < FILES_PER_PROCESS) {
      group.push(name);
      continue;
    }
    groups.push([name]);
    if (!isApart) open.set(folderOf(name), groups.at(-1));
  }
  return groups;
}

function folderOf(name) {
  return name.includes('/') ? name.slice(0, name.lastIndexOf('/')) : '.';
}

function hasNodes(name) {
  return /^(integration|released)\//.test(name);
}

function timeLimitOf(name) {
  if (options.includes('--sim')) return IDLE_MS_MAX;
  const usesDocker = name.startsWith('deploy/') && process.env.CARILLON_TEST_DEPLOY === '1';
  return usesDocker || name.startsWith('systemd/') ? MACHINES_MS_MAX : PROCESS_MS_MAX;
}

/** At full length clusters are measured too. */
function isAlone(name) {
  return ALONE.includes(name) || (size === 'long' && isSlow(name));
}

/** Those of one rank keep their order. */
function rankOf(name) {
  return (hasNodes(name) ? 2 : 0) + (LONG.includes(name) ? 0 : 1);
}

function fail(message) {
  console.error(`test: ${message}`);
  process.exit(2);
}
