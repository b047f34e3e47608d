/**
 * Cuts a large result into parts that each fit in a NATS message, a log entry and a row. They are sent before every
 * copy of their finish.
 */
import { type Finish, RESULT_TOO_LARGE, type ResultPart } from '../../jobs/execution.ts';
import { INLINE_RESULT_BYTES_MAX, RESULT_BYTES_MAX } from '../result-limits.ts';

/** Even with six bytes for each character, a part is below 512 KiB. */
export const RESULT_PART_LENGTH = 80_000;
export const RESULT_PARTS_MAX = Math.ceil(RESULT_BYTES_MAX / RESULT_PART_LENGTH);

export function splitResult(finish: Finish): { readonly finish: Finish; readonly parts: readonly ResultPart[] } {
  const { execution, result, reason } = finish;
  if (result === null || Buffer.byteLength(result) <= INLINE_RESULT_BYTES_MAX) return { finish, parts: [] };
  const omitted = { ...finish, result: null, reason: reason || RESULT_TOO_LARGE };
  const length = Math.ceil(result.length / RESULT_PART_LENGTH);
  // Masking a short secret makes a result longer.
  if (length > RESULT_PARTS_MAX) return { finish: omitted, parts: [] };
  const parts = Array.from({ length }, (_, index) => ({
    execution,
    index,
    text: result.slice(index * RESULT_PART_LENGTH, (index + 1) * RESULT_PART_LENGTH),
  }));
  return { finish: { ...omitted, resultParts: length }, parts };
}
