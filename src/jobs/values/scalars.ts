/**
 * The scalar parsers that job fields, executor options, request fields, settings and flags share. Each returns undefined
 * for invalid input, and its caller words the error. All bounds are inclusive.
 */
import { parseDuration } from '../schedule/time/duration.ts';

/** Any number with this many digits is a safe integer. */
const SAFE_DIGITS = 15;

/** Accepts only decimal digits: no sign, exponent or whitespace. Leading zeros count towards `digitsMax`. */
export function parseWholeNumber(text: string, low = 0, high = Infinity, digitsMax = SAFE_DIGITS): number | undefined {
  if (text.length > digitsMax || !/^[0-9]+$/.test(text)) return undefined;
  return integerBetween(Number(text), low, high);
}

/** Accepts a JSON number, or a string with any number of digits. */
export function readWholeNumber(value: unknown, low: number, high: number): number | undefined {
  return typeof value === 'string' ? parseWholeNumber(value, low, high, Infinity) : integerBetween(value, low, high);
}

/** Accepts only a JSON number. */
export function integerBetween(value: unknown, low: number, high: number): number | undefined {
  return typeof value === 'number' && Number.isInteger(value) && value >= low && value <= high ? value : undefined;
}

/** Returns whole milliseconds, so a `lowMs` of 1 means any positive duration. */
export function parseDurationBetween(text: string, lowMs: number, highMs = Infinity): number | undefined {
  return integerBetween(parseDuration(text), lowMs, highMs);
}

/** Ignores case and surrounding whitespace, and returns the keyword as `known` spells it. */
export function parseKeyword<const Word extends string>(text: string, known: readonly Word[]): Word | undefined {
  const given = text.trim().toLowerCase();
  return known.find((word) => word.toLowerCase() === given);
}

/** Parses keywords that are separated by commas. */
export function parseKeywords<Word extends string>(text: string, known: readonly Word[]): readonly Word[] | undefined {
  const words = text.split(',').map((word) => parseKeyword(word, known));
  return words.every((word) => word !== undefined) ? words : undefined;
}
