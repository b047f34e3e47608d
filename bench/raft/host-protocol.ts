/** The IPC messages between the benchmark and its Raft hosts. */
import type { HostStatus } from './counter.ts';

export interface RaftHostConfig {
  /** nodeId: 32 hex characters. */
  readonly node: string;
  readonly voters: readonly string[];
  readonly clusterUuid: string;
  /** The cluster key in hex. Frames are signed with it, as between real servers. */
  readonly key: string;
  readonly directory: string;
  readonly natsPort: number;
  readonly natsToken: string;
  /** Artificial delay per log write; 0 for none. */
  readonly syncDelayMs: number;
}

export type ToHost =
  { readonly type: 'status'; readonly number: number; readonly resetDelays: boolean } | { type: 'stop' };

export type FromHost =
  { readonly type: 'up' } | { readonly type: 'status'; readonly number: number; readonly status: HostStatus | null };

/** The subject on which a host receives proposals. */
export function proposalSubject(node: string): string {
  return `bench.propose.${node}`;
}
