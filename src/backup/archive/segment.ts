/** A segment is a gzipped file with one line of JSON, followed by consecutive blocks of the Raft log (`log-record.ts`). */
import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { CodedError } from '../../base/errors.ts';
import { clusterHash, decodeBlock } from '../../raft/model/log-record.ts';
import type { LogEntry } from '../../raft/model/types.ts';

/** What the next leader needs in order to continue. */
export interface SegmentHead {
  /** The archive has every entry after this index, so it needs a base backup at or after it. */
  readonly unbrokenAfter: number;
  /** The estimated time to replay from the latest base backup to the end of this segment. */
  readonly replayMs: number;
}

export interface Segment extends SegmentHead {
  readonly chainBefore: number;
  readonly entries: readonly LogEntry[];
}

/** A segment ends with the block that reaches this size, before compression. */
export const SEGMENT_BYTES = 8 * 1024 * 1024;
/** A larger file is not a segment. */
export const SEGMENT_BYTES_MAX = 4 * SEGMENT_BYTES;
const FORMAT = 1;
const CHUNK_BYTES = 256 * 1024;

export function packSegment({ unbrokenAfter, replayMs }: SegmentHead, blocks: readonly Uint8Array[]): Promise<Buffer> {
  const head = Buffer.from(`${JSON.stringify({ carillon: 'log', format: FORMAT, unbrokenAfter, replayMs })}\n`);
  return promisify(gzip)(Buffer.concat([head, ...blocks]), { level: 1, chunkSize: CHUNK_BYTES });
}

/** Returns undefined if the file is damaged, or belongs to another cluster. */
export async function unpackSegment(file: Uint8Array, uuid: string): Promise<Segment | undefined> {
  let bytes: Buffer;
  let head: SegmentHead & { readonly format: number };
  try {
    bytes = await promisify(gunzip)(file, { maxOutputLength: SEGMENT_BYTES_MAX, chunkSize: CHUNK_BYTES });
    head = { ...JSON.parse(bytes.toString('utf8', 0, bytes.indexOf('\n'))) };
  } catch {
    return undefined;
  }
  if (head.format > FORMAT)
    throw new CodedError('invalid', `the archive has format ${head.format}: use a newer carillon`);
  const entries: LogEntry[] = [];
  let chainBefore: number | undefined;
  for (let offset = bytes.indexOf('\n') + 1; offset < bytes.length;) {
    const block = decodeBlock(clusterHash(uuid), bytes.subarray(offset));
    if (block === undefined) return undefined;
    chainBefore ??= block.chainBefore;
    for (const entry of block.entries) entries.push(entry);
    offset += block.end;
  }
  return chainBefore === undefined ? undefined : { ...head, chainBefore, entries };
}

/** A cautious estimate of the time to fetch and apply one segment. `bench/archive.ts` compares it with a real replay. */
export function estimateReplayMs({ entries, bytes }: { readonly entries: number; readonly bytes: number }): number {
  return Math.ceil(10 + entries / 4 + bytes / 1_000);
}
