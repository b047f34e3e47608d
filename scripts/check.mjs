// The gate before each commit, within a minute: format and lint of the changed files, types, the tests that they reach, and
// ten simulated clusters if they reach what these simulate. `npm run check -- --all` checks everything so, and
// `npm run check -- --static` format, lint and types of everything.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { changedFiles, Imports } from './affected.mjs';

/** The parts of a server by which a cluster agrees and works. */
const SIMULATED = /^src\/(scheduler|raft|dispatcher|calls|executors)\//;
/** A quarter of the usual length: `npm test` runs others to their end. */
const SIMULATION = ['--seeds', '10', '--from', '1', '--events', '5000', '--jobs', '2'];
/** The files that `lint-languages.mjs` reads. */
const LANGUAGES = { python: /(\.py|pyproject\.toml|requirements-dev\.txt)$/, go: /(\.go|go\.mod)$/ };

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const [option, ...others] = process.argv.slice(2);
if (others.length > 0 || !['--all', '--static', undefined].includes(option)) end('options: it takes --all or --static');
const isWhole = option !== undefined;
const changed = isWhole ? [] : changedFiles('.');
if (!isWhole && changed.length === 0) {
  console.log('check: nothing has changed since the last commit; `npm run check -- --all` checks everything');
  process.exit(0);
}
const biome = 'node_modules/@biomejs/biome/bin/biome';
const files = isWhole ? ['.'] : ['--no-errors-on-unmatched', '--files-ignore-unknown=true', ...changed];
const languages = Object.keys(LANGUAGES).filter(
  (name) => isWhole || changed.some((file) => LANGUAGES[name].test(file)),
);

const steps = [
  ['format', () => [biome, 'format', ...files]],
  ['lint', () => [biome, 'lint', '--error-on-warnings', ...files]],
  ['Python and Go', () => languages.length > 0 && ['scripts/lint-languages.mjs', ...languages]],
  ['types', () => typeCheck('.', 'source')],
  ['web UI types', () => typeCheck('web', 'web')],
  // The types of these tables require the simulator to draw every operation and job field.
  ["the simulator's draws", () => typeCheck('test/sim', 'sim')],
  ['build', () => ['scripts/build.mjs']],
  ['unit tests', () => ['scripts/test.mjs', isWhole ? '--unit' : '--changed']],
  // Only the built files tell what the change reaches.
  ['ten simulated clusters', () => isSimulated() && ['dist/test/sim/main.js', ...SIMULATION]],
].slice(0, option === '--static' ? 5 : undefined);

const startedMs = performance.now();
for (const [index, [name, commandOf]] of steps.entries()) {
  console.log(`[${index + 1}/${steps.length}] ${name}`);
  const beganMs = performance.now();
  const command = commandOf();
  if (command === false) {
    console.log('      the change does not reach them');
    continue;
  }
  if (command[0].startsWith('dist/') && !existsSync(command[0])) end(`${name}: ${command[0]} was not built`);
  const { status, signal, error } = spawnSync(process.execPath, command, { stdio: 'inherit' });
  if (status !== 0) end(`${name}: ${error?.message ?? signal ?? `exit code ${status}`}`);
  console.log(`      ${seconds(beganMs)} s`);
}
console.log(`check: all good in ${seconds(startedMs)} s`);

function typeCheck(project, name) {
  const incremental = ['--incremental', '--tsBuildInfoFile', `.build/${name}.tsbuildinfo`];
  return ['node_modules/typescript/bin/tsc', '--project', project, '--noEmit', ...incremental];
}

function isSimulated() {
  return isWhole || [...new Imports('.').reachedBy(changed).keys()].some((file) => SIMULATED.test(file));
}

function seconds(sinceMs) {
  return ((performance.now() - sinceMs) / 1000).toFixed(1);
}

function end(message) {
  console.error(`check failed at ${message}`);
  process.exit(1);
}
