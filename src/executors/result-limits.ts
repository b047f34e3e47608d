/** Checks a job's result against the limits on size and nesting, and omits a result that exceeds them. */

import { messageOf } from '../base/errors.ts';
import { compactJson } from '../base/json/json-parts.ts';
import { type JsonText, scanWholeJson } from '../base/json/json-text.ts';
import { depthOfJson, JSON_DEPTH_MAX } from '../base/text/json-depth.ts';
import { type OmissionReason, RESULT_TOO_LARGE } from '../jobs/execution.ts';

export const RESULT_BYTES_MAX = 1024 * 1024;
/** A larger result travels and is stored in parts (`result-parts.ts`). */
export const INLINE_RESULT_BYTES_MAX = 64 * 1024;

/** A result that cannot be kept is omitted and the run still succeeds, because a retry would repeat the work. */
export interface KeptResult {
  readonly result: string | null;
  /** Why the result was omitted; empty if it was kept. */
  readonly reason: string;
  /** The same explanation as a line for the output. */
  readonly note: string;
  /** The details in `note`. Absent if the result was kept. */
  readonly why?: string;
}

export const NO_RESULT: KeptResult = { result: null, reason: '', note: '' };

/** `write` produces the JSON text and may throw. */
export function keepResult(write: () => string | undefined, bytesMax = RESULT_BYTES_MAX): KeptResult {
  let result: string | undefined;
  try {
    result = write();
  } catch (error) {
    return omittedResult('result not JSON', messageOf(error));
  }
  if (result === undefined) return omittedResult('result not JSON', 'it has no JSON form');
  const bytes = Buffer.byteLength(result);
  if (bytes > bytesMax)
    return omittedResult(RESULT_TOO_LARGE, `it has ${bytes} bytes of JSON, at most ${bytesMax} are kept`);
  const depth = depthOfJson(result);
  if (depth > JSON_DEPTH_MAX)
    return omittedResult('result too deep', `it is nested ${depth} levels deep, at most ${JSON_DEPTH_MAX} are kept`);
  return { result, reason: '', note: '' };
}

/** Lets a function return JSON text as its result, because `JSON.parse` would round large numbers. */
export class RawJsonResult {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** Like `keepResult`, for existing JSON text. Preserves large numbers. */
export function keepRawResult(json: string | JsonText, bytesMax = RESULT_BYTES_MAX): KeptResult {
  const [text, scanned] = typeof json === 'string' ? [json, scanWholeJson(json, JSON_DEPTH_MAX)] : [json.written, json];
  const result = scanned?.compact;
  if (result !== undefined && Buffer.byteLength(result) <= bytesMax) return { result, reason: '', note: '' };
  return keepResult(() => {
    JSON.parse(text);
    return compactJson(text);
  }, bytesMax);
}

export function omittedResult(reason: OmissionReason, why: string): KeptResult {
  return { result: null, reason, why, note: `carillon: the result is left out: ${why}\n` };
}
