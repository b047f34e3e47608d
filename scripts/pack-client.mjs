// Packs @carillon/client into the current folder, from a clone in which nothing is installed.
// It builds in a temporary copy, with only the packages that the library needs, in their locked versions.
import { execSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const SOURCES = ['LICENSE', 'package-lock.json', 'tsconfig.json', 'clients/typescript', 'scripts', 'src'];
const PACKAGES = ['typescript', 'rolldown', 'nats', 'ws', '@types/node', '@types/ws'];

if (process.argv.length > 2) {
  console.error('usage: node scripts/pack-client.mjs');
  process.exit(2);
}
const root = fileURLToPath(new URL('..', import.meta.url));
const copy = mkdtempSync(join(tmpdir(), 'carillon-client-'));
// A shell finds `npm.cmd` on Windows.
const run = (command) => execSync(command, { cwd: copy, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
try {
  for (const path of SOURCES) cpSync(join(root, path), join(copy, path), { recursive: true });
  const { name, version, type, ...manifest } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const versions = { ...manifest.dependencies, ...manifest.devDependencies };
  const dependencies = Object.fromEntries(PACKAGES.map((dependency) => [dependency, versions[dependency]]));
  writeFileSync(join(copy, 'package.json'), JSON.stringify({ name, version, type, dependencies }));
  run('npm install --ignore-scripts --no-audit --no-fund --loglevel=error');
  const tarball = run('npm pack --silent ./clients/typescript').trim().split('\n').at(-1);
  cpSync(join(copy, tarball), tarball);
  console.log(tarball);
} catch (error) {
  console.error(`pack-client: ${error.message}\n${error.stdout ?? ''}`);
  process.exitCode = 1;
} finally {
  rmSync(copy, { recursive: true, force: true });
}
