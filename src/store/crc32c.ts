/** CRC-32C (Castagnoli), which LevelDB uses and Node lacks. Processes four bytes per step. */

const POLYNOMIAL = 0x82f63b78;

/** Entry `256 * n + byte` is the remainder of that byte followed by n zero bytes. */
const TABLE = Int32Array.from({ length: 4 * 256 }, (_, entry) => {
  let crc = entry & 255;
  for (let bits = 8 + 8 * (entry >> 8); bits > 0; bits -= 1) crc = (crc >>> 1) ^ (crc & 1 ? POLYNOMIAL : 0);
  return crc;
});

export function crc32c(bytes: Uint8Array): number {
  const { length } = bytes;
  const words = new DataView(bytes.buffer, bytes.byteOffset, length);
  let crc = -1;
  let at = 0;
  for (; at + 4 <= length; at += 4) {
    crc ^= words.getInt32(at, true);
    crc =
      (TABLE[768 + (crc & 255)] as number) ^
      (TABLE[512 + ((crc >>> 8) & 255)] as number) ^
      (TABLE[256 + ((crc >>> 16) & 255)] as number) ^
      (TABLE[crc >>> 24] as number);
  }
  for (; at < length; at += 1) crc = (TABLE[(crc ^ words.getUint8(at)) & 255] as number) ^ (crc >>> 8);
  return ~crc >>> 0;
}
