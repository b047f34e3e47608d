/**
 * Payloads that are stored apart from their run, because they are large or a list of gathered payloads. Each
 * payload is one line of JSON, gzipped and cut into parts that fit in a Raft log entry. Concatenated gzip streams are
 * a gzip stream, so the state machine extends a list without reading it. Only the executing node unpacks the parts.
 */
import { gunzipSync, gzipSync } from 'node:zlib';

/** The limit for a webhook's body, for its payload as JSON, and for all payloads of a gathered run together. */
export const EVENT_BYTES_MAX = 4 * 1024 * 1024;
/** 192 KiB as base64, so that a row also fits in one step of a restore. */
const PART_BYTES = 144 * 1024;
/** The fastest level, since the caller waits. Each chunk costs a round trip to the thread pool. */
const GZIP_OPTIONS = { level: 1, chunkSize: 128 * 1024 };

export type Gzip = (text: string, options: typeof GZIP_OPTIONS) => Promise<Buffer>;

/** Returns at least one part, in base64. `json` must have no line breaks. */
export function packPayload(json: string): readonly string[] {
  return splitPacked(gzipSync(`${json}\n`, { level: GZIP_OPTIONS.level }));
}

/** Like `packPayload`, without blocking the thread. */
export function packPayloadWith(gzip: Gzip, json: string): Promise<readonly string[]> {
  return gzip(`${json}\n`, GZIP_OPTIONS).then(splitPacked);
}

function splitPacked(packed: Buffer): readonly string[] {
  return Array.from({ length: Math.ceil(packed.length / PART_BYTES) }, (_, index) =>
    packed.toString('base64', index * PART_BYTES, (index + 1) * PART_BYTES),
  );
}

export function packedBytes(parts: readonly string[]): Buffer {
  return Buffer.concat(parts.map((part) => Buffer.from(part, 'base64')));
}

/** Returns the JSON text. Throws if the parts are incomplete. Pass `unpacked` if they are already decompressed. */
export function unpackPayload(parts: readonly string[], isList: boolean, unpacked?: Buffer): string {
  const lines = (unpacked ?? gunzipSync(packedBytes(parts))).toString().slice(0, -1);
  return isList ? `[${lines.replaceAll('\n', ',')}]` : lines;
}

export function joinParts(first: string, second: string): string {
  return packedBytes([first, second]).toString('base64');
}
