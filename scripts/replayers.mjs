// Builds the replayers of `replayers/manifest.json` from the git history (see `replayers/README.md`). Needs GNU tar.
//   npm run replayers               rebuilds all of them, and fails if one differs from the archive
//   npm run replayers -- pin NAME   builds one, puts it in the archive, and records its checksum in the manifest
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import * as installedBundler from 'rolldown';
import { ARCHIVE, checksumOf, MANIFEST, readManifest, verifiedFiles } from './replayer-archive.mjs';

/** A replayer has no network, files, timers or npm packages. */
const ALLOWED_IMPORTS = new Set(['node:assert', 'node:assert/strict', 'node:crypto', 'node:zlib']);

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const manifest = readManifest();
const [action, wanted, ...extraArgs] = process.argv.slice(2);
if (action !== undefined && (action !== 'pin' || !Object.hasOwn(manifest, wanted) || extraArgs.length > 0)) {
  console.error(`usage: npm run replayers -- [pin NAME], where NAME is an entry of ${MANIFEST}`);
  process.exit(2);
}
const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'carillon-replayers-')));
process.on('exit', () => rmSync(scratch, { recursive: true, force: true }));
try {
  await (action === 'pin' ? pin(wanted) : verify());
} catch (error) {
  console.error(`replayers: ${error.message}`);
  process.exitCode = 1;
}

async function verify() {
  verifiedFiles();
  for (const [name, replayer] of Object.entries(manifest)) {
    const { commit, sha256 } = replayer;
    if (sha256 === undefined) throw new Error(`${name} is not pinned: run npm run replayers -- pin ${name}`);
    const actual = checksumOf(await build(name, replayer));
    if (actual !== sha256) throw new Error(`${name} builds with checksum ${actual}, but ${ARCHIVE} has ${sha256}`);
    console.log(`${name} matches a rebuild of ${commit}`);
  }
}

/** The other replayers keep their bytes. */
async function pin(name) {
  const commit = run('.', 'git', 'rev-parse', '--verify', `${manifest[name].commit}^{commit}`).trim();
  const replayer = { commit, rolldown: installedBundler.VERSION, exports: manifest[name].exports };
  const code = await build(name, replayer);
  const files = verifiedFiles().set(`${name}.js`, code);
  for (const [file, content] of files) writeFileSync(join(scratch, file), content);
  const metadata = ['--format=ustar', '--owner=0', '--group=0', '--numeric-owner', '--mode=644', '--mtime=@0'];
  const compression = ['--use-compress-program=gzip --best --no-name', `--file=${resolve(ARCHIVE)}`];
  run(scratch, 'tar', '--create', ...metadata, ...compression, '--', ...[...files.keys()].sort());
  const sha256 = checksumOf(code);
  writeFileSync(MANIFEST, `${JSON.stringify({ ...manifest, [name]: { ...replayer, sha256 } }, null, 2)}\n`);
  run('.', 'npx', '--no-install', 'biome', 'format', '--write', MANIFEST);
  console.log(`pinned ${name} at ${commit}, with checksum ${sha256}`);
}

/** Returns one ES module with the given exports of the commit's source, and whatever they use. */
async function build(name, { commit, rolldown: version, exports }) {
  const source = join(scratch, name);
  mkdirSync(source);
  run('.', 'git', 'archive', `--output=${source}.tar`, commit, 'src', 'package.json', 'tsconfig.json');
  run(source, 'tar', '--extract', `--file=${source}.tar`);
  const lines = Object.entries(exports).map(([file, names]) => `export { ${names.join(', ')} } from './${file}';`);
  writeFileSync(join(source, 'entry.ts'), lines.join('\n'));
  const { rolldown } = await loadBundler(version);
  const bundle = await rolldown({
    cwd: source,
    input: 'entry.ts',
    platform: 'node',
    // An import of an npm package cannot be resolved, which is only a warning.
    onLog: (level, log) => {
      if (level === 'warn') throw new Error(log.message);
    },
    treeshake: { moduleSideEffects: [{ external: true, sideEffects: false }] },
  });
  const { output } = await bundle.generate({ comments: false, codeSplitting: false });
  const [{ code, imports }] = output;
  const forbidden = imports.filter((module) => !ALLOWED_IMPORTS.has(module));
  if (forbidden.length > 0) throw new Error(`${name} imports ${forbidden.join(', ')}`);
  return code;
}

/** The output depends on the bundler's version, so a replayer is always rebuilt with the one that pinned it. */
function loadBundler(version) {
  if (version === installedBundler.VERSION) return installedBundler;
  const prefix = join(scratch, `rolldown-${version}`);
  const quiet = ['--ignore-scripts', '--loglevel=error', '--no-audit', '--no-fund'];
  run('.', 'npm', 'install', `--prefix=${prefix}`, ...quiet, `rolldown@${version}`);
  return import(pathToFileURL(createRequire(`${prefix}/`).resolve('rolldown')).href);
}

function run(cwd, program, ...args) {
  return execFileSync(program, args, { cwd, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
}
