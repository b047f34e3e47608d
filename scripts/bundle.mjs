// Bundles what the build made into a few files that need no node_modules, and tells which packages went into them.
import { readdirSync } from 'node:fs';
import { basename } from 'node:path';
import { rolldown } from 'rolldown';
import { bundledWs } from './bundled-ws.mjs';

/** What threads, hosts and jobs load by name. All lie in one folder, as do the files that look for them. */
const ENTRIES = [
  'dist/src/main.js',
  ...readdirSync('dist/src', { recursive: true })
    .filter((file) => /\.worker\.js$|^executors\/clients\/[a-z]+-client\.js$/.test(file))
    .sort()
    .map((file) => `dist/src/${file}`),
  // Of piscina's threads.
  'node_modules/piscina/dist/worker.js',
];
export const LEVEL_FILE = 'classic-level.node';

/** Writes into `folder`. Gives the folders of the packages that it took something from. */
export async function bundle(folder) {
  const bundling = await rolldown({
    input: {
      ...Object.fromEntries(ENTRIES.map((file) => [basename(file, '.js'), file])),
      // The frozen server imports it too.
      'classic-level': 'node_modules/classic-level/index.js',
    },
    platform: 'node',
    // Piscina does without it: we set the niceness of whole processes.
    external: '@napi-rs/nice',
    // Such as a package that is not installed: the program would lack it.
    onLog: (level, log) => {
      if (level === 'warn') throw new Error(log.message);
    },
    plugins: [replacements, bundledWs, plainRoutes, asciiText],
    // Node's own modules do nothing when they are loaded: what uses none of their names needs no import of them.
    treeshake: { moduleSideEffects: [{ external: true, sideEffects: false }] },
  });
  const { output } = await bundling.write({ dir: folder, minify: true, entryFileNames: '[name].js' });
  const modules = output.flatMap((chunk) => chunk.moduleIds ?? []);
  if (!modules.some((id) => id.endsWith(ROUTES))) throw new Error(`no module of the bundle is ${ROUTES}`);
  return [...new Set(modules.flatMap(packageOf))].sort();
}

/** Files of packages that read otherwise here, by the end of their paths. */
const REPLACED = {
  // It would search for a build that fits this machine: the package file has the only one.
  '/classic-level/binding.js': `module.exports = require('node:module').createRequire(__filename)('./${LEVEL_FILE}');`,
  // The rest, for gateways, clusters and telemetry, takes 3 MB in each thread.
  '/prom-client/index.js': ['Counter', 'Gauge', 'Histogram', 'Registry']
    .map((name) => `exports.${name} = require('./lib/${name.toLowerCase()}');`)
    .join('\n'),
  // Fastify compiles schemas with them, which no route has.
  '/@fastify/ajv-compiler/index.js': '',
  '/@fastify/fast-json-stringify-compiler/index.js': '',
};

const replacements = {
  name: 'replacements',
  load: (id) => Object.entries(REPLACED).find(([end]) => id.endsWith(end))?.[1] ?? null,
};

const ROUTES = '/dist/src/client/routes.js';

/** What is computed of the table of all operations when a command starts, as data. */
const plainRoutes = {
  name: 'plain-routes',
  load: async (id) =>
    id.endsWith(ROUTES) ? `export const ROUTES = ${JSON.stringify((await import(id)).ROUTES)};` : null,
};

/** Node keeps the text of each file that it has loaded, with two bytes for every character if one is not of ASCII. */
const asciiText = {
  name: 'ascii-text',
  generateBundle: (_options, output) => {
    for (const chunk of Object.values(output)) {
      if (/\\[^\0-\x7f]/.test(chunk.code)) throw new Error(`${chunk.fileName} escapes a character beyond ASCII`);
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
