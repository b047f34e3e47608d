// Compiles the sources into dist/, unless it is up to date. That is decided by content, because file times mislead after a
// checkout or under a wrong clock. Types are checked by `npm run check`, not here: that takes several times as long.
import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { ARCHIVE, MANIFEST, UNPACKED, unpackFrozenServer } from './frozen-server.mjs';

/** Of the web page the files that tests import; `build-web.mjs` builds the page itself. */
const SOURCES = ['src', 'test', 'bench', 'examples', 'web'];
/** The source and the tests. */
const PROJECT = 'test/tsconfig.json';
/** Declares what the package exports, for programs that import it. */
const TYPES = 'src/client/tsconfig.json';
/** Starts shell jobs at the least cost. It is built for this kind of machine, and nodes do without it where it is missing. */
const STARTER = 'src/executors/shell/starter.c';
/** They decide what comes out as well. */
const SETTINGS = [PROJECT, TYPES, STARTER, 'tsconfig.json', 'package.json', 'package-lock.json', 'scripts/build.mjs'];
const FROZEN = [ARCHIVE, MANIFEST];
/** Which sources were compiled, and what came of them. Written last: a build that broke off leaves none that fits. */
const STAMP = 'dist/built';
/** What the compiler knows of the last build, so that it compiles only what has changed since. */
const MEMORY = 'dist/memory.tsbuildinfo';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
// Beside the compiler, on another core.
const page = existsSync('web') ? run('scripts/build-web.mjs') : [0];
const sources = digestSources();
const [compiled, output] = existsSync(STAMP) ? readFileSync(STAMP, 'utf8').trim().split(' ') : [];
const isOurs = output !== undefined && output === digestOutput();
if (isOurs && compiled === sources) process.exit((await page)[0] ?? 1);
// The first thing that a newcomer sees of `npm start`, and nothing else for a while.
process.stderr.write('compiling Carillon …\n');
// Somebody else has written into it, as `npm run dev` does: the compiler's memory does not fit.
if (!isOurs) rmSync('dist', { recursive: true, force: true });
if (FROZEN.some((file) => existsSync(file))) unpackFrozenServer();
const tsc = fileURLToPath(new URL('../node_modules/typescript/bin/tsc', import.meta.url));
const flags = ['--project', PROJECT, '--noCheck', '--incremental', '--tsBuildInfoFile', MEMORY];
const types = existsSync(TYPES) ? run(tsc, '--project', TYPES) : [0];
const { status: compiling } = spawnSync(process.execPath, [tsc, ...flags], { stdio: 'inherit' });
const status = compiling || ((await types)[0] ?? 1);
removeOrphans();
if (status === 0 && existsSync(STARTER)) compileStarter();
if (status === 0) chmodSync('dist/src/main.js', 0o755);
// Sources that are faulty, or that were changed meanwhile, are compiled again by the next build.
const isDone = status === 0 && digestSources() === sources;
// Of a source that was away for a moment the compiler believes that its output is still there.
if (status === 0 && !isDone) rmSync(MEMORY, { force: true });
if (existsSync('dist')) writeFileSync(STAMP, `${isDone ? sources : 'unfinished'} ${digestOutput()}\n`);
process.exit(status || ((await page)[0] ?? 1));

function run(...words) {
  return once(spawn(process.execPath, words, { stdio: 'inherit' }), 'exit');
}

/** Without libraries of its own, if there are static ones, so that it runs on any Linux. */
function compileStarter() {
  const output = `dist/${STARTER.slice(0, -'.c'.length)}-${process.platform}-${process.arch}`;
  if (process.platform !== 'linux') return;
  for (const flags of [['-static'], []]) {
    const words = ['-O2', '-Wall', '-Wextra', ...flags, '-o', output, STARTER];
    if (spawnSync('cc', words, { stdio: 'ignore' }).status === 0) return;
  }
}

/** The compiler leaves what came of sources that are no more. */
function removeOrphans() {
  for (const file of filesIn('dist')) {
    if (file.startsWith(`${UNPACKED}/`)) continue;
    const source = /^dist\/(.+)\.(?:js|js\.map|d\.ts)$/.exec(file)?.[1];
    if (source !== undefined && !existsSync(`${source}.ts`)) rmSync(file);
  }
}

function digestSources() {
  const files = SOURCES.flatMap(filesIn).filter((file) => file.endsWith('.ts'));
  return digest([...files, ...[...SETTINGS, ...FROZEN].filter((file) => existsSync(file))]);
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
