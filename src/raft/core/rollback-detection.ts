/**
 * Rollback detection. Each server remembers the highest durable, committed index it has seen on every peer. A data
 * directory restored from an old copy lacks acknowledged entries, and only the peers can tell:
 *
 *   s2 ── probe: "my log reaches 900, and so did yours" ──► s3, whose log ends at 500: recovers (`log-recovery.ts`)
 *
 * Servers send a probe every few seconds, before each vote request, and immediately to a peer that reports a lower
 * index than before. A leader also learns from acknowledgements. The indexes are persisted at most every five seconds,
 * so a crash loses only the last few seconds.
 */
import { lruSet } from '../../base/lru-map.ts';
import { ByteReader, ByteWriter } from '../model/bytes.ts';
import type { PeerIndexes, Probe } from '../model/types.ts';
import type { RaftState } from './state.ts';

export function probeTo(state: RaftState, to: string): Probe {
  const { id: from, term, log, isWounded, peerIndexes, isIdle } = state;
  // A recovering server already knows that its log is short, so it reports no index.
  const held = isWounded ? 0 : log.deliverableEnd - 1;
  const probe = { type: 'probe', from, to, term, held, heard: peerIndexes.get(to) ?? 0 } as const;
  return isIdle ? { ...probe, isIdle } : probe;
}

/** Ignores the probe's term: a server that was partitioned may have a later one, which must not depose the leader. */
export function handleProbe(state: RaftState, { from, held, heard }: Probe): void {
  detectRollback(state, from, heard);
  if (held > 0 && held < (state.peerIndexes.get(from) ?? 0)) state.send(probeTo(state, from));
  else recordPeerIndex(state, from, held);
}

export function recordPeerIndex(state: RaftState, peer: string, index: number): void {
  if (index <= (state.peerIndexes.get(peer) ?? 0)) return;
  lruSet(state.peerIndexes, peer, index, SERVERS_MAX);
  state.hasNewPeerIndexes = true;
}

/** Durable, committed entries are never truncated, so an intact log reaches at least `heard`. */
export function detectRollback(state: RaftState, from: string, heard: number): void {
  const last = state.log.lastIndex;
  if (state.isWounded || heard <= last) return;
  state.isWounded = true;
  state.rollback = { from, heard, last };
  // Drop unsent responses, which may include a vote.
  state.answers = [];
  if (state.role !== 'follower') state.becomeFollower(state.term, null);
}

/** Returns the indexes to persist with the next write, or null if they are unchanged or were persisted recently. */
export function takePeerIndexes(state: RaftState): PeerIndexes | null {
  if (!state.hasNewPeerIndexes || state.ticksSincePeerIndexWrite < PERSIST_TICKS) return null;
  state.hasNewPeerIndexes = false;
  state.ticksSincePeerIndexWrite = 0;
  return new Map(state.peerIndexes);
}

/** `u8 version │ u16 count │ (u16 length │ nodeId │ u48 index)… │ u32 CRC32` */
export function encodePeerIndexes(heard: PeerIndexes): Buffer {
  const writer = new ByteWriter().u8(VERSION).u16(heard.size);
  for (const [node, index] of heard) {
    const name = Buffer.from(node, 'utf8');
    writer.u16(name.length).put(name).u48(index);
  }
  return writer.seal();
}

/** Returns an empty map if the row is missing or corrupt; the other servers have their own. */
export function readPeerIndexes(bytes: Uint8Array | undefined): PeerIndexes {
  const heard = new Map<string, number>();
  const reader = bytes && ByteReader.unseal(bytes);
  if (reader?.u8() !== VERSION) return heard;
  for (let count = reader.u16(); count > 0; count -= 1) heard.set(reader.text(reader.u16()), reader.u48());
  return heard;
}

export const PEER_INDEXES_KEY = 'heard-logs';
const VERSION = 1;
const PERSIST_TICKS = 50;
/** Far above any real cluster size. The oldest peers are evicted first. */
const SERVERS_MAX = 100;
