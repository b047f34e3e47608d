import type { MachineStart } from './machine-boot.ts';
import type { Sharing } from './placement/queue-shares.ts';
import type { WorkerTypes } from './placement/worker-types.ts';

/** The attributes of a node that clients see. */
export interface NodeSummary {
  readonly node: string;
  readonly boot: number;
  readonly name: string;
  readonly isServer: boolean;
  readonly tags: Readonly<Record<string, string>>;
  readonly slots: number;
  readonly version: string;
  readonly address: string;
  /** Absent if the node takes runs of every type. */
  readonly types?: WorkerTypes;
}

/** A node's description of itself. Its row stores these fields under the same names. */
export interface NodeDescription extends NodeSummary {
  /** ID of the server that proxies this node's messages in both directions. Absent if it connects directly. */
  readonly via?: string;
  /** How a worker's queues share its slots. Absent if they take turns. */
  readonly sharing?: Sharing;
  /** Tells the leader whether the machine has rebooted. Absent if unknown. */
  readonly machine?: MachineStart;
  /** How long the node's shell jobs can outlive it. Absent if they die with it. */
  readonly outlivedMs?: number;
}
