// The `prepare` script of @carillon/client, which npm runs when it packs the library or installs it from git or a folder.
// In a clone in which nothing is installed, it builds in a temporary copy, with only the packages that the library needs.
import { execSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const SOURCES = ['LICENSE', 'package-lock.json', 'tsconfig.json', 'scripts', 'src'];
const PACKAGES = ['typescript', 'rolldown', 'nats', 'ws', '@types/node', '@types/ws'];
const OUTPUT = 'clients/typescript/dist';

const root = fileURLToPath(new URL('..', import.meta.url));
// For a git dependency, npm runs this script twice: in an `npm install` inside its clone, and again before it packs.
const isFirstOfTwo = '_PACOTE_NO_PREPARE_' in process.env && process.env.INIT_CWD === process.cwd();
if (existsSync(join(root, 'node_modules/rolldown'))) await import('./build-client.mjs');
else if (!isFirstOfTwo) buildInCopy();

function buildInCopy() {
  const copy = mkdtempSync(join(tmpdir(), 'carillon-client-'));
  // A shell finds `npm.cmd` on Windows. Standard output is left to `npm pack`.
  const run = (command) => execSync(command, { cwd: copy, stdio: ['ignore', process.stderr, 'inherit'] });
  try {
    for (const path of SOURCES) cpSync(join(root, path), join(copy, path), { recursive: true });
    const { name, version, type, ...manifest } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
    const versions = { ...manifest.dependencies, ...manifest.devDependencies };
    const dependencies = Object.fromEntries(PACKAGES.map((dependency) => [dependency, versions[dependency]]));
    writeFileSync(join(copy, 'package.json'), JSON.stringify({ name, version, type, dependencies }));
    // The flags override those of the calling npm, which it passes on in the environment.
    const isolated = '--prefix=. --no-global --no-dry-run --include=optional --ignore-scripts';
    run(`npm install ${isolated} --prefer-offline --no-audit --no-fund --loglevel=error`);
    run('node scripts/build-client.mjs');
    rmSync(join(root, OUTPUT), { recursive: true, force: true });
    cpSync(join(copy, OUTPUT), join(root, OUTPUT), { recursive: true });
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}
