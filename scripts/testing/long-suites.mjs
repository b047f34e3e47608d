// The long suites by tier, with the Debian and conda-forge packages that they need. An item has one result. Its fields:
//   command, env    a shell command, in which `node` is the packaged Node
//   file            the test file that it runs, if any
//   lane            see `file-lanes.mjs`
//   reads           files and folders that it uses without spelling out their paths; see `result-keys.mjs`
//   clonesHead      it tests the last commit instead of the working tree
import { readdirSync, readFileSync } from 'node:fs';
import { laneOf, slowestFirst } from './file-lanes.mjs';
import { LONG } from './long-files.mjs';
import { isListed, isUnit, leavesTestsToCi, SELECTIONS } from './selection.mjs';

const ROOT = new URL('../../', import.meta.url);
const FILES = readdirSync(new URL('test', ROOT), { recursive: true })
  .flatMap((file) => /^(.+)\.test\.ts$/.exec(file)?.[1] ?? [])
  .sort()
  .sort(slowestFirst);
const SYSTEM_TOOLS = [
  'busybox',
  'curl',
  'gettext-base',
  'iproute2',
  'jq',
  'procps',
  'python3-venv',
  'strace',
  'tcpdump',
  'tinyproxy-bin',
  'zsh',
];
const CHAOS_TOOLS = ['curl', 'iproute2', 'iptables', 'strace'];
const PACKAGING = ['debootstrap', 'gcc', 'iproute2', 'patchelf', 'procps', 'python3-venv', 'xz-utils'];
const DOCKER = [...PACKAGING, 'docker-compose', 'docker.io', 'iptables'];
const HELM = { helm: 'kubernetes-helm' };
/** What images and packages are built from, besides the product. */
const IN_IMAGES = ['deploy', 'examples', 'scripts/package.mjs', 'scripts/python-wheel.mjs', 'test/tsconfig.json'];
const IN_PACKAGES = [...IN_IMAGES, ...JSON.parse(readFileSync(new URL('package.json', ROOT), 'utf8')).files];
const CLIENT_SCRIPTS = [
  'scripts/pack-client.mjs',
  'scripts/prepare-client.mjs',
  'scripts/python-wheel.mjs',
  'scripts/bundled-ws.mjs',
];
const EVERYTHING = readdirSync(ROOT);
const CLONING = ['deploy/compose-manual', 'deploy/compose-recovery', 'deploy/compose-secure'];
const ON_OLDEST_NODE = [
  'executors/',
  'cli/',
  'client/',
  'cluster/',
  'clients/conformance',
  'clients/typescript-command',
];

const RELEASE = {
  cluster: {
    about: 'all cluster tests',
    items: filesOf('cluster', 'integration/cluster-').map((file) => test(file)),
    debian: SYSTEM_TOOLS,
  },
  upgrade: {
    about: 'the upgrade from the latest release, rollbacks, and encryption',
    items: filesOf('upgrade', 'integration/upgrade-').map((file) => test(file)),
  },
  system: { about: 'examples and operator scenarios', items: testsOf('system'), debian: SYSTEM_TOOLS },
  page: { about: 'the web UI in Chromium', items: testsOf('page'), debian: ['chromium'] },
  seeds: { about: '40 simulated clusters', items: seeds(2001, 40) },
  chaos: {
    about: 'real clusters under faults, with an upgrade and a rollback',
    items: [chaos('upgrade', '--seed 7 --minutes 1.5'), chaos('rollback', '--seed 2 --roll-back --minutes 1.5')],
    debian: CHAOS_TOOLS,
  },
  package: {
    about: 'the npm package; the .deb, .rpm and tarball on a minimal Debian',
    items: [
      test('integration/package', { reads: IN_PACKAGES }),
      program(
        'deploy/package',
        [
          'files=$(XZ_OPT=-0 DPKG_DEB_COMPRESSOR_LEVEL=0 node scripts/package.mjs)',
          `CARILLON_PACKAGE=$(grep '[.]deb$' <<<"$files") node scripts/test.mjs deploy/package.test`,
          'node dist/test/packages/first-job.js $files',
        ].join(' && '),
        { file: 'deploy/package', reads: [...IN_PACKAGES, 'test/deploy/package.test.ts'] },
      ),
    ],
    debian: [...PACKAGING, 'lintian', 'rpm'],
  },
  release: {
    about: 'CPU time and memory, compared with the latest release',
    items: [program('comparison', 'node dist/bench/release/main.js')],
  },
  compose: { about: 'Docker Compose and its manual', items: filesOf('compose').map(inDocker), debian: DOCKER },
};

const EXTENDED = {
  runtimes: {
    about: 'unit tests, executors and client libraries, on the Node version that CI does not use for them',
    items: [
      ...FILES.filter((file) => isUnit(file) && !SELECTIONS.ci(file)).map((file) => test(file)),
      ...FILES.filter((file) => (isUnit(file) ? leavesTestsToCi(file) : isListed(file, ON_OLDEST_NODE))).map((file) =>
        test(file, { node: `'${process.execPath}'` }),
      ),
    ].map((item) => (/^(runner\/|manual\/|planted\/|[^/]+$)/.test(item.file) ? { ...item, reads: EVERYTHING } : item)),
    debian: SYSTEM_TOOLS,
  },
  clients: {
    about: 'installing the client libraries, the outbox recipe, a generated client, the released libraries',
    items: [
      ...testsOf('clients', { reads: [...CLIENT_SCRIPTS, 'docs/clients'] }),
      test('clients/conformance', { env: { CARILLON_LIBRARIES_FROM: 'release' } }),
      program('generated client', 'node scripts/generated-client.mjs'),
    ],
    debian: ['postgresql', 'python3-venv'],
  },
  apps: {
    about: 'example applications under their real servers, and traces across languages',
    items: testsOf('apps', { reads: [...CLIENT_SCRIPTS, 'examples'] }),
    debian: ['gcc', 'postgresql', 'python3-venv'],
  },
  migration: {
    about: 'the rows of the migration guides, on BullMQ and Celery and on Carillon',
    items: testsOf('migration', { reads: [...CLIENT_SCRIPTS, 'test/migration/drivers'] }),
    debian: ['python3-venv'],
  },
  stoppages: {
    about: 'notifications about stopped work and large incidents, on the real clock',
    items: testsOf('stoppages'),
  },
  proxies: {
    about: 'workers and producers behind nginx, HAProxy and Caddy',
    items: testsOf('proxies'),
    debian: ['caddy', 'haproxy', 'nginx'],
  },
  brokers: {
    about: 'Kafka, RabbitMQ, email, S3, traces and alerts against real servers',
    items: testsOf('brokers'),
    debian: ['default-jre-headless', 'exim4-daemon-light', 'maven', 'python3-pip', 'rabbitmq-server'],
    conda: { minio: 'minio-server' },
  },
  keycloak: {
    about: "the manual's single sign-on example against a real Keycloak",
    items: testsOf('keycloak'),
    debian: ['chromium', 'default-jre-headless', 'maven'],
  },
  benchmarks: { about: 'the benchmark programs', items: testsOf('benchmarks'), debian: SYSTEM_TOOLS },
  year: {
    about: 'a real cluster through two years of clock steps',
    items: [program('year', 'node dist/test/year/main.js')],
    debian: ['libfaketime'],
  },
  fuzzer: {
    about: 'the API fuzzer',
    items: [program('fuzzer', 'node scripts/schema-fuzz.mjs')],
    debian: ['python3-venv'],
  },
  deploy: {
    about: 'Compose under faults, its security, container jobs and the Helm chart',
    items: filesOf('deploy').map(inDocker),
    debian: DOCKER,
    conda: HELM,
  },
  systemd: {
    about: 'the .deb under a real systemd',
    items: filesOf('systemd').map((file) =>
      launched(file, `systemd.mjs ${file.slice('systemd/'.length)}`, IN_PACKAGES),
    ),
    debian: PACKAGING,
  },
  kubernetes: {
    about: 'the executor and the chart against a real API server',
    items: filesOf('kubernetes').map((file) => launched(file, `kubernetes.mjs ${file}`, IN_IMAGES)),
    debian: ['python3'],
    conda: { ...HELM, etcd: 'etcd', 'kube-apiserver': 'kubernetes-server' },
  },
  damage: { about: '100 damaged files in the directories of three servers', items: testsOf('damage') },
  'full-length': {
    about: 'more kills, outages, random requests and differential sequences',
    items: FILES.filter(isSized).map((file) => test(file, { size: 'long' })),
    debian: SYSTEM_TOOLS,
  },
  joins: {
    about: 'all orderings of two cycles and one intervention, against the model of joins',
    items: [program('orderings', 'node dist/test/scheduler/joins/all-orderings.js')],
  },
  'more-seeds': {
    about: '260 more simulated clusters, and random chaos seeds',
    items: [...seeds(2041, 260), chaos('long chaos', '--minutes 5'), chaos('chaos series', '--series 15')],
    debian: CHAOS_TOOLS,
  },
  planted: {
    about: 'planted bugs that the simulator, the checkers, the tests of CI and chaos must catch',
    items: [
      ...testsOf('planted'),
      program('simulator', 'node dist/test/mutants/main.js --simulator --jobs 2', { reads: ['test/sim'] }),
      program('CI', 'node dist/test/mutants/main.js --planted', { reads: EVERYTHING }),
      program('chaos', 'node dist/test/mutants/main.js --chaos', { reads: EVERYTHING }),
    ],
    debian: [...SYSTEM_TOOLS, ...CHAOS_TOOLS],
  },
};

export const TIERS = { release: RELEASE, extended: EXTENDED };
export const SUITES = { ...RELEASE, ...EXTENDED };

function filesOf(suite, prefix) {
  return FILES.filter((file) => isListed(file, LONG[suite]) || (prefix !== undefined && file.startsWith(prefix)));
}

function testsOf(suite, options) {
  return filesOf(suite).map((file) => test(file, options));
}

function test(file, { size = 'all', node = 'node', env = {}, reads = [], ...fields } = {}) {
  return {
    name: file,
    file,
    command: `${node} --test-reporter=tap dist/test/${file}.test.js`,
    env: { CARILLON_TEST_SIZE: size, ...env },
    isTap: true,
    lane: laneOf(file, size),
    reads: ['scripts/testing/test-bundle.mjs', ...reads],
    ...fields,
  };
}

function inDocker(file) {
  const env = { CARILLON_TEST_DEPLOY: '1', CARILLON_MEASUREMENTS: '.build/long/containers.json' };
  return test(file, { env, lane: 'alone', reads: IN_IMAGES, clonesHead: CLONING.includes(file) });
}

function program(name, command, fields = {}) {
  return { name, command, lane: 'alone', minutesMax: 180, ...fields };
}

/** A test file that needs a script to set up its surroundings. */
function launched(file, script, reads) {
  return program(file, `node scripts/${script}.test`, { file, reads: [`test/${file}.test.ts`, ...reads] });
}

function chaos(name, flags) {
  return program(name, `node dist/test/chaos/main.js ${flags}`, { minutesMax: 30 });
}

function seeds(first, count) {
  return Array.from({ length: count }, (_, index) => first + index).map((seed) => ({
    name: `seed ${seed}`,
    command: `node dist/test/sim/main.js --seeds 1 --from ${seed} --events 8000`,
    lane: 'computing',
  }));
}

function isSized(file) {
  return /^import .*helpers\/size\.ts/m.test(readFileSync(new URL(`test/${file}.test.ts`, ROOT), 'utf8'));
}
