/**
 * The checksum that a server stores with each row. It is local: the row hash, snapshots and backups never see it.
 *
 *   row    0x01, CRC-32 of key and row, row      rows stored before level 14 or by a snapshot are plain JSON until a scrub
 *   meta   [3,{…},CRC-32]
 */
import { crc32Of } from '../../base/hash.ts';

const MARKER = 0x01;
const HEADER_BYTES = 5;
const [OPEN_ARRAY, CLOSE_ARRAY, CLOSE_OBJECT, COMMA] = [0x5b, 0x5d, 0x7d, 0x2c];
/** The digit of the meta row's version: 3, or 5 in a store with checksums. */
const [PLAIN_VERSION, CHECKED_VERSION] = [0x33, 0x35];

export function withChecksum(key: string, row: Uint8Array): Uint8Array {
  const stored = Buffer.allocUnsafe(HEADER_BYTES + row.length);
  stored[0] = MARKER;
  stored.writeUInt32LE(crc32Of(row, crc32Of(key)), 1);
  stored.set(row, HEADER_BYTES);
  return stored;
}

/** Tests three bytes, so that a damaged header does not pass for a row without one. */
export function isPlainRow(stored: Uint8Array): boolean {
  return stored[0] === OPEN_ARRAY && stored[2] === COMMA && stored.at(-1) === CLOSE_ARRAY;
}

/** Returns the row without its checksum, or null if it is damaged. */
export function verifiedRow(key: string, stored: Uint8Array): Uint8Array | null {
  if (stored[0] !== MARKER) return isPlainRow(stored) ? stored : null;
  const row = stored.subarray(HEADER_BYTES);
  let checksum = 0;
  for (let at = HEADER_BYTES - 1; at > 0; at -= 1) checksum = checksum * 256 + (stored[at] ?? 0);
  return checksum === crc32Of(row, crc32Of(key)) ? row : null;
}

export function metaWithChecksum(meta: Uint8Array, hasRowChecksums: boolean): Uint8Array {
  if (meta[1] !== PLAIN_VERSION) return meta;
  const head = headOfMeta(meta);
  if (hasRowChecksums) head[1] = CHECKED_VERSION;
  return Buffer.concat([head, Buffer.from(`,${crc32Of(head)}]`)]);
}

/** Like `verifiedRow`. */
export function verifiedMeta(stored: Uint8Array): Uint8Array | null {
  const head = headOfMeta(stored);
  const tail = Buffer.from(stored.subarray(head.length)).toString('latin1');
  if (tail === ']' && isPlainRow(stored)) return stored;
  if (tail !== `,${crc32Of(head)}]`) return null;
  if (head[1] === CHECKED_VERSION) head[1] = PLAIN_VERSION;
  return Buffer.concat([head, Buffer.from(']')]);
}

/** Copies `[3,{…}`, without a checksum that may follow it. */
function headOfMeta(meta: Uint8Array): Buffer {
  return Buffer.from(meta.subarray(0, meta.lastIndexOf(CLOSE_OBJECT) + 1));
}
