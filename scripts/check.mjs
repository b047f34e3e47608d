// The pre-commit check, which takes under a minute: format and lint of the changed files, types, the affected tests,
// and ten simulated clusters if simulated code is affected. `npm run check -- --all` runs these steps on all files, and
// `npm run check -- --static` only format, lint and types.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { changedFiles, Imports } from './affected.mjs';
import { checklists } from './testing/recipes.mjs';

/** The server components that the simulator covers. */
const SIMULATED = /^src\/(scheduler|raft|dispatcher|calls|executors)\//;
/** A quarter of the default length. `npm test` runs full-length simulations. */
const SIMULATION = ['--seeds', '10', '--from', '1', '--events', '5000', '--jobs', '2'];
/** The files that `lint-languages.mjs` reads. */
const LANGUAGES = { python: /(\.py|pyproject\.toml|requirements-dev\.txt)$/, go: /(\.go|go\.mod)$/ };

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const [option, ...others] = process.argv.slice(2);
if (others.length > 0 || !['--all', '--static', undefined].includes(option))
  fail('options: expected --all or --static');
const checksAllFiles = option !== undefined;
const changed = checksAllFiles ? [] : changedFiles('.');
if (!checksAllFiles && changed.length === 0) {
  console.log('check: nothing has changed since the last commit; `npm run check -- --all` checks everything');
  process.exit(0);
}
const biome = 'node_modules/@biomejs/biome/bin/biome';
const files = checksAllFiles ? ['.'] : ['--no-errors-on-unmatched', '--files-ignore-unknown=true', ...changed];
const languages = Object.keys(LANGUAGES).filter(
  (name) => checksAllFiles || changed.some((file) => LANGUAGES[name].test(file)),
);

const steps = [
  ['format', () => [biome, 'format', ...files]],
  ['lint', () => [biome, 'lint', '--error-on-warnings', ...files]],
  ['Python and Go', () => languages.length > 0 && ['scripts/lint-languages.mjs', ...languages]],
  ['types', () => typeCheck('.', 'source')],
  ['web UI types', () => typeCheck('web', 'web')],
  // Their types require an entry for every write, job field and enqueue option.
  ["the tests' tables", () => typeCheck('test/tsconfig.tables.json', 'tables')],
  ['build', () => ['scripts/build.mjs']],
  ['unit tests', () => ['scripts/test.mjs', checksAllFiles ? '--unit' : '--changed']],
  // Must follow the build, from which the affected files are determined.
  ['ten simulated clusters', () => isSimulated() && ['dist/test/sim/main.js', ...SIMULATION]],
].slice(0, option === '--static' ? 6 : undefined);

const startedMs = performance.now();
for (const [index, [name, commandOf]] of steps.entries()) {
  console.log(`[${index + 1}/${steps.length}] ${name}`);
  const stepStartedMs = performance.now();
  const command = commandOf();
  if (command === false) {
    console.log('      skipped: not affected by the change');
    continue;
  }
  if (command[0].startsWith('dist/') && !existsSync(command[0])) fail(`${name}: ${command[0]} was not built`);
  const { status, signal, error } = spawnSync(process.execPath, command, { stdio: 'inherit' });
  if (status !== 0) {
    if (command[0] !== biome) for (const checklist of checklists(changed)) console.error(`\n${checklist}`);
    fail(`${name}: ${error?.message ?? signal ?? `exit code ${status}`}`);
  }
  console.log(`      ${seconds(stepStartedMs)} s`);
}
console.log(`check: all good in ${seconds(startedMs)} s`);

function typeCheck(project, name) {
  const incremental = ['--incremental', '--tsBuildInfoFile', `.build/${name}.tsbuildinfo`];
  return ['node_modules/typescript/bin/tsc', '--project', project, '--noEmit', ...incremental];
}

function isSimulated() {
  return checksAllFiles || [...new Imports('.').reachedBy(changed).keys()].some((file) => SIMULATED.test(file));
}

function seconds(sinceMs) {
  return ((performance.now() - sinceMs) / 1000).toFixed(1);
}

function fail(message) {
  console.error(`check failed at ${message}`);
  process.exit(1);
}
