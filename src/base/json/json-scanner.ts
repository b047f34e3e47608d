/**
 * The grammar behind `scanJson`. It reads a copy of the text's UTF-16 code units, because V8 reads a typed array several
 * times faster than a string. Unlike UTF-8 bytes, code units have the same positions as the text's characters.
 */

export interface Facts {
  readonly escapes: number;
  /** `compactJson` would not change it. */
  readonly isCompact: boolean;
  /** Parsing would certainly keep the spelling of its numbers, and all its keys in their order. */
  readonly survivesParsing: boolean;
}

export const DECLINED = -1;

// One declaration each, so that the bundler inlines them.
const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const DOT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const UPPER_E = 0x45;
const OPEN_ARRAY = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_ARRAY = 0x5d;
const UNDERSCORE = 0x5f;
const LOWER_E = 0x65;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;

const LITERALS = ['true', 'false', 'null'];
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const UNUSUAL_ESCAPE = /\/|u[\da-fA-F]{4}/y;
/** A double holds any number with this many digits exactly. */
const DIGITS_MAX = 15;
/** The search for duplicate keys is quadratic, so it ends at this many keys in the open objects. */
const KEY_HASHES = new Int32Array(256);
/** Marks the code units that need attention in a string: control characters, the quote, the backslash and surrogates. */
const SPECIAL = new Uint8Array(0x10000).fill(1, 0, SPACE).fill(1, 0xd800, 0xe000);
for (const code of [QUOTE, BACKSLASH]) SPECIAL[code] = 1;
/** A longer text gets an array of its own, so that one large request does not occupy memory for good. */
const SHARED_CODES = new Uint16Array(512 * 1024);
const SHARED_BYTES = Buffer.from(SHARED_CODES.buffer);
/** Counts the texts that were copied, so that a scanner notices when its copy has been overwritten. */
let copies = 0;

/** Each method takes the position of what it reads, and returns the position after it, or `DECLINED`. */
export class Scanner implements Facts {
  escapes = 0;
  isCompact = true;
  survivesParsing = true;
  readonly #text: string;
  /** Ends with a zero. No token can contain one, so no loop needs to check the length. */
  #codes = SHARED_CODES;
  #copy = -1;
  #keys = 0;

  constructor(text: string) {
    this.#text = text;
  }

  /** Reads one value, and replaces the facts with those of that value. */
  scan(start: number, depthMax: number): number {
    if (this.#copy !== copies) this.#copyText();
    this.escapes = 0;
    this.isCompact = true;
    this.survivesParsing = true;
    this.#keys = 0;
    return this.#items(this.#codes, start, depthMax);
  }

  #copyText(): void {
    const { length } = this.#text;
    const fits = length < SHARED_CODES.length;
    if (!fits) this.#codes = new Uint16Array(length + 1);
    (fits ? SHARED_BYTES : Buffer.from(this.#codes.buffer)).write(this.#text, 'utf16le');
    this.#codes[length] = 0;
    this.#copy = ++copies;
  }

  #items(codes: Uint16Array, start: number, depthLeft: number): number {
    if (depthLeft === 0) return DECLINED;
    const isObject = codes[start] === OPEN_OBJECT;
    const close = isObject ? CLOSE_OBJECT : CLOSE_ARRAY;
    const firstKey = this.#keys;
    let at = this.#token(codes, start + 1);
    if (codes[at] === close) return at + 1;
    for (;;) {
      if (isObject) at = this.#key(codes, at, firstKey);
      if (at < 0) return DECLINED;
      const code = codes[at] as number;
      if (code === QUOTE) at = this.#string(codes, at);
      else if (code <= NINE) at = this.#number(codes, at);
      else if (code === OPEN_OBJECT || code === OPEN_ARRAY) at = this.#items(codes, at, depthLeft - 1);
      else at = this.#literal(at);
      if (at < 0) return DECLINED;
      at = this.#token(codes, at);
      if (codes[at] !== COMMA) break;
      at = this.#token(codes, at + 1);
    }
    this.#keys = firstKey;
    return codes[at] === close ? at + 1 : DECLINED;
  }

  /** Reads up to the key's value. */
  #key(codes: Uint16Array, start: number, firstKey: number): number {
    if (codes[start] !== QUOTE) return DECLINED;
    let at = start + 1;
    let hash = 0;
    const first = codes[at] as number;
    for (let code = first; SPECIAL[code] === 0; code = codes[++at] as number) hash = (Math.imul(hash, 131) + code) | 0;
    // JavaScript sorts the keys that are integers.
    if (
      codes[at] !== QUOTE ||
      isDigit(first) ||
      (first === UNDERSCORE && this.#text.startsWith('"__proto__"', start))
    ) {
      at = this.#unusualKey(codes, start);
      if (at < 0) return DECLINED;
    } else {
      at += 1;
      this.escapes += 2;
      this.#addKey(hash, firstKey);
    }
    at = this.#token(codes, at);
    return codes[at] === COLON ? this.#token(codes, at + 1) : DECLINED;
  }

  #unusualKey(codes: Uint16Array, start: number): number {
    const end = this.#string(codes, start);
    this.survivesParsing = false;
    if (end < 0 || isDigit(codes[start + 1] as number)) return end;
    return JSON.parse(this.#text.slice(start, end)) === '__proto__' ? DECLINED : end;
  }

  #addKey(hash: number, firstKey: number): void {
    const hashes = KEY_HASHES;
    const count = this.#keys;
    if (count === hashes.length) this.survivesParsing = false;
    if (!this.survivesParsing) return;
    for (let key = firstKey; key < count; key += 1) if (hashes[key] === hash) this.survivesParsing = false;
    hashes[count] = hash;
    this.#keys = count + 1;
  }

  #string(codes: Uint16Array, start: number): number {
    for (let at = start + 1; at >= 0; at = this.#specialCharacter(codes, at)) {
      while (SPECIAL[codes[at] as number] === 0) at += 1;
      if (codes[at] !== QUOTE) continue;
      this.escapes += 2;
      return at + 1;
    }
    return DECLINED;
  }

  #specialCharacter(codes: Uint16Array, at: number): number {
    const code = codes[at] as number;
    if (code < SPACE) return DECLINED;
    if (code === BACKSLASH) return this.#isEscape(at + 1) ? at + 2 : DECLINED;
    if ((this.#text.codePointAt(at) as number) > 0xffff) return at + 2;
    // `JSON.stringify` escapes a lone surrogate.
    this.isCompact = false;
    return at + 1;
  }

  #isEscape(at: number): boolean {
    const char = this.#text[at] ?? ' ';
    this.escapes += char === '"' || char === '\\' ? 2 : 1;
    if ('"\\bfnrt'.includes(char)) return true;
    this.isCompact = false;
    UNUSUAL_ESCAPE.lastIndex = at;
    return UNUSUAL_ESCAPE.test(this.#text);
  }

  #number(codes: Uint16Array, start: number): number {
    let end = start;
    while (isDigit(codes[end] as number)) end += 1;
    const point = end;
    if (codes[point] === DOT) for (end += 1; isDigit(codes[end] as number);) end += 1;
    const isPlain =
      (codes[start] as number) > ZERO &&
      end - start <= DIGITS_MAX &&
      (end === point || (codes[end - 1] as number) > ZERO) &&
      codes[end] !== LOWER_E &&
      codes[end] !== UPPER_E;
    return isPlain ? end : this.#unusualNumber(start);
  }

  #unusualNumber(start: number): number {
    NUMBER.lastIndex = start;
    if (!NUMBER.test(this.#text)) return DECLINED;
    const literal = this.#text.slice(start, NUMBER.lastIndex);
    this.survivesParsing &&= String(Number(literal)) === literal;
    return start + literal.length;
  }

  #literal(at: number): number {
    for (const word of LITERALS) if (this.#text.startsWith(word, at)) return at + word.length;
    return DECLINED;
  }

  /** Returns the position of the next token. This is short, so that V8 inlines it. */
  #token(codes: Uint16Array, at: number): number {
    return (codes[at] as number) > SPACE ? at : this.#whitespace(codes, at);
  }

  #whitespace(codes: Uint16Array, start: number): number {
    for (let at = start; ; at += 1) {
      const code = codes[at];
      if (code === 0x09 || code === 0x0a || code === 0x0d) this.escapes += 1;
      else if (code !== SPACE) return at;
      this.isCompact = false;
    }
  }
}

function isDigit(code: number): boolean {
  return code >= ZERO && code <= NINE;
}
