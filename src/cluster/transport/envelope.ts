import { strict as assert } from 'node:assert';
import { createHmac, timingSafeEqual } from 'node:crypto';
import { crc32Of } from '../../base/hash.ts';
import type { Channel } from './transport.ts';

/**
 * The binary envelope (big endian) around every frame between nodes. A frame that is misaddressed or fails
 * authentication is rejected before its body is read.
 *
 *     version u8 · flags u8 · channel u8 · thread u8 · group u16 · cluster 16
 *     from 16 · from boot u32 · to 16 · to boot u32 · count u48 · body · MAC 16 · CRC-32 u32
 *
 * The MAC (HMAC-SHA-256 of all preceding bytes, truncated to 16) proves that the sender has the cluster key. The CRC of
 * all preceding bytes distinguishes a corrupted frame from a forged one. `count` is a sequence number, unique per
 * thread and boot, that detects replays (`replay-guard.ts`).
 */
export interface Envelope {
  readonly channel: Channel;
  readonly thread: Thread;
  /** Raft group, 0 to 65,535. */
  readonly group: number;
  /** The cluster's uuid, or `NULL_ID` in discovery messages, which are sent before it is known. */
  readonly cluster: string;
  readonly from: string;
  readonly fromBoot: number;
  /** nodeId, or `NULL_ID` for every node. */
  readonly to: string;
  /** The receiver's boot number (its count of process starts), or 0 if any of its processes may accept the frame. */
  readonly toBoot: number;
  /** Sequence number, from 1. Always 0 in discovery messages. */
  readonly count: number;
  readonly body: Uint8Array;
}

/** Threads share no memory, so each has its own sequence numbers. */
export type Thread = 'main' | 'consensus';

/** The local identity that incoming frames are checked against. */
export interface Addressee {
  readonly cluster: string;
  readonly nodeId: string;
  readonly boot: number;
  /** If empty, only unsigned frames are accepted, so that both sides notice a node without the key. */
  readonly key: Uint8Array;
  /** A second key that is accepted during key rotation. Outgoing frames are always signed with `key`. */
  readonly otherKey?: Uint8Array;
  /** This agent has an identity instead of the key, and leaves authentication to NATS (`agent-subjects.ts`). */
  readonly hasIdentity?: true;
}

/**
 * `channel`: a valid frame on the wrong channel, for example one that was captured and sent to another subject.
 * `replay`: a valid frame that is a duplicate or far too late. `ReplayGuard` detects replays; `decodeEnvelope` does
 * not.
 */
export const ENVELOPE_REJECTIONS = [
  'short',
  'version',
  'crc',
  'mac',
  'cluster',
  'channel',
  'addressee',
  'boot',
  'replay',
] as const;
export type EnvelopeRejection = (typeof ENVELOPE_REJECTIONS)[number];

export type Decoded =
  | { readonly type: 'envelope'; readonly envelope: Envelope }
  | { readonly type: 'refused'; readonly reason: EnvelopeRejection };

/** The null ID. Node and cluster IDs are 16 bytes, written as 32 lower-case hex characters. */
export const NULL_ID = '0'.repeat(32);

export const ENVELOPE_BYTES = 68 + 20;

export function isId(text: string): boolean {
  return /^[0-9a-f]{32}$/.test(text);
}

export function encodeEnvelope(envelope: Envelope, key: Uint8Array): Uint8Array {
  const { channel, thread, group, cluster, from, fromBoot, to, toBoot, count, body } = envelope;
  const macAt = BODY_AT + body.byteLength;
  const frame = Buffer.allocUnsafe(macAt + MAC_BYTES + CRC_BYTES);
  frame[0] = VERSION;
  frame[1] = FLAGS;
  frame[2] = CHANNELS.indexOf(channel);
  frame[3] = THREADS.indexOf(thread);
  frame.writeUInt16BE(group, GROUP_AT);
  writeId(frame, cluster, CLUSTER_AT);
  writeId(frame, from, FROM_AT);
  frame.writeUInt32BE(fromBoot, FROM_AT + ID_BYTES);
  writeId(frame, to, TO_AT);
  frame.writeUInt32BE(toBoot, TO_AT + ID_BYTES);
  frame.writeUIntBE(count, COUNT_AT, COUNT_BYTES);
  frame.set(body, BODY_AT);
  frame.set(macOf(frame, macAt, key), macAt);
  frame.writeUInt32BE(crc32Of(frame.subarray(0, macAt + MAC_BYTES)), macAt + MAC_BYTES);
  return frame;
}

/**
 * `on` is the channel that the frame arrived on. `agent` is the sender, if NATS has authenticated it as an agent with an
 * identity. Never throws. The body is a view into the frame.
 */
export function decodeEnvelope(bytes: Uint8Array, on: Channel, addressee: Addressee, agent?: string): Decoded {
  const frame = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  // The version determines the layout, so check it before the length.
  if (frame.byteLength > 0 && frame[0] !== VERSION) return refused('version');
  if (frame.byteLength < ENVELOPE_BYTES) return refused('short');
  const crcAt = frame.byteLength - CRC_BYTES;
  const macAt = crcAt - MAC_BYTES;
  if (frame.readUInt32BE(crcAt) !== crc32Of(frame.subarray(0, crcAt))) return refused('crc');
  const channel = CHANNELS[frame[2] ?? CHANNELS.length];
  const thread = THREADS[frame[3] ?? THREADS.length];
  if (frame[1] !== FLAGS || channel === undefined || thread === undefined) return refused('version');
  // Convert all IDs in one call: the overhead of `toString` exceeds the conversion itself.
  const ids = frame.toString('hex', CLUSTER_AT, COUNT_AT);
  const cluster = idIn(ids, CLUSTER_AT);
  if (cluster !== addressee.cluster) return refused('cluster');
  const { key, otherKey, hasIdentity = false } = addressee;
  const from = idIn(ids, FROM_AT);
  const isSignedWith = (candidate: Uint8Array): boolean =>
    timingSafeEqual(frame.subarray(macAt, crcAt), macOf(frame, macAt, candidate));
  const isAuthentic =
    agent === undefined
      ? hasIdentity || isSignedWith(key) || (otherKey !== undefined && isSignedWith(otherKey))
      : from === agent;
  if (!isAuthentic) return refused('mac');
  if (channel !== on) return refused('channel');
  const to = idIn(ids, TO_AT);
  const toBoot = frame.readUInt32BE(TO_AT + ID_BYTES);
  if (to !== NULL_ID && to !== addressee.nodeId) return refused('addressee');
  if (toBoot !== 0 && toBoot !== addressee.boot) return refused('boot');
  const envelope: Envelope = {
    channel,
    thread,
    group: frame.readUInt16BE(GROUP_AT),
    cluster,
    from,
    fromBoot: frame.readUInt32BE(FROM_AT + ID_BYTES),
    to,
    toBoot,
    count: frame.readUIntBE(COUNT_AT, COUNT_BYTES),
    body: frame.subarray(BODY_AT, macAt),
  };
  return { type: 'envelope', envelope };
}

const VERSION = 2;
/** No flags are defined yet. A frame with an unknown flag is rejected, since it could be misread. */
const FLAGS = 0;
/** The array index of a channel or thread is its number on the wire: append only. */
const CHANNELS: readonly Channel[] = ['raft', 'bulk', 'exec', 'alive', 'leader', 'forward', 'report'];
const THREADS: readonly Thread[] = ['main', 'consensus'];
const ID_BYTES = 16;
const COUNT_BYTES = 6;
const GROUP_AT = 4;
const CLUSTER_AT = GROUP_AT + 2;
const FROM_AT = CLUSTER_AT + ID_BYTES;
const TO_AT = FROM_AT + ID_BYTES + 4;
const COUNT_AT = TO_AT + ID_BYTES + 4;
const BODY_AT = COUNT_AT + COUNT_BYTES;
const MAC_BYTES = 16;
const CRC_BYTES = 4;
const NO_MAC = new Uint8Array(MAC_BYTES);

function macOf(frame: Uint8Array, macAt: number, key: Uint8Array): Uint8Array {
  if (key.byteLength === 0) return NO_MAC;
  return createHmac('sha256', key).update(frame.subarray(0, macAt)).digest().subarray(0, MAC_BYTES);
}

function writeId(frame: Buffer, id: string, at: number): void {
  assert(frame.write(id, at, ID_BYTES, 'hex') === ID_BYTES && id.length === 2 * ID_BYTES, `not an id: ${id}`);
}

/** `ids` is the frame from `CLUSTER_AT` on, in hex. */
function idIn(ids: string, at: number): string {
  const start = 2 * (at - CLUSTER_AT);
  return ids.slice(start, start + 2 * ID_BYTES);
}

function refused(reason: EnvelopeRejection): Decoded {
  return { type: 'refused', reason };
}
