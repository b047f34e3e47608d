// Builds the web UI into web/dist, if its sources or dependencies have changed.
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const OUTPUT = 'web/dist';
/** A digest of the built sources. It is written last, so an interrupted build leaves none. */
const STAMP = `${OUTPUT}/built`;
const SETTINGS = ['package-lock.json', 'scripts/build-web.mjs'];

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const sources = digestSources();
if (existsSync(STAMP) && readFileSync(STAMP, 'utf8') === sources) process.exit(0);
if (!existsSync('node_modules/vite')) {
  console.error('skipping the web UI: run `npm ci` to install its build tools');
  process.exit(0);
}
const { build } = await import('vite');
// The folder also holds the manual, which has its own build.
for (const path of [STAMP, `${OUTPUT}/assets`]) rmSync(path, { recursive: true, force: true });
await build({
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
writeFileSync(STAMP, sources);

function digestSources() {
  const hash = createHash('sha256');
  // The UI imports job field definitions and response types from `src`.
  const entries = ['web', 'src/jobs', 'src/base', 'src/api'].flatMap((folder) =>
    readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile()),
  );
  const files = entries.map((entry) => join(entry.parentPath, entry.name)).filter((file) => !file.startsWith(OUTPUT));
  for (const file of [...files.sort(), ...SETTINGS]) hash.update(`${file}\n`).update(readFileSync(file));
  return hash.digest('hex');
}
