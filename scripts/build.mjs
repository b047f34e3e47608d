// Compiles the sources that have changed into dist/. Changes are detected by content, because file times mislead after a
// checkout or under a wrong clock. Types are checked by `npm run check`, not here: that takes several times as long.
import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { ARCHIVE, MANIFEST, UNPACKED, unpackReplayers } from './replayer-archive.mjs';

/** `web` is compiled for the tests that import it. `build-web.mjs` builds the UI itself. */
const SOURCES = ['src', 'test', 'bench', 'examples', 'web'];
/** A temporary project that lists the files to compile. */
const PROJECT = 'dist/changed.json';
/** Emits the type declarations of the package's exports. */
const TYPES = 'src/client/tsconfig.json';
/** An optional native helper that starts shell jobs cheaply. It is built for the host platform. */
const STARTER = 'src/executors/shell/starter.c';
const STARTER_OUTPUT = `dist/${STARTER.slice(0, -'.c'.length)}-${process.platform}-${process.arch}`;
/** Other inputs. After a change to one of them, everything is compiled again. */
const SETTINGS = [TYPES, STARTER, 'tsconfig.json', 'package.json', 'package-lock.json', 'scripts/build.mjs'];
const PINNED = [ARCHIVE, MANIFEST];
/** The digest of the output, then a line per input. It is written last, so an interrupted build leaves no matching stamp. */
const STAMP = 'dist/built';
/** The compiler's cache for the declarations. */
const BUILD_INFO = 'dist/memory.tsbuildinfo';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
// These run in parallel with the compiler.
const webBuild = existsSync('web') ? run('scripts/build-web.mjs') : [0];
const manualBuild = existsSync('web') && existsSync('docs') ? run('scripts/build-manual.mjs') : [0];
const pagesStatus = Promise.all([webBuild, manualBuild]).then(([[web], [manual]]) => (web ?? 1) || (manual ?? 1));
const changeTimes = mapInputs(changeTimeOf);
const inputs = digestInputs();
const [output, ...builtLines] = existsSync(STAMP) ? readFileSync(STAMP, 'utf8').split('\n') : [];
const isOutputIntact = output !== undefined && output === digestOutput();
const built = new Map(isOutputIntact ? builtLines.map((line) => line.split('\t')) : []);
const changed = differences(built, inputs);
if (changed.length === 0) {
  if (!existsSync(STARTER_OUTPUT) && compileStarter()) writeStamp();
  process.exit(await pagesStatus);
}
// Otherwise the first `npm start` would be silent for a while.
process.stderr.write('compiling Carillon …\n');
// Another tool, such as `npm run dev`, has changed the output.
if (!isOutputIntact) rmSync('dist', { recursive: true, force: true });
const isFullBuild = !changed.every(isSource);
if (isFullBuild && PINNED.some((file) => existsSync(file))) unpackReplayers();
const tsc = fileURLToPath(new URL('../node_modules/typescript/bin/tsc', import.meta.url));
const needsTypes = existsSync(TYPES) && (isFullBuild || changed.some((file) => file.startsWith('src/')));
const types = needsTypes ? run(tsc, '--project', TYPES, '--incremental', '--tsBuildInfoFile', BUILD_INFO) : [0];
const compiled = isFullBuild ? [...inputs.keys()] : changed;
const [compileStatus] = await compile(compiled.filter((file) => isSource(file) && inputs.has(file)));
const [typesStatus] = await types;
const status = (compileStatus ?? 1) || (typesStatus ?? 1);
removeOrphans();
if (status === 0 && (isFullBuild || !existsSync(STARTER_OUTPUT))) compileStarter();
if (status === 0) chmodSync('dist/src/main.js', 0o755);
// Only its change time reveals a source that was changed and changed back.
const changedMeanwhile = [...differences(inputs, digestInputs()), ...differences(changeTimes, mapInputs(changeTimeOf))];
// If a source was briefly missing, the cache would still list its deleted output.
if (changedMeanwhile.length > 0) rmSync(BUILD_INFO, { force: true });
for (const file of [...changedMeanwhile, ...(status === 0 ? [] : changed)]) inputs.set(file, 'unfinished');
if (existsSync('dist')) writeStamp();
process.exit(status || (await pagesStatus));

function writeStamp() {
  writeFileSync(STAMP, [digestOutput(), ...[...inputs].map((pair) => pair.join('\t'))].join('\n'));
}

/** With `isolatedModules`, a file's output does not depend on its imports, so the compiler need not read them. */
function compile(files) {
  if (files.length === 0) return [0];
  const project = {
    extends: '../tsconfig.json',
    compilerOptions: { noCheck: true, noResolve: true, types: [] },
    include: [],
    files: files.map((file) => `../${file}`),
  };
  mkdirSync('dist', { recursive: true });
  writeFileSync(PROJECT, JSON.stringify(project));
  return run(tsc, '--project', PROJECT).finally(() => rmSync(PROJECT, { force: true }));
}

function run(...args) {
  return once(spawn(process.execPath, args, { stdio: 'inherit' }), 'exit');
}

/** Links statically if possible, so that the binary runs on any Linux distribution. Returns whether it was built. */
function compileStarter() {
  if (process.platform !== 'linux' || !existsSync(STARTER)) return false;
  for (const flags of [['-static'], []]) {
    const args = ['-O2', '-Wall', '-Wextra', ...flags, '-o', STARTER_OUTPUT, STARTER];
    if (spawnSync('cc', args, { stdio: 'ignore' }).status === 0) return true;
  }
  return false;
}

/** Removes the output of deleted sources, which the compiler leaves behind. */
function removeOrphans() {
  for (const file of filesIn('dist')) {
    if (file.startsWith(`${UNPACKED}/`)) continue;
    const source = /^dist\/(.+)\.(?:js|js\.map|d\.ts)$/.exec(file)?.[1];
    if (source !== undefined && !existsSync(`${source}.ts`)) rmSync(file);
  }
}

function isSource(file) {
  return file.endsWith('.ts') && !/\/(node_modules\/|\.)/.test(file);
}

function changeTimeOf(file) {
  return statSync(file).ctimeMs;
}

function digestInputs() {
  return mapInputs((file) => digest([file]));
}

function mapInputs(read) {
  const settings = [...SETTINGS, ...PINNED].filter((file) => existsSync(file));
  return new Map([...SOURCES.flatMap(filesIn).filter(isSource), ...settings].map((file) => [file, read(file)]));
}

/** Returns the files that were added, changed or deleted. */
function differences(before, after) {
  return [...new Set([...before.keys(), ...after.keys()])].filter((file) => before.get(file) !== after.get(file));
}

function digestOutput() {
  return digest(filesIn('dist').filter((file) => file !== STAMP));
}

function filesIn(folder) {
  if (!existsSync(folder)) return [];
  const entries = readdirSync(folder, { withFileTypes: true });
  return entries.flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    return entry.isDirectory() ? filesIn(path) : [path];
  });
}

function digest(files) {
  const hash = createHash('sha256');
  for (const file of files.sort()) {
    const content = readFileSync(file);
    hash.update(`${file} ${content.length}\n`).update(content);
  }
  return hash.digest('hex');
}
