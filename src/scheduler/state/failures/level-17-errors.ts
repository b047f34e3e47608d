/**
 * Derives an error and its pattern from an attempt's output, exactly as 0.17 does in `apply`. Delete this file with the
 * gate `recorded-errors`; readers can then use `recordError` for attempts without a fingerprint.
 */

import { type FailedAttempt, type FailureCause, failureCause } from '../../../jobs/runs/failure-cause.ts';

const LENGTH_MAX = 200;
const MESSAGE_LENGTH_MAX = 600;

export function level17Error(
  run: { readonly state: string; readonly reason: string },
  attempt: FailedAttempt | undefined,
): Readonly<Record<'error' | 'pattern' | 'coarsePattern', string>> {
  const cause = failureCause(run, attempt);
  return { error: cause.error, pattern: causePattern(cause), coarsePattern: errorPattern(cause.ending) };
}

/** A message is shortened last, so that the length of its IDs does not move the cut. */
function causePattern({ error, message }: FailureCause): string {
  if (message === undefined) return errorPattern(error);
  return errorPattern(message.slice(0, MESSAGE_LENGTH_MAX)).slice(0, LENGTH_MAX);
}

/** Applied in order. */
const PLACEHOLDERS: readonly (readonly [variable: RegExp, placeholder: string])[] = [
  [/\b(?:(?:Mon|Tues|Wednes|Thurs|Fri|Satur|Sun)day|Mon|Tue|Wed|Thu|Fri|Sat|Sun)\b/g, '<day>'],
  [/\b(?:January|February|March|April|June|July|August|September|October|November|December)\b/g, '<month>'],
  [/\b(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)\b/g, '<month>'],
  // The random part of a temporary name may have no digit.
  [/(\btmp\.|\/tmp(?=\w)|\/tmp\/[\w-]+[.-])\w{6,}/g, '$1<id>'],
  // A count, as in `returned 450 rows`, is no status.
  [
    /\b(replied|responded|returned|answered|response|returned error|HTTP\/[\d.]+)(?: with)?:? ([45]\d\d)\b(?! [a-z]+s\b)/gi,
    '$1 status $2',
  ],
  [/\b(https?:\/\/)(?:[^\s/@]*@)?([^\s/?"']+)[^\s"']*/g, '$1$2'],
  [/[\w.+-]+@[\w-]+(?:\.[\w-]+)+/g, '<email>'],
  [/\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?(?:Z|[+-]\d\d:?\d\d)?/g, '<time>'],
  [/\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b/gi, '<id>'],
  [/\{.*\}/g, '<json>'],
  [/"[^"]*"|(?<!\w)'[^']*'(?!\w)/g, '<text>'],
  // A long word with a digit, such as a hash or `cus_9s6XKzkNRiz8i3`, but not a quantity such as `30000ms`.
  [/\b(?!\d+[a-z]{0,2}\b)(?:(?=\w*\d)\w{7,}|[0-9a-f]{12,})\b/gi, '<id>'],
  // Exit codes and HTTP statuses tell causes apart, so they stay.
  [/(?<![\d.]|\b(?:exit code|status|status code|HTTP|HTTP error):? )\d+(?:\.\d+)*/gi, '<n>'],
  [/\s+/g, ' '],
];

/** Replaces the parts of an error that differ between runs, such as IDs and numbers, with placeholders. */
function errorPattern(error: string): string {
  return PLACEHOLDERS.reduce((text, [variable, placeholder]) => text.replace(variable, placeholder), error);
}
