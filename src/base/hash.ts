import { hash } from 'node:crypto';
import { crc32 } from 'node:zlib';

export function sha256Hex(content: string | Uint8Array): string {
  return hash('sha256', content, 'hex');
}

/** CRC-32 of bytes, or of a text in UTF-8: an unsigned 32-bit integer. */
export function crc32Of(content: Uint8Array | string, seed = 0): number {
  return crc32(content, seed) >>> 0;
}
