/**
 * Encodes blocks of consecutive entries. The same bytes serve as a log record on disk and as the body of an append
 * message, so each batch is encoded once. Numbers are big-endian.
 *
 *   u8 version │ u32 cluster │ u48 first index │ u32 count │ u48 first term │ u48 last term
 *   u32 chain before │ u32 chain after │ u32 body length │ body │ u32 CRC32 of all before it
 *   body, per entry:  u48 term │ u8 kind │ u32 length │ data
 */
import { crc32 } from 'node:zlib';
import type { EntryKind } from './raft-protocol.ts';
import type { LogEntry } from './types.ts';

/**
 * Creates an entry with its chain hash, a CRC32 running over the whole log. Logs with the same hash at an index are
 * identical up to it, so Raft's Log Matching property can be checked with one comparison. The hash detects bugs and
 * disk corruption, not tampering.
 */
export function chainEntry(
  previousChain: number,
  index: number,
  term: number,
  kind: EntryKind,
  data: Uint8Array,
): LogEntry {
  chained.writeUIntBE(index, 0, 6);
  chained.writeUIntBE(term, 6, 6);
  chained[12] = KINDS.indexOf(kind);
  return { index, term, kind, data, chain: crc32(data, crc32(chained, previousChain)) };
}

const chained = Buffer.alloc(13);
/** A kind's position is its stored code, so only append to this list. */
const KINDS: readonly EntryKind[] = ['command', 'no-op', 'configuration'];

export interface EntryBlock {
  readonly chainBefore: number;
  /** Never empty. Each entry's `data` is a view into the block. */
  readonly entries: readonly LogEntry[];
  /** Offset of the block's end in the input. */
  readonly end: number;
}

/** A 32-bit cluster ID, enough to detect another cluster's disk or frame. */
export function clusterHash(clusterUuid: string): number {
  return crc32(clusterUuid);
}

export function encodeBlock(cluster: number, chainBefore: number, entries: readonly LogEntry[]): Buffer {
  const first = entries[0];
  const last = entries[entries.length - 1];
  if (first === undefined || last === undefined) throw new Error('raft: a block needs an entry');
  let bodyLength = 0;
  for (const entry of entries) bodyLength += ENTRY_HEADER + entry.data.length;
  const bytes = Buffer.allocUnsafe(HEADER + bodyLength + 4);
  bytes[0] = VERSION;
  bytes.writeUInt32BE(cluster, 1);
  bytes.writeUIntBE(first.index, 5, 6);
  bytes.writeUInt32BE(entries.length, 11);
  bytes.writeUIntBE(first.term, 15, 6);
  bytes.writeUIntBE(last.term, 21, 6);
  bytes.writeUInt32BE(chainBefore, 27);
  bytes.writeUInt32BE(last.chain, 31);
  bytes.writeUInt32BE(bodyLength, 35);
  let offset = HEADER;
  for (const entry of entries) {
    bytes.writeUIntBE(entry.term, offset, 6);
    bytes[offset + 6] = KINDS.indexOf(entry.kind);
    bytes.writeUInt32BE(entry.data.length, offset + 7);
    bytes.set(entry.data, offset + ENTRY_HEADER);
    offset += ENTRY_HEADER + entry.data.length;
  }
  bytes.writeUInt32BE(crc32(bytes.subarray(0, offset)), offset);
  return bytes;
}

/** Returns undefined if the cluster, length, version, CRC or chain hash is wrong. */
export function decodeBlock(cluster: number, bytes: Uint8Array): EntryBlock | undefined {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (buffer.length < HEADER + 4 || buffer[0] !== VERSION || buffer.readUInt32BE(1) !== cluster) return undefined;
  const bodyEnd = HEADER + buffer.readUInt32BE(35);
  if (bodyEnd + 4 > buffer.length) return undefined;
  if (crc32(buffer.subarray(0, bodyEnd)) !== buffer.readUInt32BE(bodyEnd)) return undefined;
  const entries = decodeEntries(buffer, bodyEnd);
  if (entries === undefined) return undefined;
  return { chainBefore: buffer.readUInt32BE(27), entries, end: bodyEnd + 4 };
}

function decodeEntries(buffer: Buffer, bodyEnd: number): LogEntry[] | undefined {
  const firstIndex = buffer.readUIntBE(5, 6);
  const count = buffer.readUInt32BE(11);
  // Reject an impossible count before allocating anything.
  if (count === 0 || count * ENTRY_HEADER > bodyEnd - HEADER || firstIndex === 0) return undefined;
  const entries: LogEntry[] = [];
  let offset = HEADER;
  let chain = buffer.readUInt32BE(27);
  for (let position = 0; position < count; position += 1) {
    if (offset + ENTRY_HEADER > bodyEnd) return undefined;
    const kind = KINDS[buffer[offset + 6] as number];
    const dataStart = offset + ENTRY_HEADER;
    const dataEnd = dataStart + buffer.readUInt32BE(offset + 7);
    if (kind === undefined || dataEnd > bodyEnd) return undefined;
    const term = buffer.readUIntBE(offset, 6);
    const entry = chainEntry(chain, firstIndex + position, term, kind, buffer.subarray(dataStart, dataEnd));
    entries.push(entry);
    chain = entry.chain;
    offset = dataEnd;
  }
  const isWhole = offset === bodyEnd && chain === buffer.readUInt32BE(31);
  const hasOptions =
    entries[0]?.term === buffer.readUIntBE(15, 6) && entries[count - 1]?.term === buffer.readUIntBE(21, 6);
  return isWhole && hasOptions ? entries : undefined;
}

/** Caches the last few blocks it encoded or decoded, so that disk writes and messages share one encoding. */
export class BlockEncoder {
  readonly cluster: number;
  readonly #blocks: CachedBlock[] = [];

  constructor(cluster: number) {
    this.cluster = cluster;
  }

  encode(chainBefore: number, entries: readonly LogEntry[]): Buffer {
    const first = entries[0]?.index;
    const last = entries[entries.length - 1];
    // The chain hash identifies the block's content and everything before it.
    const found = this.#blocks.find(
      (block) =>
        block.chain === last?.chain &&
        block.last === last.index &&
        block.first === first &&
        block.chainBefore === chainBefore,
    );
    if (found !== undefined) return found.bytes;
    const bytes = encodeBlock(this.cluster, chainBefore, entries);
    this.#cache(chainBefore, entries, bytes);
    return bytes;
  }

  decode(bytes: Buffer): EntryBlock | undefined {
    const block = decodeBlock(this.cluster, bytes);
    if (block?.end !== bytes.length) return undefined;
    this.#cache(block.chainBefore, block.entries, bytes);
    return block;
  }

  #cache(chainBefore: number, entries: readonly LogEntry[], bytes: Buffer): void {
    const { index: first } = entries[0] as LogEntry;
    const { index: last, chain } = entries[entries.length - 1] as LogEntry;
    this.#blocks.push({ chainBefore, first, last, chain, bytes });
    if (this.#blocks.length > CACHED_BLOCKS) this.#blocks.shift();
  }
}

interface CachedBlock {
  readonly chainBefore: number;
  readonly first: number;
  readonly last: number;
  readonly chain: number;
  readonly bytes: Buffer;
}

const VERSION = 1;
const HEADER = 39;
const ENTRY_HEADER = 11;
const CACHED_BLOCKS = 4;
