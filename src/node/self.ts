import type { SupportedLevels } from '../base/offered-level.ts';
import type { MachineStart } from '../jobs/machine-boot.ts';
import type { ClusterSettings } from '../scheduler/state/model/settings.ts';

/** The identity of a running node. `boot` is a number that grows with each restart. */
export interface Self extends SupportedLevels {
  readonly node: string;
  readonly boot: number;
  readonly name: string;
  readonly clusterUuid: string;
  readonly cluster: string;
  /** Ids of the voters known when the node started. */
  readonly voters: readonly string[];
  readonly settings: ClusterSettings;
  /** The level that a new cluster starts at, and this build's version. */
  readonly firstLevel: { readonly level: number; readonly version: string };
  /** Whether the machine has rebooted since the node last ran. Omitted if unknown. */
  readonly machine?: MachineStart;
  /** How long the node's shell jobs can outlive it. Omitted if they die with it. */
  readonly outlivedMs?: number;
}

export interface Timing {
  /** A node starts attempts only if a leader has answered a heartbeat sent within this time. Default: 5,000. */
  readonly leaseMs: number;
  /** Extra time after the lease before the leader closes a silent node's session. Default: 2,000. */
  readonly marginMs: number;
  /** A server that is unreachable for this long is removed from the cluster, if that is safe. Default: 0 (never). */
  readonly removeGoneAfterMs: number;
}

export const DEFAULT_TIMING: Timing = { leaseMs: 5_000, marginMs: 2_000, removeGoneAfterMs: 0 };
