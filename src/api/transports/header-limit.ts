/** The size limit of one response header. Node's client accepts 16 KiB of headers in total, and nginx 4 KiB. */

export const HEADER_BYTES_MAX = 2_048;
const TRUNCATED = '... (truncated)';

/** Values are ASCII. The cut never splits a percent-encoded character, so clients can still decode the rest. */
export function limitHeader(value: string): string {
  if (value.length <= HEADER_BYTES_MAX) return value;
  const kept = value.slice(0, HEADER_BYTES_MAX - TRUNCATED.length);
  // The last encoded character may be incomplete: a lead byte, continuation bytes, part of an escape.
  return kept.replace(/(?:%[C-F][\dA-F](?:%[89AB][\dA-F]){0,3})?(?:%[\dA-F]?)?$/, '') + TRUNCATED;
}
