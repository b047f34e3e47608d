/** JSON objects with a checksum as their last field. An object that was stored without one is accepted. */
import { crc32Of } from '../hash.ts';

export function withCrc(fields: object): object {
  return { ...fields, crc: crc32Of(JSON.stringify(fields)) };
}

/** True if a parsed object has a checksum that does not match its other fields. */
export function failsCrc({ crc, ...fields }: Readonly<Record<string, unknown>>): boolean {
  return crc !== undefined && crc !== crc32Of(JSON.stringify(fields));
}
