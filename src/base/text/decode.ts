/** Turns bytes into text, and text into JSON values. Shared by the CLI, settings, secrets, request bodies and output. */
import { CodedError, messageOf } from '../errors.ts';
import { tryParseJson } from '../json/try-parse.ts';

const STRICT_UTF8 = new TextDecoder('utf-8', { fatal: true });
const LENIENT_UTF8 = new TextDecoder('utf-8', { ignoreBOM: true });

/**
 * Decodes UTF-8, with or without a byte-order mark. Anything else throws `invalid`, because a wrong guess would store
 * garbled text. `what` is the subject of the error message, such as `the body`.
 */
export function decodeText(bytes: Uint8Array, what: string): string {
  try {
    return STRICT_UTF8.decode(bytes);
  } catch (cause) {
    throw new CodedError('invalid', `${what} is not UTF-8 text: save it as UTF-8, without compression`, { cause });
  }
}

/** Decodes a program's output, which cannot be refused. Bytes that are not UTF-8 become U+FFFD. */
export function decodeOutput(bytes: Uint8Array): string {
  return LENIENT_UTF8.decode(bytes);
}

/** Throws `invalid` with the message of `JSON.parse`, but without its quotation of the text, which may hold a secret. */
export function parseJsonText(text: string, what: string): unknown {
  if (text.trim() === '') throw new CodedError('invalid', `${what} is empty: write a JSON object`);
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new CodedError('invalid', `${what} is not JSON: ${messageOf(error).replace(/, \.*".*/s, '')}`);
  }
}

export function isJson(text: string): boolean {
  return tryParseJson(text) !== undefined;
}

export interface ParsedText {
  readonly value: unknown;
  readonly text: string;
}

/** Parses one or more concatenated objects or arrays, as `cat *.json` and `jq '.[]'` write them. */
export function parseJsonTexts(text: string, what: string): readonly ParsedText[] {
  const ends = endsOfValues(text);
  // `trimStart` also removes the byte-order mark that each file may have.
  const texts = ends.map((end, place) => text.slice(ends[place - 1] ?? 0, end).trimStart());
  if (texts.length < 2 || !texts.every((own) => /^[{[]/.test(own))) return [{ value: parseJsonText(text, what), text }];
  return texts.map((own, place) => {
    try {
      return { value: JSON.parse(own), text: own };
    } catch {
      // Spaces in place of the earlier values make the error's position count from the start of the file.
      const before = text.slice(0, (ends[place] ?? 0) - own.length).replace(/[^\n]/g, ' ');
      return { value: parseJsonText(before + own, what), text: own };
    }
  });
}

/** Returns the end offset of each top-level object or array. Trailing text counts as one more value. */
export function endsOfValues(text: string): readonly number[] {
  const ends: number[] = [];
  let depth = 0;
  let isInString = false;
  for (const { 0: token, index } of text.matchAll(/\\.|["{}[\]]/gs)) {
    if (token === '"') isInString = !isInString;
    else if (isInString || token.startsWith('\\')) continue;
    else depth += token === '{' || token === '[' ? 1 : -1;
    if (depth === 0 && token !== '"') ends.push(index + 1);
  }
  if (text.slice(ends.at(-1)).trim() !== '') ends.push(text.length);
  return ends;
}

/** Counts the leading bytes that are the rest of a truncated UTF-8 character. */
export function continuationBytes(bytes: Uint8Array): number {
  let count = 0;
  while (count < 3 && count < bytes.length && isContinuation(bytes[count])) count += 1;
  return count;
}

/** Counts the trailing bytes that form an incomplete UTF-8 character. */
export function unfinishedBytes(bytes: Uint8Array): number {
  for (let back = 1; back <= Math.min(3, bytes.length); back += 1) {
    const byte = bytes[bytes.length - back] ?? 0;
    if (isContinuation(byte)) continue;
    const length = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : byte >= 0xc0 ? 2 : 1;
    return length > back ? back : 0;
  }
  return 0;
}

function isContinuation(byte: number | undefined): boolean {
  return ((byte ?? 0) & 0xc0) === 0x80;
}
