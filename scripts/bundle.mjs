// Bundles the build output into a few files that need no node_modules, and lists the bundled packages.
import { readdirSync } from 'node:fs';
import { basename } from 'node:path';
import { rolldown } from 'rolldown';
import { bundledWs } from './bundled-ws.mjs';

/** Entry points that threads, hosts, jobs and tables load by file name. They share a folder with the code that loads them. */
const ENTRIES = [
  'dist/src/main.js',
  ...readdirSync('dist/src', { recursive: true })
    .filter((file) => /\.worker\.js$|^executors\/clients\/[a-z]+-client\.js$|\/string-width\.js$/.test(file))
    .sort()
    .map((file) => `dist/src/${file}`),
  // The entry point of piscina's worker threads.
  'node_modules/piscina/dist/worker.js',
];
export const LEVEL_FILE = 'classic-level.node';

/** Writes the bundle to `folder`, and returns the directories of the bundled packages. */
export async function bundle(folder) {
  const build = await rolldown({
    input: Object.fromEntries(ENTRIES.map((file) => [basename(file, '.js'), file])),
    platform: 'node',
    // An optional dependency of piscina. Carillon sets the priority of whole processes instead.
    external: '@napi-rs/nice',
    // Treat warnings as errors: an unresolved import, for example, would fail only at run time.
    onLog: (level, log) => {
      if (level === 'warn') throw new Error(log.message);
    },
    plugins: [replacements, bundledWs, plainRoutes, asciiText],
    // Node's built-in modules have no side effects, so unused imports can be dropped.
    treeshake: { moduleSideEffects: [{ external: true, sideEffects: false }] },
  });
  const { output } = await build.write({ dir: folder, minify: true, entryFileNames: '[name].js' });
  const modules = output.flatMap((chunk) => chunk.moduleIds ?? []);
  if (!modules.some((id) => id.endsWith(ROUTES))) throw new Error(`the bundle does not contain ${ROUTES}`);
  return [...new Set(modules.flatMap(packageOf))].sort();
}

/** Replacement source for files of dependencies, by path suffix. */
const REPLACED = {
  // Skip the search for a matching native add-on: each package ships exactly one.
  '/classic-level/binding.js': `module.exports = require('node:module').createRequire(__filename)('./${LEVEL_FILE}');`,
  // Omit the Pushgateway, cluster and telemetry support, which takes 3 MB per thread.
  '/prom-client/index.js': ['Counter', 'Gauge', 'Histogram', 'Registry']
    .map((name) => `exports.${name} = require('./lib/${name.toLowerCase()}');`)
    .join('\n'),
  // No route uses Fastify's schema compilers.
  '/@fastify/ajv-compiler/index.js': '',
  '/@fastify/fast-json-stringify-compiler/index.js': '',
};

const replacements = {
  name: 'replacements',
  load: (id) => Object.entries(REPLACED).find(([suffix]) => id.endsWith(suffix))?.[1] ?? null,
};

const ROUTES = '/dist/src/client/routes.js';

/** Precomputes the routes, so that the CLI need not load the operation table at start-up. */
const plainRoutes = {
  name: 'plain-routes',
  load: async (id) =>
    id.endsWith(ROUTES) ? `export const ROUTES = ${JSON.stringify((await import(id)).ROUTES)};` : null,
};

/** Escapes non-ASCII characters. Node keeps loaded source in memory, and one such character can double a file's size. */
const asciiText = {
  name: 'ascii-text',
  generateBundle: (_options, output) => {
    for (const chunk of Object.values(output)) {
      if (/\\[^\0-\x7f]/.test(chunk.code))
        throw new Error(`${chunk.fileName} has a backslash before a non-ASCII character`);
      chunk.code = chunk.code.replace(
        /[^\0-\x7f]/g,
        (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
      );
    }
  },
};

function packageOf(module) {
  const [folder] = /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(module) ?? [];
  return folder === undefined ? [] : [folder];
}
