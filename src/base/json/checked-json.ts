/** JSON objects with a checksum as their last field. Earlier builds ignore the field, and do not write it. */
import { crc32Of } from '../hash.ts';

export function withCrc(fields: object): object {
  return { ...fields, crc: crc32Of(JSON.stringify(fields)) };
}

/** True if a parsed object has a checksum that does not match its other fields. */
export function failsCrc({ crc, ...fields }: Readonly<Record<string, unknown>>): boolean {
  return crc !== undefined && crc !== crc32Of(JSON.stringify(fields));
}
