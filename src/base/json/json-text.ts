/**
 * Validates JSON in one pass, without building its values, and records what later stages would otherwise measure again.
 * Whatever it declines is left to `JSON.parse`, which also explains errors.
 */
import { compactJson } from './json-parts.ts';
import { DECLINED, type Facts, Scanner } from './json-scanner.ts';

/** A valid object or array that has not been parsed. */
export class JsonText {
  readonly written: string;
  /** How many of its characters need a backslash inside a JSON string. */
  readonly escapes: number;
  readonly #survivesParsing: boolean;
  #compact: string | undefined;

  constructor(written: string, { escapes, isCompact, survivesParsing }: Facts) {
    this.written = written;
    this.escapes = escapes;
    this.#survivesParsing = survivesParsing;
    this.#compact = isCompact ? written : undefined;
  }

  get compact(): string {
    this.#compact ??= compactJson(this.written);
    return this.#compact;
  }

  /** Equals `JSON.stringify` of the parsed value. */
  get canonical(): string {
    return this.#survivesParsing ? this.compact : JSON.stringify(this);
  }

  toJSON(): unknown {
    return JSON.parse(this.written);
  }
}

/**
 * Reads the object or array at `start`. Returns undefined if there is none, or if it is invalid, has more than
 * `depthMax` levels, or may have a `__proto__` key.
 */
export function scanJson(text: string, start: number, depthMax: number): JsonText | undefined {
  return scannerOf(text)(start, depthMax);
}

/** Returns `scanJson` for several values in one text, which it prepares only once. */
export function scannerOf(text: string): (start: number, depthMax: number) => JsonText | undefined {
  const scanner = new Scanner(text);
  return (start, depthMax) => {
    if (text[start] !== '{' && text[start] !== '[') return undefined;
    const end = scanner.scan(start, depthMax);
    return end === DECLINED ? undefined : new JsonText(text.slice(start, end), scanner);
  };
}

/** Like `scanJson`, for a text that has nothing after its value but whitespace. */
export function scanWholeJson(text: string, depthMax: number): JsonText | undefined {
  const json = scanJson(text, 0, depthMax);
  return json && /^[ \t\n\r]*$/.test(text.slice(json.written.length)) ? json : undefined;
}
