/**
 * Derives the uuid of a cluster that was recovered from one server. The uuid is new, so that old members cannot rejoin
 * by accident. It is a hash of the old uuid and the server's new node ID, so that agents can recognise the successor.
 */
import { sha256Hex } from '../../base/hash.ts';
import type { Identity } from '../identity.ts';
import type { Announcement } from './announcement.ts';

export function successorUuid(clusterUuid: string, nodeId: string): string {
  return sha256Hex(`successor of ${clusterUuid} by ${nodeId}`).slice(0, clusterUuid.length);
}

/**
 * Whether the sender's cluster was recovered from this node's cluster or from one of its predecessors (a copy may have
 * been recovered twice). Returns false once the recovered server is no longer a voter.
 */
export function isSuccessor({ clusterUuid, formerUuids = [] }: Identity, here: Announcement): boolean {
  const { clusterUuid: other, voters, isServer } = here;
  if (clusterUuid === null || !isServer || other === null || other === clusterUuid || voters === null) return false;
  return [clusterUuid, ...formerUuids].some((uuid) => voters.some((voter) => successorUuid(uuid, voter) === other));
}
