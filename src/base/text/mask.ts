/**
 * Redacts secrets from an attempt's output and result. It also matches common encodings: base64 (even inside a longer
 * value such as `user:password`), URL encoding, JSON escapes, the quoting of `set -x`, and the single lines of a
 * multi-line secret.
 */
import { MASK, MASKED_CHARACTERS_MIN } from './mask-sign.ts';
import { shellTraceForms } from './shell-trace.ts';

export { MASK, MASKED_CHARACTERS_MIN };

export class Mask {
  readonly #needles: readonly Buffer[];
  /** The patterns, indexed by their first two bytes. */
  readonly #byStart = new Map<number, Buffer[]>();
  /** Marks the two-byte prefixes of the patterns. It takes 64 KiB, so it is left empty if there are no secrets. */
  readonly #isStart: Uint8Array;
  readonly #isFirst = new Uint8Array(256);

  constructor(secrets: readonly string[]) {
    const forms = secrets
      .filter(isLong)
      .flatMap((secret) => [
        ...[...formsOf(secret), ...linesOf(secret)].map((form) => Buffer.from(form)),
        ...[secret, ...linesOf(secret)].flatMap(shellTraceForms).filter(isLong),
      ]);
    // Longest first, so that the whole secret is masked.
    this.#needles = [...new Map(forms.map((form) => [form.toString('latin1'), form])).values()].toSorted(
      (left, right) => right.length - left.length,
    );
    this.#isStart = new Uint8Array(this.#needles.length === 0 ? 0 : 65_536);
    for (const needle of this.#needles) {
      const start = startAt(needle, 0);
      this.#byStart.set(start, [...(this.#byStart.get(start) ?? []), needle]);
      this.#isStart[start] = 1;
      this.#isFirst[needle[0] as number] = 1;
    }
  }

  /** Returns undefined if there is nothing to mask. */
  stream(): MaskStream | undefined {
    return this.#needles.length === 0 ? undefined : new MaskStream(this);
  }

  text(text: string): string {
    const stream = this.stream();
    if (stream === undefined) return text;
    return Buffer.concat([stream.write(Buffer.from(text)), stream.end()]).toString();
  }

  /** Keeps the JSON valid: a number that contains a secret becomes a string. */
  json(text: string): string {
    if (this.#needles.length === 0) return text;
    return text.replace(JSON_SCALAR, (token) => {
      const own = token.startsWith('"') ? (JSON.parse(token) as string) : token;
      const masked = this.text(own);
      return masked === own ? token : JSON.stringify(masked);
    });
  }

  /**
   * Returns the length of the secret that starts at `at`, or 0. `isCut`: the bytes end inside a possible match, so more
   * input is needed. At the end of the stream, a partial match is masked unless it is short.
   */
  lengthAt(bytes: Buffer, at: number, isEnd: boolean): { readonly length: number; readonly isCut: boolean } {
    const left = bytes.length - at;
    if (left === 1) return { length: 0, isCut: !isEnd && this.#isFirst[bytes[at] as number] === 1 };
    const start = startAt(bytes, at);
    if (this.#isStart[start] === 0) return NO_MATCH;
    for (const needle of this.#byStart.get(start) ?? []) {
      const length = Math.min(left, needle.length);
      if (bytes.compare(needle, 0, length, at, at + length) !== 0) continue;
      if (length === needle.length) return { length, isCut: false };
      if (!isEnd) return { length: 0, isCut: true };
      if (length >= MASKED_CHARACTERS_MIN) return { length, isCut: false };
    }
    return NO_MATCH;
  }
}

const NO_MATCH = { length: 0, isCut: false };

/** Masks a byte stream incrementally, buffering only bytes that could be the start of a secret. */
export class MaskStream {
  readonly #mask: Mask;
  #buffered: Buffer = Buffer.alloc(0);
  /** Offset in the next input up to which bytes belong to a secret that is already masked. */
  #hiddenTo = NOT_MASKED;

  constructor(mask: Mask) {
    this.#mask = mask;
  }

  write(bytes: Uint8Array): Uint8Array {
    return this.#pass(Buffer.concat([this.#buffered, bytes]), false);
  }

  end(): Uint8Array {
    return this.#pass(this.#buffered, true);
  }

  #pass(bytes: Buffer, isEnd: boolean): Uint8Array {
    const parts: Uint8Array[] = [];
    let hiddenTo = this.#hiddenTo;
    let at = 0;
    for (; at < bytes.length; at += 1) {
      const { length, isCut } = this.#mask.lengthAt(bytes, at, isEnd);
      if (isCut) break;
      if (length === 0) continue;
      // Overlapping and adjacent secrets become one mask.
      if (at > hiddenTo) parts.push(bytes.subarray(Math.max(0, hiddenTo), at), Buffer.from(MASK));
      hiddenTo = Math.max(hiddenTo, at + length);
    }
    parts.push(bytes.subarray(Math.min(at, Math.max(0, hiddenTo)), at));
    // Copy, so that the large buffer can be garbage-collected.
    this.#buffered = Buffer.from(bytes.subarray(at));
    this.#hiddenTo = Math.max(NOT_MASKED, hiddenTo - at);
    return Buffer.concat(parts);
  }
}

/** Sentinel offset: the previous byte was not masked. */
const NOT_MASKED = -1;

function startAt(bytes: Uint8Array, at: number): number {
  return ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
}

function linesOf(secret: string): readonly string[] {
  const lines = secret.split('\n').map((line) => line.trim());
  return lines.length === 1 ? [] : lines.filter(isLong);
}

function formsOf(secret: string): readonly string[] {
  const bytes = Buffer.from(secret);
  const base64 = bytes.toString('base64');
  const encoded = encodeURIComponent(secret);
  // Encoders differ in which characters they escape, and in the case of hex digits.
  const strict = encoded.replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
  const urlEncoded = [
    encoded,
    strict,
    encoded.replaceAll('%2F', '/'),
    new URLSearchParams([['', secret]]).toString().slice(1),
  ];
  return [
    ...[secret, JSON.stringify(secret).slice(1, -1)],
    ...urlEncoded.flatMap((form) => [form, form.replace(/%../g, (code) => code.toLowerCase())]),
    ...[base64, bytes.toString('base64url')],
    // Line-wrapped as by `base64` and `openssl`.
    ...[76, 64].flatMap((width) =>
      base64.length > width ? [base64.replace(new RegExp(`.{${width}}(?=.)`, 'g'), '$&\n')] : [],
    ),
    ...[0, 1, 2].flatMap((before) => {
      const inside = base64Inside(bytes, before);
      return [inside, inside.replaceAll('+', '-').replaceAll('/', '_')];
    }),
  ];
}

/** Returns the base64 digits that depend only on the value, if it starts at offset `before` in a three-byte group. */
function base64Inside(bytes: Buffer, before: number): string {
  const digits = Buffer.concat([Buffer.alloc(before), bytes]).toString('base64');
  return digits.slice(Math.ceil((before * 8) / 6), Math.floor(((before + bytes.length) * 8) / 6));
}

function isLong(text: string | Buffer): boolean {
  return text.length >= MASKED_CHARACTERS_MIN;
}

const JSON_SCALAR = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
