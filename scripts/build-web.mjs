// Builds the web page of web/ into web/dist, where its sources or the packages have changed since.
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const OUTPUT = 'web/dist';
/** Which sources were built. Written last: a build that broke off leaves none. */
const STAMP = `${OUTPUT}/built`;
const SETTINGS = ['package-lock.json', 'scripts/build-web.mjs'];

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const sources = digestSources();
if (existsSync(STAMP) && readFileSync(STAMP, 'utf8') === sources) process.exit(0);
if (!existsSync('node_modules/vite')) {
  console.error('the web page is left out: run `npm ci`, which installs what builds it');
  process.exit(0);
}
const { build } = await import('vite');
await build({
  root: 'web',
  configFile: false,
  logLevel: 'warn',
  // Relative: the page does not know under which path a proxy shows it.
  base: './',
  build: {
    outDir: 'dist',
    emptyOutDir: true,
    target: 'es2022',
    assetsInlineLimit: 0,
    // What counts is the first load, zipped: `npm run bench -- page` measures it.
    chunkSizeWarningLimit: 700,
    modulePreload: { polyfill: false },
    license: { fileName: 'licences.json' },
    rollupOptions: {
      // Packages mark files for servers that draw pages, which says nothing here.
      onwarn: (warning, warn) => warning.code === 'MODULE_LEVEL_DIRECTIVE' || warn(warning),
      // How long a slow machine took is no news to somebody who starts Carillon.
      checks: { pluginTimings: false },
    },
  },
});
writeFileSync(STAMP, sources);

function digestSources() {
  const hash = createHash('sha256');
  // The editor knows the fields of a job from where they are written down, and all pages the types of answers.
  const entries = ['web', 'src/jobs', 'src/base', 'src/api'].flatMap((folder) =>
    readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile()),
  );
  const files = entries.map((entry) => join(entry.parentPath, entry.name)).filter((file) => !file.startsWith(OUTPUT));
  for (const file of [...files.sort(), ...SETTINGS]) hash.update(`${file}\n`).update(readFileSync(file));
  return hash.digest('hex');
}
