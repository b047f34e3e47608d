// Decides which test files each command runs. A file is named by its path in `test/`, such as `jobs/runs/retry`; an entry that ends
// with a slash stands for a folder. A new file needs no entry: a unit test joins `npm test`, and any other test joins CI.
import { readFileSync } from 'node:fs';
import { LONG, NOT_LONG } from './long-files.mjs';

/** Tests that start nodes or other programs, or take long. Each file gets its own process. All other tests are unit tests. */
const SYSTEM = [
  'integration/',
  'released/',
  'differential/differential',
  'differential/payloads',
  'sim/',
  'chaos/chaos',
  'clients/',
  'page/',
  'deploy/alerts',
  'deploy/metrics-page',
  'build',
  'manual/build',
  'mutants',
  'helpers/arguments',
  'messages/email',
  'bench/study/plot',
  'cli/commands/backup/verify-state',
  'client/nats-client',
  'cluster/nats/nats-connection',
  'cluster/nats/nats-dial',
  'cluster/nats/nats-transport',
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
  'executors/shell/shell-spawn',
  // They simulate days, or process large inputs.
  'incidents/',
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

/** The options of `scripts/test.mjs`. `quick` and `ci` together cover `all`. */
export const SELECTIONS = {
  quick: (name) => isUnit(name) || isListed(name, SMOKE),
  unit: isUnit,
  ci: (name) => (!isLong(name) && (!isUnit(name) || isListed(name, REPEATED))) || leavesTestsToCi(name),
  all: (name) => !isLong(name) || isListed(name, SMOKE),
};

export const LISTED = [...SYSTEM, ...SMOKE, ...REPEATED, ...Object.values(LONG).flat(), ...NOT_LONG];

export function isUnit(name) {
  return !isListed(name, SYSTEM) && !isLong(name);
}

export function isListed(name, entries) {
  return entries.some((entry) => (entry.endsWith('/') ? name.startsWith(entry) : name === entry));
}

/** Whether `npm test` runs the file without its slow tests, or at a smaller size. */
export function leavesTestsToCi(name) {
  const source = new URL(`../../test/${name}.test.ts`, import.meta.url);
  return SELECTIONS.quick(name) && /^import .*\/(slow|size)\.ts';/m.test(readFileSync(source, 'utf8'));
}

function isLong(name) {
  return isListed(name, Object.values(LONG).flat()) && !isListed(name, NOT_LONG);
}
