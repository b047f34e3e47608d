// Decides when a test file starts, and what may run beside it (`lanes.mjs`).
import { isListed } from './selection.mjs';

/** The slowest files start first, so that no core is idle at the end. */
const FIRST = [
  'sim/sim',
  'chaos/chaos',
  'clients/conformance',
  'integration/docs-commands',
  'integration/clock-was-ahead',
  'integration/cluster-full-disk',
  'integration/cluster-join',
  'integration/cluster-moves-to-join',
  'integration/upgrade-from',
  'integration/upgrade-hold',
  'integration/upgrade-old-log',
  'integration/upgrade-stored-jobs',
  'integration/cluster-agents',
  'integration/disaster-recovery',
  'integration/node-lifecycle',
  'integration/stream-features',
  'integration/stream-ranges',
  'released/data',
  'released/killed-data',
];
/** These tests measure latency, use fixed ports or need both cores, so they run exclusively. */
const ALONE = [
  'integration/misbehaving-jobs',
  'deploy/compose-faults',
  'deploy/compose-manual',
  'deploy/compose-recovery',
  'deploy/compose-secure',
  'kubernetes/chart',
  'kubernetes/chart-secure',
];
/** These tests mostly wait for real nodes, so an extra one may run while the CPUs are idle. */
const WAITING = ['integration/', 'released/'];
/** These tests never read the real clock, so they may run at the lowest priority, on CPU time that the others leave idle. */
const COMPUTING = [
  'sim/',
  'scheduler/',
  'raft/',
  'jobs/',
  'linearizability/',
  'incidents/',
  'api/backlog-reads',
  'api/jobs/field-sources',
  'api/webhooks/webhook-payloads',
  'cluster/formation/formation-faults',
  'released/log',
];

export function laneOf(name, size) {
  // At full length, integration tests measure latency too.
  if (ALONE.includes(name) || (size === 'long' && name.startsWith('integration/'))) return 'alone';
  if (size !== 'long' && isListed(name, COMPUTING)) return 'computing';
  return isListed(name, WAITING) ? 'waiting' : 'ordinary';
}

/** The waiting tests stay together at the end, where the extra lane can take them. */
export function slowestFirst(left, right) {
  const rankOf = (name) => (isListed(name, WAITING) ? 2 : 0) + (FIRST.includes(name) ? 0 : 1);
  return rankOf(left) - rankOf(right);
}
