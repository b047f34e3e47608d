// Builds the self-contained installation packages, which include Node.js and nats-server.
//   npm run package -- [x64|arm64] [--deb-only | --program-only]
// `--program-only` is for the Dockerfile: it prints a folder with the program, without the manual, and needs no git history.
// The build is reproducible with the same Debian and Go versions.
import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundle, LEVEL_FILE } from './bundle.mjs';
import { bashCompletion, manualPage } from './command-help.mjs';
import { addNatsServer } from './nats-server.mjs';
import { installPackagedNode } from './prerequisites.mjs';
import { makeWheel } from './python-wheel.mjs';
import { UNPACKED } from './replayer-archive.mjs';
import { makeDebianPackage, makeRpm } from './system-packages.mjs';

/** Per architecture: the toolchain triple, its names in packages, Debian's libatomic package and the LevelDB add-on. */
const PLATFORMS = {
  x64: {
    triple: 'x86_64-linux-gnu',
    debian: 'amd64',
    rpm: 'x86_64',
    atomic: 'libatomic1',
    level: 'linux-x64/classic-level.node',
  },
  arm64: {
    triple: 'aarch64-linux-gnu',
    debian: 'arm64',
    rpm: 'aarch64',
    atomic: process.arch === 'arm64' ? 'libatomic1' : 'libatomic1-arm64-cross',
    level: 'linux-arm64/classic-level.armv8.node',
  },
};
const OUTPUT = '.build/package';
/** Required by Node.js, but missing from a minimal Debian. */
const ATOMIC = 'libatomic.so.1';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const isDebOnly = process.argv.includes('--deb-only');
const isProgramOnly = process.argv.includes('--program-only');
const [architecture = process.arch] = process.argv.slice(2).filter((arg) => !/^--(deb|program)-only$/.test(arg));
const platform =
  PLATFORMS[architecture] ??
  fail(`unknown architecture ${architecture}; available: ${Object.keys(PLATFORMS).join(', ')}`);
const { name, version, description, license, config, files } = readJson('package.json');
const baseName = `${name}-${version}-linux-${architecture}`;
const folder = `${OUTPUT}/${baseName}`;

rmSync(folder, { recursive: true, force: true });
const packages = await bundle(`${folder}/dist`);
cpSync(`node_modules/classic-level/prebuilds/${platform.level}`, `${folder}/dist/${LEVEL_FILE}`);
const starter = `${folder}/dist/starter-linux-${architecture}`;
run(`${platform.triple}-gcc`, '-O2', '-s', '-static', '-o', starter, 'src/executors/shell/starter.c');
cpSync('web/dist', `${folder}/web/dist`, { recursive: true, filter: (file) => !file.endsWith('/built') });
cpSync(UNPACKED, `${folder}/${UNPACKED}`, { recursive: true });
writeJson(`${folder}/package.json`, { name, version, description, license, type: 'module' });
cpSync('deploy/package/carillon', `${folder}/bin/carillon`);
const nats = addNatsServer({ folder: `${folder}/nats-server`, version: config.nats, architecture });
const browserParts = ['web/dist', 'web/dist/manual'].flatMap((site) => readJson(`${site}/licences.json`));
const parts = [...addNode(), ...nats, ...packages.map(addLicence), ...browserParts];
writeJson(`${folder}/sbom.json`, billOfMaterials(parts));
if (isProgramOnly) {
  cpSync('LICENSE', `${folder}/LICENSE`);
  console.log(folder);
  process.exit(0);
}
addManual();
// Tracked files only, because the folder may also hold generated secrets.
for (const file of run('git', 'ls-files', 'deploy', ':!deploy/.gitignore').trim().split('\n'))
  cpSync(file, `${folder}/${file}`);
process.env.SOURCE_DATE_EPOCH ??= run('git', 'log', '-1', '--format=%ct').trim();
for (const unit of ['carillon@.service', 'stop-carillon-jobs.service'])
  cpSync(`deploy/package/${unit}`, `${folder}/share/${unit}`);
writeFileSync(`${folder}/share/carillon.1`, await manualPage(version, process.env.SOURCE_DATE_EPOCH));
writeFileSync(`${folder}/share/carillon`, await bashCompletion());
run('chmod', '--recursive', 'u=rwX,go=rX', folder);
const options = { folder, root: `${OUTPUT}/root`, version, description, license, run };
const artefacts = [
  ...(isDebOnly ? [] : [pack(`${OUTPUT}/${baseName}.tar.xz`)]),
  makeDebianPackage({ ...options, architecture: platform.debian, output: OUTPUT }),
  ...(!isDebOnly && hasRpm() ? [makeRpm({ ...options, architecture: platform.rpm, output: OUTPUT })] : []),
  ...(isDebOnly ? [] : [makeWheel(OUTPUT), packClient()]),
];
for (const file of artefacts) {
  const [digest] = run('sha256sum', file).split(' ');
  writeFileSync(`${file}.sha256`, `${digest}  ${basename(file)}\n`);
  console.log(file);
}

/** Copies the README and the files that it links to: everything in the npm package except the build output. */
function addManual() {
  const paths = files.filter((path) => !path.split(/[!/]/).includes('dist'));
  // Running the Python examples leaves bytecode caches behind.
  const filter = (file) => basename(file) !== '__pycache__';
  for (const path of paths) cpSync(path, `${folder}/${path}`, { recursive: true, filter });
}

/** Adds Node.js from npm, stripped of debug symbols. Returns its SBOM components. */
function addNode() {
  const from = installPackagedNode(architecture);
  const to = `${folder}/node`;
  mkdirSync(to);
  run(`${platform.triple}-strip`, '-o', `${to}/node`, `${from}/bin/node`);
  cpSync(`${from}/LICENSE`, `${to}/LICENSE`);
  const purl = `pkg:github/nodejs/node@v${config.node}`;
  const node = { type: 'application', name: 'node', version: config.node, identifier: 'MIT', purl };
  if (!run('patchelf', '--print-needed', `${to}/node`).includes(ATOMIC)) return [node];
  const candidates = [`/usr/lib/${platform.triple}`, `/usr/${platform.triple}/lib`].map((directory) =>
    join(directory, ATOMIC),
  );
  const library = candidates.find(existsSync) ?? fail(`Node needs ${ATOMIC}: install Debian's ${platform.atomic}`);
  copyFileSync(library, `${to}/${ATOMIC}`);
  copyFileSync(`/usr/share/doc/${platform.atomic}/copyright`, `${to}/LICENSE.libatomic`);
  run('patchelf', '--set-rpath', '$ORIGIN', `${to}/node`);
  const [, atomicVersion] = run('dpkg-query', '--show', platform.atomic).trim().split('\t');
  const atomic = {
    identifier: 'GPL-3.0-or-later WITH GCC-exception-3.1',
    purl: `pkg:deb/debian/${platform.atomic}@${atomicVersion}`,
  };
  return [node, { name: 'libatomic', version: atomicVersion, ...atomic }];
}

/**
 * Writes a bundled dependency's licence and a minimal `package.json`. Vulnerability scanners read that file, and Carillon
 * uses it to detect the available broker clients.
 */
function addLicence(from) {
  const to = join(folder, from.slice(from.indexOf('/node_modules/')));
  const { name, version, license } = readJson(`${from}/package.json`);
  mkdirSync(to, { recursive: true });
  writeJson(`${to}/package.json`, { name, version, license });
  const licences = readdirSync(from).filter((file) => /^(licen[cs]e|notice|copying)/i.test(file));
  for (const file of licences) writeFileSync(`${to}/${file}`, readFileSync(`${from}/${file}`));
  // This licence must accompany every copy, but some packages omit its text.
  if (licences.length === 0 && license === 'Apache-2.0') cpSync('LICENSE', `${to}/LICENSE`);
  return { name, version, identifier: license };
}

/** Returns the SBOM in CycloneDX format. */
function billOfMaterials(parts) {
  const all = parts.map(({ type = 'library', name, version, identifier, purl }) => ({
    type,
    name,
    version,
    ...(identifier === undefined ? {} : { licenses: [{ expression: identifier }] }),
    purl: purl ?? `pkg:npm/${name.replace('@', '%40')}@${version}`,
  }));
  const components = [...new Map(all.map((part) => [part.purl, part])).values()];
  const component = { type: 'application', name, version, licenses: [{ expression: license }] };
  return { bomFormat: 'CycloneDX', specVersion: '1.6', version: 1, metadata: { component }, components };
}

/** Creates a reproducible tarball, with fixed timestamps, owners and file order. */
function pack(file) {
  const owner = ['--owner=0', '--group=0', '--numeric-owner'];
  const reproducible = ['--sort=name', ...owner, `--mtime=@${process.env.SOURCE_DATE_EPOCH}`];
  const compressed = ['--use-compress-program=xz --threads=2', `--file=${file}`];
  run('tar', '--create', ...reproducible, ...compressed, `--directory=${OUTPUT}`, baseName);
  return file;
}

function packClient() {
  return `${OUTPUT}/${run('npm', 'pack', '--silent', '--pack-destination', OUTPUT, './clients/typescript').trim()}`;
}

/** The RPM is optional, because few Debian machines have `rpmbuild`. */
function hasRpm() {
  return spawnSync('rpmbuild', ['--version']).status === 0;
}

function readJson(file) {
  return JSON.parse(readFileSync(file, 'utf8'));
}

function writeJson(file, value) {
  writeFileSync(file, `${JSON.stringify(value, null, 2)}\n`);
}

function run(program, ...args) {
  return execFileSync(program, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
}

function fail(text) {
  console.error(`package: ${text}`);
  process.exit(1);
}
