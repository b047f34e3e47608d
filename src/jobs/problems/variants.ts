/**
 * Tells apart the causes that share an error pattern. The pattern masks quoted text and addresses, which suits the failures
 * of one job. Across jobs, two hosts, keys or files are two causes: variants of the error.
 */
import { MINUTE_MS } from '../../base/time-units.ts';
import { hashKey } from '../ids.ts';

/** More variants than this within this time are one cause, whose text differs from job to job. */
export const VARIANTS = { max: 5, withinMs: 5 * MINUTE_MS };

const SEPARATOR = ' #';
const ID_LENGTH = 8;
/** Errors are cut at 200 characters, so a long error may end in part of a name. */
const WHOLE_CHARACTERS_MAX = 199;

/** What differs between two occurrences of the same fault. */
const INCIDENTAL: readonly RegExp[] = [
  /(?<=:\/\/)[^\s/@]*@|(?<=:\/\/[^\s?"']{1,200})\?[^\s"']*/g,
  /\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|\b0x[0-9a-f]+\b|\b(?=[a-f]*\d)[0-9a-f]{12,}\b/gi,
  /\d{4}[-/]\d\d[-/]\d\d(?:[T _-]\d\d[:-]?\d\d(?:[:-]?\d\d(?:[.,]\d+)?)?(?:Z|[+-]\d\d:?\d\d)?)?/g,
  /(?<![\d.])\b(?:[A-Z]\d{4} )?\d\d:\d\d:\d\d(?:[.,]\d+)?\b|\d{8,}(?:[T_-]\d{4,6})?/g,
  // A random token, such as `cus_9s6XKzkNRiz8i3`.
  /\b(?=\w*[A-Z])(?=[a-z]{2,4}_[a-zA-Z]*\d|(?:[a-zA-Z_]*\d+[a-zA-Z]){3})\w{16,}\b/g,
  /(?:(?:\/tmp\/)?\btmp\.|\/tmp(?=\w)|\/tmp\/[\w-]+[.-](?=\w*[A-Z\d]))\w{6,}/g,
  // A process ID, and a request ID such as `req_8f3a1c`.
  /(?<=\(node):\d+|[._-]\d+(?=\.(?:tmp|temp|part)\b)|_(?=\d*[a-f]+\d|\d+[a-f])[0-9a-f]{6,}\b/g,
  // The local end of a connection.
  /[\d.]+:\d+->/g,
];
const QUOTED = /"[^"]*"|(?<!\w)'[^']*'(?!\w)/g;
const WORD = /\bport \d+|[\w./@:-]+/g;
/** A number by itself counts or measures something. */
const QUANTITY = /^(?!::)[-.:/]*\d+(?:\.\d+)?(?:(?:[a-z]{1,3}|[-:/])\d+(?:\.\d+)?)*[a-z]{0,3}[-.:/]*$/i;
const OF_PATH = /\b40[34]\b|not found|no such (?!host)|forbidden|denied|does not exist/i;
const URL_PATH = /(?<=:\/\/[^\s/"']{1,200})\/[^\s"']*/g;

/** Identifies the names in an error; '' if it has none. A URL's path counts only if it is at fault, and never for an HTTP job. */
export function variantOf(error: string, isOfHttpJob: boolean): string {
  const whole = error.length > WHOLE_CHARACTERS_MAX ? error.replace(/\S*$/, '') : error;
  const text = INCIDENTAL.reduce(
    (rest, part) => rest.replace(part, ''),
    isOfHttpJob || !OF_PATH.test(whole) ? whole.replace(URL_PATH, '') : whole,
  );
  const words = text.replace(QUOTED, ' ').match(WORD) ?? [];
  const names = [
    ...(text.match(QUOTED) ?? []),
    ...words.filter((word) => /\d|@|:\/\//.test(word) && !QUANTITY.test(word)),
  ];
  return names.length === 0 ? '' : hashKey(names.join('\n')).slice(0, ID_LENGTH);
}

/** Whether a key of `sharedCauseOf` stands for an error, which may have variants. */
export function isErrorKey(key: string): boolean {
  return key.startsWith('error ');
}

export function variantKey(errorKey: string, variant: string): string {
  return variant === '' ? errorKey : `${errorKey}${SEPARATOR}${variant}`;
}

export function splitVariantKey(key: string): readonly [errorKey: string, variant?: string] {
  const [errorKey = '', variant] = isErrorKey(key) ? key.split(SEPARATOR) : [key];
  return variant === undefined ? [errorKey] : [errorKey, variant];
}

/** `startsMs` has the start of each variant. */
export function areOneCause(startsMs: readonly number[]): boolean {
  const sorted = startsMs.toSorted((left, right) => left - right);
  return sorted.some((ms, at) => ms - (sorted[at - VARIANTS.max] ?? Number.NEGATIVE_INFINITY) <= VARIANTS.withinMs);
}
