// Compiles the sources into dist/, unless it is up to date. That is decided by content, because file times mislead after a
// checkout or under a wrong clock. Types are checked by `npm run check`, not here: that takes several times as long.
import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { ARCHIVE, MANIFEST, UNPACKED, unpackFrozenServer } from './frozen-server.mjs';

/** From `web`, only the files that tests import are compiled. `build-web.mjs` builds the UI itself. */
const SOURCES = ['src', 'test', 'bench', 'examples', 'web'];
/** The source and the tests. */
const PROJECT = 'test/tsconfig.json';
/** Emits the type declarations of the package's exports. */
const TYPES = 'src/client/tsconfig.json';
/** An optional native helper that starts shell jobs cheaply. It is built for the host platform. */
const STARTER = 'src/executors/shell/starter.c';
/** Other inputs that affect the output. */
const SETTINGS = [PROJECT, TYPES, STARTER, 'tsconfig.json', 'package.json', 'package-lock.json', 'scripts/build.mjs'];
const FROZEN = [ARCHIVE, MANIFEST];
/** Digests of the sources and the output. It is written last, so an interrupted build leaves no matching stamp. */
const STAMP = 'dist/built';
/** The compiler's cache for incremental builds. */
const BUILD_INFO = 'dist/memory.tsbuildinfo';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
// These run in parallel with the compiler.
const webBuild = existsSync('web') ? run('scripts/build-web.mjs') : [0];
const manualBuild = existsSync('web') && existsSync('docs') ? run('scripts/build-manual.mjs') : [0];
const pagesStatus = Promise.all([webBuild, manualBuild]).then(([[web], [manual]]) => (web ?? 1) || (manual ?? 1));
const sources = digestSources();
const [builtSourcesDigest, output] = existsSync(STAMP) ? readFileSync(STAMP, 'utf8').trim().split(' ') : [];
const isOutputIntact = output !== undefined && output === digestOutput();
if (isOutputIntact && builtSourcesDigest === sources) process.exit(await pagesStatus);
// Otherwise the first `npm start` would be silent for a while.
process.stderr.write('compiling Carillon …\n');
// If another tool, such as `npm run dev`, has changed the output, the incremental cache is stale.
if (!isOutputIntact) rmSync('dist', { recursive: true, force: true });
if (FROZEN.some((file) => existsSync(file))) unpackFrozenServer();
const tsc = fileURLToPath(new URL('../node_modules/typescript/bin/tsc', import.meta.url));
const flags = ['--project', PROJECT, '--noCheck', '--incremental', '--tsBuildInfoFile', BUILD_INFO];
const types = existsSync(TYPES) ? run(tsc, '--project', TYPES) : [0];
const { status: compileStatus } = spawnSync(process.execPath, [tsc, ...flags], { stdio: 'inherit' });
const status = compileStatus || ((await types)[0] ?? 1);
removeOrphans();
if (status === 0 && existsSync(STARTER)) compileStarter();
if (status === 0) chmodSync('dist/src/main.js', 0o755);
// If compilation failed or the sources changed meanwhile, the next build must compile again.
const isDone = status === 0 && digestSources() === sources;
// If a source was briefly missing, the cache would still list its deleted output.
if (status === 0 && !isDone) rmSync(BUILD_INFO, { force: true });
if (existsSync('dist')) writeFileSync(STAMP, `${isDone ? sources : 'unfinished'} ${digestOutput()}\n`);
process.exit(status || (await pagesStatus));

function run(...args) {
  return once(spawn(process.execPath, args, { stdio: 'inherit' }), 'exit');
}

/** Links statically if possible, so that the binary runs on any Linux distribution. */
function compileStarter() {
  const output = `dist/${STARTER.slice(0, -'.c'.length)}-${process.platform}-${process.arch}`;
  if (process.platform !== 'linux') return;
  for (const flags of [['-static'], []]) {
    const args = ['-O2', '-Wall', '-Wextra', ...flags, '-o', output, STARTER];
    if (spawnSync('cc', args, { stdio: 'ignore' }).status === 0) return;
  }
}

/** Removes the output of deleted sources, which the compiler leaves behind. */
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
