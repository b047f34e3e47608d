/** A row's share of the state's row hash, by which servers verify their disk and compare their states. */
import { crc32Of } from '../../../base/hash.ts';
import { mix32 } from '../../../base/portable-hash.ts';

const [QUOTE, BACKSLASH, COMMA] = [0x22, 0x5c, 0x2c];
const [OPEN_OBJECT, CLOSE_OBJECT, OPEN_ARRAY, CLOSE_ARRAY] = [0x7b, 0x7d, 0x5b, 0x5d];
const FNV_OFFSET = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;

/**
 * Hashes encoded JSON without parsing it. The hashes of an object's properties are added up, so builds that write them
 * in a different order agree. Any bytes are accepted, since they may be corrupt.
 */
export function hashRow(key: string, value: Uint8Array): number {
  /** `hash`, `sum` and `arrays` of each enclosing object. */
  const outer: number[] = [];
  let hash = crc32Of(key) | 0;
  let sum = 0;
  let arrays = 0;
  const length = value.length | 0;
  for (let at = 0; at < length; at += 1) {
    const byte = value[at] as number;
    if (byte === OPEN_OBJECT) {
      outer.push(hash, sum, arrays);
      hash = FNV_OFFSET;
      sum = 0;
      arrays = 0;
    } else if (byte === COMMA && arrays === 0) {
      sum = (sum + mix32(hash)) | 0;
      hash = FNV_OFFSET;
    } else if (byte === CLOSE_OBJECT && outer.length > 0) {
      const object = mix32(sum + mix32(hash));
      arrays = outer.pop() as number;
      sum = outer.pop() as number;
      hash = mix32((outer.pop() as number) ^ object) | 0;
    } else {
      if (byte === OPEN_ARRAY) arrays += 1;
      else if (byte === CLOSE_ARRAY) arrays -= 1;
      hash = Math.imul(hash ^ byte, FNV_PRIME);
      if (byte !== QUOTE) continue;
      while (++at < length) {
        const next = value[at] as number;
        hash = Math.imul(hash ^ next, FNV_PRIME);
        if (next === QUOTE) break;
        if (next === BACKSLASH && ++at < length) hash = Math.imul(hash ^ (value[at] as number), FNV_PRIME);
      }
    }
  }
  return outer.reduce((all, open) => mix32(all ^ open), mix32(hash ^ sum));
}
