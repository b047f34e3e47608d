import { lruSet } from '../../base/lru-map.ts';

/**
 * The highest boot seen of each peer, kept in memory. A frame addressed to one boot must not reach the next, and frames
 * from an earlier boot are ignored. All receivers on one thread may share an instance.
 */
export class PeerBoots {
  readonly #boots = new Map<string, number>();

  /** Returns 0 for an unknown peer, which addresses any boot. */
  of(nodeId: string): number {
    return this.#boots.get(nodeId) ?? 0;
  }

  /** Records a boot. Returns false if a later one is already known. */
  hear(nodeId: string, boot: number): boolean {
    const known = this.of(nodeId);
    if (boot <= known) return boot === known;
    lruSet(this.#boots, nodeId, boot, PEERS_MAX);
    return true;
  }
}

/** Agents come and go under new IDs. An evicted peer is unprotected only until it is heard again. */
const PEERS_MAX = 10_000;
