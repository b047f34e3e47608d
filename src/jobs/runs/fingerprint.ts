/**
 * Records a failed attempt's error, and its fingerprint: a pattern that failures with the same cause share. Codes and
 * statuses separate causes; IDs, times and counts do not. The result travels in the log, so this rule can change without
 * a feature level. It reads only the reason and the output, whose secrets are already masked.
 */

import type { Finish, RecordedError } from '../execution.ts';
import { ERROR_LENGTH_MAX, type FailedAttempt, failureCause } from './failure-cause.ts';
import { readLogRecord } from './log-record.ts';

export const FINGERPRINT_LENGTH_MAX = 300;
const MESSAGE_LENGTH_MAX = 600;
const SOURCE_LENGTH_MAX = 4_096;
const RECORDS_MAX = 30;

/** Returns the same object if the attempt has not failed, or already has a fingerprint. */
export function withError(finish: Finish): Finish {
  if (finish.fingerprint !== undefined || !hasError(finish.outcome)) return finish;
  return { ...finish, ...recordError({ ...finish, state: finish.outcome }) };
}

export function hasError(outcome: string): boolean {
  return outcome === 'failed' || outcome === 'timed-out' || outcome === 'lost';
}

export function recordError(attempt: FailedAttempt): Required<RecordedError> {
  const {
    error,
    ending,
    line,
    message = line === undefined ? error : `${ending}: ${line}`,
  } = failureCause(attempt, attempt);
  // The pattern is shortened last, so that the length of an ID does not move the cut.
  const pattern = patternOf(message.slice(0, MESSAGE_LENGTH_MAX)).slice(0, ERROR_LENGTH_MAX);
  const lines = attempt.outputTail.split(/[\r\n]+/);
  const source =
    line === undefined ? [attempt.reason, ...propertiesAfter(ending, lines)].join('\n') : sourceOf(line, lines);
  const hidden = codesIn(source.slice(0, SOURCE_LENGTH_MAX), pattern);
  const fingerprint = hidden.length === 0 ? pattern : `${pattern} (${hidden.join(', ')})`;
  return { error, fingerprint: fingerprint.slice(0, FINGERPRINT_LENGTH_MAX) };
}

/** Node and the TypeScript library print these properties of an error after its stack trace. */
const ERROR_PROPERTY = /^ {2}(?:code|status|statusCode): /;

function propertiesAfter(message: string, lines: readonly string[]): readonly string[] {
  const at = lines.findLastIndex((line) => line.includes(message) && !ERROR_PROPERTY.test(line));
  return at === -1 ? [] : lines.slice(at + 1).filter((line) => ERROR_PROPERTY.test(line));
}

/** The output from which the error's `line` was taken, since a log record has more fields than its message shows. */
function sourceOf(line: string, lines: readonly string[]): string {
  const whole = lines.findLast((other) => other.includes(line));
  if (whole !== undefined) return [whole, ...propertiesAfter(line, lines)].join('\n');
  const isRecordOfLine = (other: string): boolean => line.endsWith(readLogRecord(other)?.text || '\n');
  return lines.slice(-RECORDS_MAX).findLast(isRecordOfLine) ?? line;
}

/** The codes that `pattern` lacks, because they were in JSON, in quoted text or beyond its end. */
function codesIn(source: string, pattern: string): readonly string[] {
  const shown = new Set(pattern.match(/[\w.-]*\w/g));
  const codes = [...source.replaceAll('\\"', '"').matchAll(CODES)].flatMap(([, label, value = '']) =>
    shown.has(value) ? [] : `${label} ${value}`,
  );
  // The order of JSON fields may vary.
  return [...new Set(codes)].sort();
}

/** Such a code identifies a thing, not an error. */
const OTHER_CODE =
  '(?:zip|post|postal|area|country|currency|language|promo|coupon|discount|voucher|product|item|customer|invite|tracking|verification|qr|(?:invalid|unknown|expired|wrong)(?= code)) ';
const CODE_PREFIX = '(?:(?:http|status|err|error|exit|decline|failure|response|result|return|reason)_?){0,2}';
/**
 * `error` and `reason` count only as keys: in a sentence, the user's own value often follows them. A URL's parameters
 * belong to the request, not to its error, and so does the `error` of an item in a list.
 */
const LABEL = String.raw`(?<![?&])\b((?i:(?<!${OTHER_CODE})${CODE_PREFIX}(?:code|status)|sqlstate|(?:error(?<!: ?\[[^\]]*)|reason)(?=["']:|=)))`;
/** Such as `429`, `42P01`, `P2002`, `AUTH-401` or `0x80070005`. */
const NUMERIC_CODE = String.raw`0x[\dA-Fa-f]{1,8}|(?:[A-Z]{2,8}[_-]|-?[A-Z]{0,4})\d{1,6}(?:[A-Z]\d{1,3})?`;
const NAMED_CODE = String.raw`(?:(?<=["'=])[A-Za-z]{2,40}\d?|(?:[A-Za-z]\d|\d[A-Za-z]{2})(?=_))(?:[_.-][A-Za-z]{1,40}\d?){0,8}(?! \w+[ "'])`;
/** Captures the label and the code. */
const CODE = String.raw`${LABEL}["']?(?: ?[:=] ?|[ [])["']?(${NUMERIC_CODE}|${NAMED_CODE})(?![\w@-]|\.\w|/\d)["']?`;
const CODES = new RegExp(CODE, 'g');

/** Codes without such a label. A number before a word may be a count. */
const BARE_CODE = String.raw`\b(?:(?i:HTTP(?: error)?):? \d{3}\b|(?i:error:? |failed \()[45]\d\d(?=$|[):,])|ERROR:? +\d{4,5}(?=$|:| \()|ERR_[A-Z\d_]+\b|[A-Z]\w*(?:Error|Exception)\b)`;

/** The first alternative that matches at a position applies, and a code stays as it is. */
const PARTS = new RegExp(
  [
    `${CODE}|${BARE_CODE}`,
    String.raw`(?<json>\{.*\})`,
    String.raw`(?<text>"[^"]*"|(?<!\w)'[^']*'(?!\w))`,
    // A short hexadecimal ID may have only digits, so it shares the placeholder of numbers.
    String.raw`(?<n>\b(?i:(?=[a-f]*\d)[\da-f]{6,23}|[a-f]{7,23})\b)`,
    // A long word with a digit, but not `30000ms` or `redis12`; `job_7`; and `cus_NffrFeUfNVabib`.
    String.raw`(?<id>\b(?!\d+[A-Za-z]{0,2}\b|[A-Za-z]{3,5}\d+\b)(?:(?=\w*\d)\w{7,}|[A-Za-z]+_\w*\d\w*|[a-z]{2,8}_(?=[a-z]*[A-Z])[A-Za-z]{12,})\b)`,
    String.raw`(?<n>\d+(?:\.\d+)*)`,
  ].join('|'),
  'g',
);
const PLACEHOLDER_NAMES = ['json', 'text', 'id', 'n'] as const;

/** Applied in order, before `PARTS`. */
const REWRITES: readonly (readonly [variable: RegExp, replacement: string])[] = [
  [/\b(?:(?:Mon|Tues|Wednes|Thurs|Fri|Satur|Sun)day|Mon|Tue|Wed|Thu|Fri|Sat|Sun)\b/g, '<day>'],
  [/\b(?:January|February|March|April|June|July|August|September|October|November|December)\b/g, '<month>'],
  [/\b(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)\b/g, '<month>'],
  // The random part of a temporary name may have no digit.
  [/(\btmp\.|\/tmp(?=\w)|\/tmp\/[\w-]+[.-])\w{6,}/g, '$1<id>'],
  // A count, as in `returned 450 rows`, `got 450 of 900` or `expected 600, got 450`, is no status.
  [
    /\b(replied|responded|returned|answered|response|returned error|failed(?= with)|(?<!expected (?!20\d\b)\d+,? (?:but )?)got|HTTP\/[\d.]+)(?: with)?:? ([45]\d\d)\b(?! (?:[a-z]+s|of)\b)/gi,
    '$1 status $2',
  ],
  [/\b(https?:\/\/)(?:[^\s/@]*@)?([^\s/?"']+)[^\s"']*/g, '$1$2'],
  [/[\w.+-]+@[\w-]+(?:\.[\w-]+)+/g, '<email>'],
  [/\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?(?:Z|[+-]\d\d:?\d\d)?/g, '<time>'],
  [/\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b/gi, '<id>'],
  [/\s+/g, ' '],
];

function patternOf(message: string): string {
  const rewritten = REWRITES.reduce((text, [variable, replacement]) => text.replace(variable, replacement), message);
  return rewritten.replace(PARTS, (part, ...rest) => {
    const groups: Readonly<Record<string, string | undefined>> = rest.at(-1);
    const name = PLACEHOLDER_NAMES.find((one) => groups[one] !== undefined);
    return name === undefined ? part : `<${name}>`;
  });
}
