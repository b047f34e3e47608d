// The long suites, in the order in which they run: a shell command, and the Debian and conda-forge packages that it needs.
import { patternsOf } from './selection.mjs';

const TEST = 'node scripts/test.mjs';
const SYSTEM_TOOLS = ['curl', 'iproute2', 'jq', 'procps', 'python3-venv', 'tcpdump', 'tinyproxy-bin'];
const PACKAGING = ['debootstrap', 'gcc', 'iproute2', 'patchelf', 'procps', 'xz-utils'];
const HELM = { helm: 'kubernetes-helm' };
/** The test files that do more at full length. */
const SIZED = `$(grep -rlF helpers/size.ts test --include='*.test.ts' | sed 's/^test.//; s/.ts$//')`;

const filesOf = (suite) => `${TEST} ${patternsOf(suite).join(' ')}`;

export const SUITES = {
  unit: { about: 'unit tests on the packaged Node', command: `${TEST} --unit`, debian: SYSTEM_TOOLS },
  'oldest-node': {
    about: 'executors and client libraries on the installed Node',
    command: `'${process.execPath}' scripts/test.mjs --ci executors/ client/ clients/conformance clients/typescript-command`,
    debian: SYSTEM_TOOLS,
  },
  cluster: { about: 'the slowest cluster tests', command: filesOf('cluster'), debian: SYSTEM_TOOLS },
  system: {
    about: 'the npm package, examples, operator scenarios, benchmarks, planted differences',
    command: filesOf('system'),
    debian: SYSTEM_TOOLS,
  },
  upgrade: {
    about: 'rolling upgrades from earlier releases, the differential test against two, and the switch to data format 2',
    command: [
      `CARILLON_UPGRADE_FROM=9c52d5a6 ${filesOf('upgrade')} integration/upgrade-from`,
      ...['5c8facfa', 'b9ba543a'].map(
        (commit) =>
          `CARILLON_UPGRADE_FROM=${commit} DIFFERENTIAL_RELEASE=${commit} ${TEST} integration/upgrade-from differential/differential released/client-types`,
      ),
      `${TEST} --long integration/format-conversion`,
    ].join(' && '),
  },
  page: { about: 'the web UI in Chromium', command: filesOf('page'), debian: ['chromium'] },
  clients: {
    about: 'installing the client libraries, the outbox recipe, a generated client, the released libraries',
    command: `${filesOf('clients')} && node scripts/generated-client.mjs && CARILLON_LIBRARIES_FROM=release ${TEST} clients/conformance`,
    debian: ['postgresql', 'python3-venv'],
  },
  apps: {
    about: 'example applications under their real servers, and traces across languages',
    command: filesOf('apps'),
    debian: ['gcc', 'postgresql', 'python3-venv'],
    conda: { 'python3.14': 'python=3.14' },
  },
  proxies: {
    about: 'workers and producers behind nginx, HAProxy and Caddy',
    command: filesOf('proxies'),
    debian: ['caddy', 'haproxy', 'nginx'],
  },
  chaos: {
    about: 'real clusters under faults',
    command: ['--minutes 5', '--roll-back --minutes 2', '--series 15']
      .map((flags) => `node dist/test/chaos/main.js ${flags}`)
      .join(' && '),
    debian: ['curl', 'iproute2', 'iptables'],
  },
  year: {
    about: 'a real cluster through a year of clock steps',
    command: 'node dist/test/year/main.js',
    debian: ['libfaketime'],
  },
  release: {
    about: 'CPU time and memory, compared with the latest release',
    command: 'node dist/bench/release/main.js',
  },
  fuzzer: { about: 'the API fuzzer', command: 'node scripts/schema-fuzz.mjs', debian: ['python3-venv'] },
  brokers: {
    about: 'Kafka, RabbitMQ, email, S3, traces and alerts against real servers',
    command: filesOf('brokers'),
    debian: ['default-jre-headless', 'exim4-daemon-light', 'maven', 'python3-pip', 'rabbitmq-server'],
  },
  keycloak: {
    about: "the manual's single sign-on example against a real Keycloak",
    command: filesOf('keycloak'),
    debian: ['chromium', 'default-jre-headless', 'maven'],
  },
  package: {
    about: 'a rebuild of the frozen server; the .deb, .rpm and tarball on a minimal Debian',
    command: [
      'node scripts/freeze.mjs',
      'files=$(XZ_OPT=-0 DPKG_DEB_COMPRESSOR_LEVEL=0 node scripts/package.mjs)',
      `CARILLON_PACKAGE=$(grep '[.]deb$' <<<"$files") ${filesOf('package')}`,
      'node dist/test/packages/first-job.js $files',
    ].join(' && '),
    debian: [...PACKAGING, 'lintian', 'rpm'],
  },
  deploy: {
    about: 'Docker Compose, container jobs and the Helm chart',
    command: `CARILLON_TEST_DEPLOY=1 ${filesOf('deploy')}`,
    debian: [...PACKAGING, 'docker-compose', 'docker.io', 'iptables'],
    conda: HELM,
  },
  systemd: { about: 'the .deb under a real systemd', command: 'node scripts/systemd.mjs', debian: PACKAGING },
  kubernetes: {
    about: 'the executor and the chart against a real API server',
    command: 'node scripts/kubernetes.mjs',
    debian: ['python3'],
    conda: { ...HELM, etcd: 'etcd', 'kube-apiserver': 'kubernetes-server' },
  },
  'full-length': {
    about: 'more kills, outages, random requests and differential sequences',
    command: `${TEST} --long ${SIZED}`,
    debian: SYSTEM_TOOLS,
  },
  seeds: {
    about: '300 simulated clusters',
    command:
      'npx tsc --project test/sim --noEmit && node dist/test/sim/main.js --seeds 300 --from 2001 --events 8000 --jobs 2',
  },
  planted: { about: 'planted bugs that the simulator must catch', command: 'node dist/test/sim/planted.js --jobs 2' },
};
