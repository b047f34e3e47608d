import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, posix, relative, sep } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

/** Rules that hold for every source file. This is the only check of the layer rules. */
const LINES_MAX = 500;

/** Bottom to top. Folders in one row do not import each other. */
const LAYERS: readonly (readonly string[])[] = [
  ['base'],
  ['jobs', 'actors'],
  ['store', 'cluster', 'messages'],
  ['raft'],
  ['scheduler', 'executors'],
  ['dispatcher', 'calls', 'backup'],
  ['api'],
  ['monitoring', 'streams'],
  ['client', 'node'],
  ['migrations'],
  ['startup'],
  ['cli'],
];

/** Adapters are named after the technology that they bind, and executors after what they start. */
const ADAPTER =
  /^(level|nats|piscina|fastify|prom|pino|statsd|otel|system|intl|comlink)-|^worker-(thread|issuer)\.ts$|-(executor|client)\.ts$/;
const ENTRY =
  /^src\/(main\.ts$|node\/node\.ts$|startup\/|cli\/|client\/)|\.worker\.ts$|^src\/actors\/thread-entry\.ts$/;
/** The files that may import `src/migrations`, whatever their layer. */
const MIGRATING =
  /^src\/(startup\/|node\/consensus-replay|backup\/|cli\/commands\/.*(migrate|recover|directory-backup))/;

test('no file has more than 500 lines', () => {
  assert.ok(SOURCES.length > 0, `no sources below ${ROOT}`);
  const oversizedFiles = FILES.filter(({ text }) => text.split('\n').length > LINES_MAX + 1).map(({ path }) => path);

  assert.deepEqual(oversizedFiles, []);
});

test('a file imports only from its own folder and from the layers below', () => {
  const violations: string[] = [];
  for (const { path, text } of SOURCES) {
    for (const target of importsOf(text)) {
      if (!target.startsWith('.')) continue;
      const imported = posix.normalize(posix.join(posix.dirname(path), target));
      if (!mayImport(path, imported)) violations.push(`${path} imports ${imported}`);
    }
  }

  assert.deepEqual(violations, []);
});

test('the leases of workers import nothing from the handling of requests', () => {
  const lease = /^src\/api\/workers\/(worker-|remote-attempts|place-token|stream-(relay|messages))/;
  const leaseSources = SOURCES.filter(({ path }) => lease.test(path));

  const violations = leaseSources.flatMap(({ path, text }) =>
    importsOf(text)
      .map((target) => posix.normalize(posix.join(posix.dirname(path), target)))
      .filter((imported) => folderOf(imported) === 'api' && !lease.test(imported))
      .map((imported) => `${path} imports ${imported}`),
  );

  assert.ok(leaseSources.length > 0);
  assert.deepEqual(violations, []);
});

test('only start-up, `carillon migrate` and the backup reader load src/migrations, and only on demand', () => {
  const violations: string[] = [];
  for (const { path, text } of SOURCES.filter(({ path }) => folderOf(path) !== 'migrations')) {
    const isOfMigrations = (target: string): boolean => /^\.[./]*\/migrations\//.test(target);
    const eager = [...text.matchAll(/^(?:import|export) (?!type )[^;]*?'([^']+)';/gm)].map(([, target = '']) => target);
    if (eager.some(isOfMigrations)) violations.push(`${path} must use import()`);
    else if (importsOf(text).some(isOfMigrations) && !MIGRATING.test(path)) violations.push(path);
  }

  assert.deepEqual(violations, []);
});

test('the imports between subfolders form no cycle', () => {
  const imports = new Map<string, Set<string>>();
  for (const { path, text } of SOURCES) {
    const folder = posix.dirname(path);
    for (const target of importsOf(text)) {
      const other = posix.dirname(posix.normalize(posix.join(folder, target)));
      if (target.startsWith('.') && isSubfolder(folder) && isSubfolder(other) && folder !== other)
        imports.set(folder, (imports.get(folder) ?? new Set<string>()).add(other));
    }
  }

  const cycles = [...imports.keys()].flatMap((folder) => shortestCycle(imports, folder)?.join(' → ') ?? []);

  assert.ok(imports.size > 0);
  assert.deepEqual(cycles, []);
});

test('the web UI imports code only from src/base and src/jobs, and otherwise only types', () => {
  const violations: string[] = [];
  for (const { path, text } of FILES.filter(({ path }) => path.startsWith('web/'))) {
    for (const [, target = ''] of text.matchAll(/^import (?!type )[^;]*? from '([^']+)';/gm))
      if (/\/src\/(?!(base|jobs)\/)/.test(target)) violations.push(`${path} imports ${target}`);
  }

  assert.deepEqual(violations, []);
});

test('only adapters and entry points import I/O modules', () => {
  const ioModule =
    /^(node:(fs|net|http|https|dgram|child_process|worker_threads|os|dns|tls|readline|timers)(\/|$)|nats$)/;
  const violations: string[] = [];
  for (const { path, text } of IO_FREE_SOURCES) {
    for (const target of importsOf(text)) if (ioModule.test(target)) violations.push(`${path} imports ${target}`);
  }

  assert.deepEqual(violations, []);
});

test('only entry points use Math.random', () => {
  const violations = SOURCES.filter(
    ({ path, text }) => !ENTRY.test(path) && /\bMath\.random\b/.test(withoutComments(text)),
  );

  assert.deepEqual(
    violations.map(({ path }) => path),
    [],
  );
});

test('only transitions.ts and the restore of format-1 rows call `storeRun` from outside the run store', () => {
  const callers = SOURCES.filter(
    ({ path, text }) => !path.includes('/format-1/') && /\bstoreRun\(/.test(withoutComments(text)),
  );

  assert.deepEqual(callers.map(({ path }) => posix.basename(path)).sort(), ['run-store.ts', 'transitions.ts']);
});

test('the source code of actors contains no `await`', () => {
  const violations = SOURCES.filter(
    ({ path, text }) => path.endsWith('-actor.ts') && /\bawait\s/.test(withoutComments(text)),
  );

  assert.deepEqual(
    violations.map(({ path }) => path),
    [],
  );
});

test('no test is marked skip, todo or only', () => {
  const violations = FILES.filter(
    ({ path, text }) =>
      path.startsWith('test/') && /\b(test|it|describe|suite)\.(only|skip|todo)\b|\b(only|skip|todo): true/.test(text),
  );

  assert.deepEqual(
    violations.map(({ path }) => path).filter((path) => path !== OWN_PATH),
    [],
  );
});

test('only test files import helpers/slow.ts, because CI selects them by that import', () => {
  const violations = FILES.filter(
    ({ path, text }) => !path.endsWith('.test.ts') && importsOf(text).some((target) => target.endsWith('/slow.ts')),
  );

  assert.deepEqual(
    violations.map(({ path }) => path),
    [],
  );
});

test('no two tests of one file have the same name', () => {
  const violations: string[] = [];
  for (const { path, text } of FILES) {
    if (!path.endsWith('.test.ts')) continue;
    const seen = new Set<string>();
    for (const [, group, name] of text.matchAll(/^\s*(describe|(?:test|it))\(\s*'((?:[^'\\]|\\.)+)'/gm)) {
      if (group === 'describe') seen.clear();
      else if (seen.has(name ?? '')) violations.push(`${path}: ${name}`);
      else seen.add(name ?? '');
    }
  }

  assert.deepEqual(violations, []);
});

test('no file contains a path of a development machine', () => {
  const machinePath = /(?<![\w.])\/(work|root|home)\/\w|\/tmp\/[a-z]/;
  const violations = FILES.filter(({ path, text }) => path !== OWN_PATH && machinePath.test(text)).map(
    ({ path }) => path,
  );

  assert.deepEqual(violations, []);
});

interface SourceFile {
  /** Relative to the project, with slashes. */
  readonly path: string;
  readonly text: string;
}

const OWN_PATH = 'test/sources.test.ts';
const ROOT = projectRoot();
const FILES = ['src', 'web', 'test', 'bench', 'scripts', 'examples'].flatMap((folder) => read(folder));
const SOURCES = FILES.filter(({ path }) => path.startsWith('src/'));
const IO_FREE_SOURCES = SOURCES.filter(({ path }) => !ADAPTER.test(posix.basename(path)) && !ENTRY.test(path));

function read(folder: string): SourceFile[] {
  if (!existsSync(join(ROOT, folder))) return [];
  return readdirSync(join(ROOT, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /\.(tsx?|mjs)$/.test(entry.name))
    .map((entry) => join(entry.parentPath, entry.name))
    .map((file) => ({ path: relative(ROOT, file).split(sep).join('/'), text: readFileSync(file, 'utf8') }));
}

function importsOf(text: string): string[] {
  return [...text.matchAll(/^\s*(?:import|export|\})[^'"\n]*\bfrom '([^']+)'|\bimport\('([^']+)'\)/gm)].map(
    ([, named, dynamic]) => named ?? dynamic ?? '',
  );
}

/** Files directly in `src/` are the top layer, and only they import one another. */
function mayImport(path: string, imported: string): boolean {
  const [source, target] = [folderOf(path), folderOf(imported)];
  if (source === target || (target === 'migrations' && MIGRATING.test(path))) return true;
  const sourceLayer = source === '' ? LAYERS.length : layerOf(source);
  const targetLayer = target === '' ? LAYERS.length : layerOf(target);
  if (source === 'cli') return true;
  return targetLayer < sourceLayer;
}

function folderOf(path: string): string {
  const [, folder, ...rest] = path.split('/');
  return rest.length === 0 ? '' : (folder ?? '');
}

function isSubfolder(folder: string): boolean {
  return folder.split('/').length > 2;
}

/** Searches breadth first: iterating over a map also visits the entries that are added meanwhile. */
function shortestCycle(imports: ReadonlyMap<string, ReadonlySet<string>>, start: string): string[] | undefined {
  const paths = new Map([[start, [start]]]);
  for (const [folder, path] of paths) {
    for (const next of imports.get(folder) ?? []) {
      if (next === start) return [...path, start];
      if (!paths.has(next)) paths.set(next, [...path, next]);
    }
  }
  return undefined;
}

function layerOf(folder: string): number {
  const layer = LAYERS.findIndex((folders) => folders.includes(folder));
  assert.notEqual(layer, -1, `src/${folder} has no layer`);
  return layer;
}

/** Strips comments, which may mention forbidden constructs. */
function withoutComments(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\//g, '').replace(/(^|\s)\/\/.*$/gm, '$1');
}

function projectRoot(): string {
  let directory = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(directory, 'package-lock.json'))) directory = dirname(directory);
  return directory;
}
