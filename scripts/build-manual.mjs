// Builds the manual into web/dist/manual, if its pages, its own code or the dependencies have changed.
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const OUTPUT = 'web/dist/manual';
/** A digest, followed by the paths that it covers. It is written last, so an interrupted build leaves none. */
const STAMP = `${OUTPUT}/built`;
const FOLDERS = ['docs', 'scripts/manual', 'web/manual'];
const FILES = ['package.json', 'package-lock.json', 'scripts/build-manual.mjs', 'web/bell.svg', 'web/styles/theme.css'];

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const ownDigest = digest([...FILES, ...FOLDERS.flatMap(pathsIn)]);
const [builtDigest, ...builtSources] = existsSync(STAMP) ? readFileSync(STAMP, 'utf8').split('\n') : [];
if (builtDigest === ownDigest + digest(builtSources)) process.exit(0);
if (!existsSync('node_modules/markdown-it')) {
  console.error('skipping the manual: run `npm ci` to install its build tools');
  process.exit(0);
}
const { buildSite } = await import('./manual/site.mjs');
rmSync(OUTPUT, { recursive: true, force: true });
const sources = await buildSite(
  pathsIn('docs').filter((path) => path.endsWith('.md')),
  OUTPUT,
);
writeFileSync(STAMP, [ownDigest + digest(sources), ...sources].join('\n'));

function pathsIn(folder) {
  return readdirSync(folder, { recursive: true })
    .map((name) => `${folder}/${name.replaceAll('\\', '/')}`)
    .sort();
}

function digest(paths) {
  const hash = createHash('sha256');
  for (const path of paths.filter((one) => existsSync(one)))
    hash.update(`${path}\n`).update(statSync(path).isFile() ? readFileSync(path) : readdirSync(path).join());
  return hash.digest('hex');
}
