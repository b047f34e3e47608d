// Decides which test files each command runs. A file is named by its path in `test/`, such as `jobs/runs/retry`; an entry that ends
// with a slash stands for a folder. A new file needs no entry: a unit test joins `npm test`, and any other test joins CI.

/** Tests that start nodes or other programs, or take long. Each file gets its own process. All other tests are unit tests. */
const SYSTEM = [
  'integration/',
  'released/',
  'differential/differential',
  'sim/',
  'chaos/chaos',
  'clients/',
  'page/',
  'deploy/alerts',
  'deploy/metrics-page',
  'build',
  'mutants',
  'helpers/arguments',
  'messages/email',
  'client/nats-client',
  'cluster/nats/nats-connection',
  'cluster/nats/nats-dial',
  'executors/clients/container-client',
  'executors/functions/function-executor',
  'executors/clients/gcppubsub-client',
  'executors/clients/grpc-client',
  'executors/shell/host-detachment',
  'executors/clients/kubernetes/kubernetes-attempts',
  'executors/clients/kubernetes-client',
  'executors/clients/kubernetes/kubernetes-obstacles',
  'executors/clients/nats-client',
  'executors/programs/programs',
  'executors/clients/rabbitmq-client',
  'executors/shell/shell-limits',
  'executors/shell/shell-sh',
  'executors/shell/shell-spawn',
  // They simulate days, or process large inputs.
  'api/backlog-reads',
  'api/jobs/field-sources',
  'api/webhooks/webhook-payloads',
  'jobs/schedule/cron/cron-engines',
  'scheduler/state/all-commands',
  'scheduler/late-starts',
  'scheduler/leader/replanner',
];

/** The system tests of `npm test`. */
const SMOKE = ['integration/first-run', 'integration/kill-nine', 'integration/cluster-failover', 'sim/sim'];

/** Unit tests that CI repeats on the packaged Node: they depend on the runtime. */
const REPEATED = [
  'actors/',
  'store/level-storage',
  'api/transports/socket-routes',
  'api/workers/worker-stream',
  'startup/memory-settings',
  'startup/pid-one',
];

/** Files that only the long suites run, by suite (`long-suites.mjs`). Those in `SMOKE` also run in `npm test`, at the size `quick`. */
const LONG = {
  cluster: [
    'integration/clock-was-ahead',
    'integration/cluster-audit',
    'integration/cluster-forming',
    'integration/cluster-full-disk',
    'integration/cluster-identities',
    'integration/cluster-join',
    'integration/cluster-links',
    'integration/cluster-logins',
    'integration/cluster-minority',
    'integration/cluster-monitoring',
    'integration/cluster-moves-to-join',
    'integration/cluster-nats',
    'integration/cluster-outage',
    'integration/cluster-outlook',
    'integration/cluster-peers',
    'integration/cluster-quarantine',
    'integration/cluster-disk-space',
    'integration/cluster-secrets',
    'integration/cluster-server-removal',
    'integration/cluster-servers',
    'integration/cluster-shop-day',
    'integration/cluster-stale',
    'integration/cluster-upgrade',
    'integration/cluster-workers',
    'integration/cluster-divergence',
    'integration/fleet-return',
    'integration/repeated-recovery',
    'integration/threats/leaked-key',
    'integration/disaster-recovery',
    'integration/cluster-agents',
    'integration/cluster-backup',
    'integration/cluster-cancellation',
    'integration/cluster-failover',
    'integration/cluster-lost-log',
    'integration/cluster-publishers',
    'integration/cluster-run-over-nats',
    'integration/cluster-runs',
    'integration/cluster-streams',
    'integration/cluster-waiting',
    'integration/cluster-webhooks',
    'integration/fleet-replacements',
    'integration/threats/network',
  ],
  system: [
    'bench/bench',
    'differential/planted',
    'integration/bench-raft',
    'integration/example-nats',
    'integration/example-workers',
    'integration/follow-output',
    'integration/package',
    'integration/proxy-node',
    'integration/stream-ranges',
    'integration/study-job',
    'integration/first-run',
    'integration/import',
    'integration/kill-nine',
    'integration/kubernetes-restart',
    'integration/maintenance',
    'integration/notifications',
    'integration/on-call/attention',
    'integration/on-call/backfill',
    'integration/on-call/run-history',
    'integration/rehearse',
    'integration/resources-in-git',
    'integration/restore-jobs',
    'integration/capacity-page',
    'integration/node-lifecycle',
    'linearizability/checker',
  ],
  upgrade: [
    'integration/format-conversion',
    'integration/lifecycle-phases',
    'integration/upgrade-format-crashes',
    'integration/upgrade-format-nats',
    'integration/upgrade-format-rolling',
    'integration/upgrade-hold',
    'integration/upgrade-to-encryption',
  ],
  page: ['page/'],
  clients: ['clients/installation', 'clients/outbox', 'clients/typescript-package'],
  apps: ['apps/'],
  proxies: ['proxies/'],
  brokers: ['brokers/'],
  keycloak: ['keycloak/'],
  package: ['deploy/package'],
  deploy: [
    'deploy/compose',
    'deploy/compose-faults',
    'deploy/compose-manual',
    'deploy/compose-secure',
    'deploy/container',
    'deploy/helm',
  ],
  systemd: ['systemd/'],
  kubernetes: ['kubernetes/'],
};
/** Exceptions to the folders in `LONG`. */
const NOT_LONG = ['page/main-pages'];

/** The options of `scripts/test.mjs`. `quick` and `ci` together cover `all`. */
export const SELECTIONS = {
  quick: (name) => isUnit(name) || isListed(name, SMOKE),
  unit: isUnit,
  ci: (name) => !isLong(name) && (!isUnit(name) || isListed(name, REPEATED)),
  all: (name) => !isLong(name) || isListed(name, SMOKE),
};

export const LISTED = [...SYSTEM, ...SMOKE, ...REPEATED, ...Object.values(LONG).flat(), ...NOT_LONG];

export function isUnit(name) {
  return !isListed(name, SYSTEM) && !isLong(name);
}

/** The files of a long suite, as arguments for `scripts/test.mjs`. */
export function patternsOf(suite) {
  return LONG[suite].map((entry) => (entry.endsWith('/') ? entry : `${entry}.test`));
}

export function isListed(name, entries) {
  return entries.some((entry) => (entry.endsWith('/') ? name.startsWith(entry) : name === entry));
}

function isLong(name) {
  return isListed(name, Object.values(LONG).flat()) && !isListed(name, NOT_LONG);
}
