/**
 * The interface for sending frames between nodes. Frames may be lost, delayed or reordered. Senders retry what must
 * arrive, so listeners must tolerate duplicate bodies. Each frame (`envelope.ts`) is delivered at most once, and only
 * to the process that it is addressed to, which a boot number identifies. It is dropped if about 4,000 later frames on
 * its channel have overtaken it, or any later frame did a minute ago. See `memory-transport.ts` and
 * `nats-transport.ts`.
 *
 * Channels: `raft` consensus · `bulk` snapshots · `exec` commands to a node's executor, and output chunks to a server ·
 * `report` node reports to the leader · `forward` requests between servers · `leader` the leader's periodic broadcast ·
 * `alive` see `discovery.ts`.
 */

export type Channel = 'raft' | 'bulk' | 'exec' | 'alive' | 'leader' | 'forward' | 'report';

export interface Arrival {
  readonly channel: Channel;
  /** The sender's node ID. */
  readonly from: string;
  readonly fromBoot: number;
  readonly body: Uint8Array;
  /** The sender is an agent with an identity instead of the cluster key. Only `from` is proven. */
  readonly isUntrusted?: true;
}

export interface Transport {
  /**
   * Sends to one node ID. The frame is dropped while the transport is down. `onUnheard` is called at most once, if
   * there was no subscriber and the frame will thus never be delivered. If it is not called, the frame may still be
   * lost.
   */
  send(to: string, channel: Channel, body: Uint8Array, onUnheard?: () => void): void;
  /** Records a boot learned elsewhere, so that frames to the node are not addressed to an earlier one. */
  recordBoot(nodeId: string, boot: number): void;
  /** Sends to every subscribed node of the cluster, including the sender. */
  broadcast(channel: 'leader', body: Uint8Array): void;
  onArrival(listener: (arrival: Arrival) => void): void;
  /**
   * Sets the one listener for hints that a node is no longer subscribed and has probably died. Hints follow only frames
   * on `raft`, may be late or missing, and are not proof.
   */
  onUnreachable(listener: (nodeId: string) => void): void;
  close(): Promise<void>;
}
