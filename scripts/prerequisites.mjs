// Installs the programs that tests and packages need, unless they are present. For shell scripts:
//   node scripts/prerequisites.mjs debian PACKAGE…
//   node scripts/prerequisites.mjs node              prints the folder of the packaged Node's executable
//   node scripts/prerequisites.mjs nats              prints the path of a nats-server of the packaged version
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { addNatsServer } from './nats-server.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));

/** Needs root if a package is missing. */
export function installDebian(packages) {
  const statusOf = (name) => spawnSync('dpkg-query', ['--status', name], { encoding: 'utf8' }).stdout ?? '';
  const missing = packages.filter((name) => !/^Status: .* installed$/m.test(statusOf(name)));
  if (missing.length === 0) return;
  console.error(`installing ${missing.join(', ')}`);
  run('apt-get', '-qq', 'update');
  run('apt-get', '-qq', 'install', '--no-install-recommends', ...missing);
}

/** Takes conda-forge packages by the name of a program that each provides. Returns the folders to add to the PATH. */
export function installConda(packages) {
  const missing = Object.entries(packages).filter(([program]) => !isOnPath(program));
  return missing.map(([program, name]) => {
    const prefix = join(root, '.build/conda', name);
    if (!existsSync(join(prefix, 'bin', program))) {
      if (!isOnPath('micromamba')) throw new Error(`install ${program}, or micromamba to fetch it from conda-forge`);
      console.error(`installing ${name}`);
      run('micromamba', 'create', '--yes', '--quiet', '--prefix', prefix, '--channel', 'conda-forge', name);
    }
    return join(prefix, 'bin');
  });
}

/** Returns the folder of the Node version that the packages contain. */
export function installPackagedNode(architecture = process.arch) {
  const version = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).config.node;
  const prefix = join(root, `.build/node-${version}-${architecture}`);
  const folder = `${prefix}/node_modules/node-linux-${architecture}`;
  // `--force` allows another architecture than this machine's.
  const flags = ['--force', '--loglevel=error', '--no-save', '--no-audit', '--no-fund', `--prefix=${prefix}`];
  if (!existsSync(folder)) run('npm', 'install', ...flags, `node-linux-${architecture}@${version}`);
  return folder;
}

/** Returns a nats-server of the version that the packages contain. If none is installed, it is built once, with Go. */
function installPackagedNats() {
  const version = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).config.nats;
  const cached = join(root, `.build/nats-server-${version}`);
  const onPath = process.env.PATH.split(':').map((folder) => join(folder, 'nats-server'));
  const found = [cached, process.env.NATS_SERVER, ...onPath].find(
    (file) => file && spawnSync(file, ['--version'], { encoding: 'utf8' }).stdout?.trim().endsWith(`v${version}`),
  );
  if (found !== undefined) return found;
  if (!isOnPath('go')) throw new Error(`put nats-server ${version} on the PATH, or Go to build it`);
  mkdirSync(join(root, '.build'), { recursive: true });
  // Test files may do this concurrently.
  const staging = mkdtempSync(`${cached}-`);
  try {
    addNatsServer({ folder: join(staging, 'build'), version, architecture: process.arch });
    renameSync(join(staging, 'build/nats-server'), cached);
  } finally {
    rmSync(staging, { recursive: true });
  }
  return cached;
}

function isOnPath(program) {
  return process.env.PATH.split(':').some((folder) => existsSync(join(folder, program)));
}

function run(program, ...args) {
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  execFileSync(program, args, { env, stdio: ['ignore', 'ignore', 'inherit'] });
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const [kind, ...packages] = process.argv.slice(2);
  if (kind === 'debian') installDebian(packages);
  else if (kind === 'node') console.log(`${installPackagedNode()}/bin`);
  else if (kind === 'nats') console.log(installPackagedNats());
  else throw new Error('usage: prerequisites.mjs debian PACKAGE… | node | nats');
}
