// Bundles the frozen server: `node scripts/bundle-frozen.mjs FOLDER`.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { rolldown } from 'rolldown';

const ENTRIES = ['src/frozen/server.ts', 'src/node/consensus.worker.ts', 'src/cluster/tls/issuer.worker.ts'];

async function bundle(folder) {
  const bundling = await rolldown({
    input: Object.fromEntries(ENTRIES.map((file) => [basename(file, '.ts'), file])),
    platform: 'node',
    // It must match the native add-on of the installation.
    external: 'classic-level',
    // The output must not depend on where node_modules is stored.
    resolve: { symlinks: false },
    transform: { target: 'node20.19' },
    onLog: (level, log) => {
      if (level === 'warn' && log.code !== 'INEFFECTIVE_DYNAMIC_IMPORT') throw new Error(log.message);
    },
    plugins: [replacements, asciiText],
    treeshake: { moduleSideEffects: [{ external: true, sideEffects: false }] },
  });
  const { output } = await bundling.write({ dir: folder, minify: true, entryFileNames: '[name].js' });
  const folders = [...new Set(output.flatMap((chunk) => chunk.moduleIds ?? []).flatMap(packageOf))].sort();
  const packages = folders.map((path) => {
    const { name, version, license } = JSON.parse(readFileSync(`${path}/package.json`, 'utf8'));
    return { name, version, license, folder: path.slice(path.indexOf('/node_modules/') + 1) };
  });
  writeFileSync(`${folder}/packages.json`, `${JSON.stringify(packages, null, 2)}\n`);
  writeFileSync(`${folder}/LICENSES.txt`, packages.map(licenseText).join('\n\n'));
}

function licenseText({ name, version, license, folder }) {
  const files = readdirSync(folder).filter((file) => /^(licen[cs]e|notice|copying)/i.test(file));
  const texts = files.sort().map((file) => readFileSync(`${folder}/${file}`, 'utf8'));
  return [`== ${name} ${version} (${license})`, ...texts].join('\n\n');
}

/** Files of packages that read otherwise here, by the end of their paths. */
const REPLACED = {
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

await bundle(process.argv[2]);
