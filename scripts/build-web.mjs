// Builds the web UI into web/dist, if its sources or dependencies have changed.
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const OUTPUT = 'web/dist';
/** A digest, followed by the files that the UI imports from `src`. It is written last, so an interrupted build leaves none. */
const STAMP = `${OUTPUT}/built`;
const SETTINGS = ['package-lock.json', 'scripts/build-web.mjs'];

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const ownDigest = digest([...ownFiles(), ...SETTINGS]);
const [builtDigest, ...builtImports] = existsSync(STAMP) ? readFileSync(STAMP, 'utf8').split('\n') : [];
if (builtDigest === ownDigest + digest(builtImports)) process.exit(0);
if (!existsSync('node_modules/vite')) {
  console.error('skipping the web UI: run `npm ci` to install its build tools');
  process.exit(0);
}
const { build } = await import('vite');
// The folder also holds the manual, which has its own build.
for (const path of [STAMP, `${OUTPUT}/assets`]) rmSync(path, { recursive: true, force: true });
// Keeps what was read, so that an edit during the build causes another build.
const imports = new Map();
const recordImports = {
  name: 'record-imports',
  load(id) {
    const file = relative('.', id);
    if (!/^src[\\/]/.test(file)) return null;
    imports.set(file, readFileSync(file, 'utf8'));
    return imports.get(file);
  },
};
await build({
  plugins: [recordImports],
  root: 'web',
  configFile: false,
  logLevel: 'warn',
  // Use relative URLs, because a proxy may serve the UI under any path.
  base: './',
  build: {
    outDir: 'dist',
    emptyOutDir: false,
    target: 'es2022',
    assetsInlineLimit: 0,
    // The compressed size of the first load is what matters; `npm run bench -- page` measures it.
    chunkSizeWarningLimit: 700,
    modulePreload: { polyfill: false },
    license: { fileName: 'licences.json' },
    rollupOptions: {
      // Directives for server-side rendering, such as "use client", are irrelevant here.
      onwarn: (warning, warn) => warning.code === 'MODULE_LEVEL_DIRECTIVE' || warn(warning),
      // Do not show timing warnings to users on slow machines.
      checks: { pluginTimings: false },
    },
  },
});
const imported = [...imports.keys()];
writeFileSync(STAMP, [ownDigest + digest(imported, (file) => imports.get(file)), ...imported].join('\n'));

function ownFiles() {
  const entries = readdirSync('web', { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return entries.map((entry) => join(entry.parentPath, entry.name)).filter((file) => !file.startsWith(OUTPUT));
}

function digest(files, read = (file) => (existsSync(file) ? readFileSync(file) : '')) {
  const hash = createHash('sha256');
  for (const file of files.toSorted()) hash.update(`${file}\n`).update(read(file));
  return hash.digest('hex');
}
