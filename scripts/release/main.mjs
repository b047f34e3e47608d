// Builds every artefact of a release into .build/release/TAG/, and publishes nothing:
//   npm run release -- TAG [x64|arm64]
// The build runs in a fresh clone of the tag, so ignored files and a stale node_modules cannot get into an artefact.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { releaseNotes, sourceProblems } from './source.mjs';

const ARCHITECTURES = {
  x64: { debian: 'amd64', gnu: 'x86_64' },
  arm64: { debian: 'arm64', gnu: 'aarch64' },
};

const root = fileURLToPath(new URL('../..', import.meta.url));
const [tag, ...selectedArchitectures] = process.argv.slice(2);
if (tag === undefined || !selectedArchitectures.every((name) => Object.hasOwn(ARCHITECTURES, name)))
  refuse(['usage: npm run release -- TAG [x64|arm64]']);
const architectures = Object.keys(ARCHITECTURES).filter(
  (name) => selectedArchitectures.length === 0 || selectedArchitectures.includes(name),
);
refuse(sourceProblems(root, tag));
refuse(toolProblems());

const version = tag.slice(1);
const releases = join(root, '.build', 'release');
mkdirSync(releases, { recursive: true });
const scratch = mkdtempSync(join(tmpdir(), 'carillon-release-'));
const source = join(scratch, 'source');
const output = join(releases, `.draft-${process.pid}`);
try {
  mkdirSync(source);
  mkdirSync(output);
  build();
  // The folder appears only when the release is complete.
  rmSync(join(releases, tag), { recursive: true, force: true });
  renameSync(output, join(releases, tag));
  for (const file of readdirSync(join(releases, tag)).sort()) console.log(`.build/release/${tag}/${file}`);
} catch (error) {
  console.error(`release: ${error.message}`);
  process.exitCode = 1;
} finally {
  for (const folder of [scratch, output]) rmSync(folder, { recursive: true, force: true });
}

function build() {
  run('git', '-c', 'advice.detachedHead=false', 'clone', '--quiet', '--shared', '--branch', tag, root, '.');
  process.env.SOURCE_DATE_EPOCH = capture('git', 'log', '-1', '--format=%ct').trim();
  run('npm', 'ci', '--loglevel=error', '--no-audit', '--no-fund');
  // This also builds the program.
  run('npm', 'pack', '--loglevel=warn', '--pack-destination', output);
  addClients();
  addChart();
  for (const architecture of architectures) {
    addPackages(architecture);
    addImage(architecture);
  }
  writeFileSync(join(output, 'NOTES.md'), releaseNotes(readFileSync(join(source, 'CHANGELOG.md'), 'utf8'), version));
  const sums = capture(
    'sha256sum',
    ...readdirSync(output)
      .sort()
      .map((file) => join(output, file)),
  );
  writeFileSync(join(output, 'SHA256SUMS'), sums.replaceAll(`${output}/`, ''));
}

function addClients() {
  run('npm', 'pack', '--loglevel=warn', '--pack-destination', output, './clients/typescript');
  const go = `carillon-go-${version}`;
  run('git', '-C', 'clients/go', 'archive', `--prefix=${go}/`, `--output=${output}/${go}.tar.gz`, 'HEAD');
}

function addChart() {
  run('helm', 'package', 'deploy/helm', '--destination', scratch);
  // Helm's file name is also that of the npm package.
  cpSync(join(scratch, `carillon-${version}.tgz`), join(output, `carillon-chart-${version}.tgz`));
}

function addPackages(architecture) {
  const { debian, gnu } = ARCHITECTURES[architecture];
  const baseName = `carillon-${version}-linux-${architecture}`;
  const packageFolder = join(source, '.build', 'package');
  run(process.execPath, 'scripts/package.mjs', architecture);
  const wheel = `carillon_client-${version}-py3-none-any.whl`;
  const system = [`carillon_${version}_${debian}.deb`, `carillon-${version}-1.${gnu}.rpm`];
  for (const file of [`${baseName}.tar.xz`, ...system, wheel]) cpSync(join(packageFolder, file), join(output, file));
  cpSync(join(packageFolder, baseName, 'sbom.json'), join(output, `${baseName}.cdx.json`));
}

function addImage(architecture) {
  const { debian } = ARCHITECTURES[architecture];
  const image = `carillon:${version}-${debian}`;
  const file = join(output, `carillon-image-${version}-linux-${architecture}.tar`);
  const values = { ARCHITECTURE: architecture, REVISION: capture('git', 'rev-parse', 'HEAD').trim() };
  const flags = Object.entries(values).map(([name, value]) => `--build-arg=${name}=${value}`);
  const dockerFlags = [`--platform=linux/${debian}`, '--network=none'];
  run('docker', 'build', ...dockerFlags, ...flags, '--file=deploy/Dockerfile', `--tag=${image}`, '.');
  // Fails if the base image and the package are for different architectures.
  run('docker', 'run', '--rm', ...dockerFlags, image, '--version');
  run('docker', 'save', '--output', file, image);
  // Docker makes the file readable only by its owner.
  run('chmod', '644', file);
  run('xz', '--threads=2', file);
}

/** Checked first, because the build needs some of these only after many minutes. */
function toolProblems() {
  const commands = [
    'docker info',
    'helm version',
    'go version',
    'python3 -m ensurepip --version',
    ...['dpkg-deb', 'rpmbuild', 'patchelf', 'xz'].map((program) => `${program} --version`),
    ...architectures.map((name) => `${ARCHITECTURES[name].gnu}-linux-gnu-gcc --version`),
  ];
  return commands
    .filter((command) => spawnSync(command, { shell: true, stdio: 'ignore' }).status !== 0)
    .map((command) => `"${command}" fails; docs/internals/releasing.md lists the required tools`);
}

/** Progress goes to stderr, so that stdout lists only the artefacts. */
function run(program, ...args) {
  console.error(`release: ${program} ${args.join(' ')}`);
  execute(program, args, process.stderr);
}

function capture(program, ...args) {
  return execute(program, args, 'pipe');
}

function execute(program, args, stdout) {
  const result = spawnSync(program, args, { cwd: source, encoding: 'utf8', stdio: ['ignore', stdout, 'inherit'] });
  if (result.status === 0) return result.stdout;
  throw new Error(`${program} failed: ${result.error?.message ?? result.signal ?? `exit status ${result.status}`}`);
}

function refuse(problems) {
  for (const problem of problems) console.error(`release: ${problem}`);
  if (problems.length > 0) process.exit(2);
}
