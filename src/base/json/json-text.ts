/**
 * Validates JSON in one pass, without building its values, and records what later stages would otherwise measure again.
 * Whatever it declines is left to `JSON.parse`, which also explains errors.
 */
import { compactJson } from './json-parts.ts';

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
  if (text[start] !== '{' && text[start] !== '[') return undefined;
  const scanner = new Scanner(text);
  const end = scanner.value(start, depthMax);
  return end === DECLINED ? undefined : new JsonText(text.slice(start, end), scanner);
}

/** Like `scanJson`, for a text that has nothing after its value but whitespace. */
export function scanWholeJson(text: string, depthMax: number): JsonText | undefined {
  const json = scanJson(text, 0, depthMax);
  return json && /^[ \t\n\r]*$/.test(text.slice(json.written.length)) ? json : undefined;
}

interface Facts {
  readonly escapes: number;
  /** `compactJson` would not change it. */
  readonly isCompact: boolean;
  /** Parsing would certainly keep the spelling of its numbers, and all its keys in their order. */
  readonly survivesParsing: boolean;
}

const DECLINED = -1;
const [SPACE, QUOTE, COMMA, MINUS, DOT, ZERO, NINE, COLON] = [0x20, 0x22, 0x2c, 0x2d, 0x2e, 0x30, 0x39, 0x3a] as const;
const [OPEN_ARRAY, BACKSLASH, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5c, 0x5d, 0x7b, 0x7d] as const;
const LITERALS = ['true', 'false', 'null'];
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const UNUSUAL_ESCAPE = /\/|u[\da-fA-F]{4}/y;
/** A double holds any number with this many digits exactly. */
const DIGITS_MAX = 15;
/** The search for duplicate keys is quadratic, so it ends at this many keys in the open objects. */
const KEY_HASHES = new Int32Array(256);

/** Each method takes the position of what it reads, and returns the position after it, or `DECLINED`. */
class Scanner implements Facts {
  escapes = 0;
  isCompact = true;
  survivesParsing = true;
  readonly #text: string;
  #keys = 0;

  constructor(text: string) {
    this.#text = text;
  }

  value(at: number, depthLeft: number): number {
    const code = this.#text.charCodeAt(at);
    if (code === QUOTE) return this.#string(at);
    if (code === MINUS || isDigit(code)) return this.#number(at);
    if (code === OPEN_OBJECT || code === OPEN_ARRAY)
      return depthLeft === 0 ? DECLINED : this.#items(at, code === OPEN_OBJECT, depthLeft - 1);
    for (const word of LITERALS) if (this.#text.startsWith(word, at)) return at + word.length;
    return DECLINED;
  }

  #items(start: number, isObject: boolean, depthLeft: number): number {
    const close = isObject ? CLOSE_OBJECT : CLOSE_ARRAY;
    const firstKey = this.#keys;
    let at = this.#whitespace(start + 1);
    if (this.#text.charCodeAt(at) === close) return at + 1;
    for (;;) {
      if (isObject) at = this.#key(at, firstKey);
      if (at !== DECLINED) at = this.value(at, depthLeft);
      if (at === DECLINED) return DECLINED;
      at = this.#whitespace(at);
      const code = this.#text.charCodeAt(at);
      if (code !== COMMA) {
        this.#keys = firstKey;
        return code === close ? at + 1 : DECLINED;
      }
      at = this.#whitespace(at + 1);
    }
  }

  /** Reads up to the key's value. */
  #key(start: number, firstKey: number): number {
    const text = this.#text;
    const { escapes } = this;
    const end = text.charCodeAt(start) === QUOTE ? this.#string(start) : DECLINED;
    if (end === DECLINED) return DECLINED;
    const isEscaped = this.escapes > escapes + 2;
    if (isEscaped || text[start + 1] === '_') {
      if (JSON.parse(text.slice(start, end)) === '__proto__') return DECLINED;
    }
    // JavaScript sorts the keys that are integers.
    if (isEscaped || isDigit(text.charCodeAt(start + 1)) || this.#keys === KEY_HASHES.length)
      this.survivesParsing = false;
    if (this.survivesParsing) this.#addKey(start, end, firstKey);
    const colon = this.#whitespace(end);
    return text.charCodeAt(colon) === COLON ? this.#whitespace(colon + 1) : DECLINED;
  }

  #addKey(start: number, end: number, firstKey: number): void {
    let hash = 0;
    for (let at = start + 1; at < end - 1; at += 1) hash = (Math.imul(hash, 131) + this.#text.charCodeAt(at)) | 0;
    for (let key = firstKey; key < this.#keys; key += 1) if (KEY_HASHES[key] === hash) this.survivesParsing = false;
    KEY_HASHES[this.#keys++] = hash;
  }

  #string(start: number): number {
    const text = this.#text;
    for (let at = start + 1; at < text.length; at += 1) {
      const code = text.charCodeAt(at);
      if (code === QUOTE) {
        this.escapes += 2;
        return at + 1;
      }
      if (code < SPACE || (code === BACKSLASH && !this.#isEscape(++at))) return DECLINED;
      if (code < 0xd800 || code > 0xdfff) continue;
      // `JSON.stringify` escapes a lone surrogate.
      if ((text.codePointAt(at) as number) > 0xffff) at += 1;
      else this.isCompact = false;
    }
    return DECLINED;
  }

  #isEscape(at: number): boolean {
    const char = this.#text[at] ?? ' ';
    this.escapes += char === '"' || char === '\\' ? 2 : 1;
    if ('"\\bfnrt'.includes(char)) return true;
    this.isCompact = false;
    UNUSUAL_ESCAPE.lastIndex = at;
    return UNUSUAL_ESCAPE.test(this.#text);
  }

  #number(start: number): number {
    const text = this.#text;
    const point = this.#digits(start);
    const end = text.charCodeAt(point) === DOT ? this.#digits(point + 1) : point;
    const isPlain =
      text.charCodeAt(start) > ZERO &&
      end - start <= DIGITS_MAX &&
      (end === point || text.charCodeAt(end - 1) > ZERO) &&
      text[end] !== 'e' &&
      text[end] !== 'E';
    if (isPlain) return end;
    NUMBER.lastIndex = start;
    if (!NUMBER.test(text)) return DECLINED;
    const literal = text.slice(start, NUMBER.lastIndex);
    this.survivesParsing &&= String(Number(literal)) === literal;
    return start + literal.length;
  }

  #digits(start: number): number {
    let at = start;
    while (isDigit(this.#text.charCodeAt(at))) at += 1;
    return at;
  }

  #whitespace(start: number): number {
    for (let at = start; ; at += 1) {
      const code = this.#text.charCodeAt(at);
      if (code > SPACE) return at;
      if (code === 0x09 || code === 0x0a || code === 0x0d) this.escapes += 1;
      else if (code !== SPACE) return at;
      this.isCompact = false;
    }
  }
}

function isDigit(code: number): boolean {
  return code >= ZERO && code <= NINE;
}
