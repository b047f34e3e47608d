/** The real-process tests of each guarantee in `docs/architecture.md`, and of recovery. CI runs them all, whatever they cost. */
export const PROMISES = {
  P1: ['integration/durability', 'integration/kill-nine', 'integration/cluster-failover'],
  P2: ['integration/kill-nine', 'integration/cluster-failover'],
  P3: ['integration/cluster-agents', 'integration/cluster-failover'],
  P4: ['integration/cluster-outbox', 'integration/cluster-restart'],
  P5: ['integration/cluster-divergence', 'integration/damaged-data'],
  P6: ['integration/misbehaving-jobs'],
  P7: ['integration/storage-error', 'integration/cluster-disk-space'],
  P8: ['integration/node-lifecycle', 'integration/threats/agent', 'integration/threats/roles'],
  P9: ['integration/cluster-quarantine'],
  'cluster recover': ['integration/disaster-recovery'],
  rollback: ['integration/upgrade-hold'],
  'stream ranges': ['integration/stream-ranges'],
};
