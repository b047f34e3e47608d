/** Decodes text and JSON from users, with helpful errors. Shared by the CLI, settings, secrets and request bodies. */
import { CodedError, messageOf } from '../errors.ts';
import { describeCompression, describeFormat } from './detect-format.ts';

const UTF8 = new TextDecoder('utf-8', { fatal: true });

/**
 * Decodes UTF-8, with or without a byte-order mark. Anything else throws `invalid`, because a wrong guess would store
 * garbled text. `what` is the subject of the error message, such as `the body`.
 */
export function decodeText(bytes: Uint8Array, what: string): string {
  try {
    return UTF8.decode(bytes);
  } catch (cause) {
    const problem = describeCompression(bytes) ?? `is not UTF-8: ${describeInvalidByte(bytes)}; save it as UTF-8`;
    throw new CodedError('invalid', `${what} ${problem}`, { cause });
  }
}

/** Throws `invalid`, with line and column if V8 provides them. `before` is what precedes `text` in its file. */
export function parseJsonText(text: string, what: string, before = ''): unknown {
  if (text.trim() === '') throw new CodedError('invalid', `${what} is empty: write a JSON object`);
  try {
    return JSON.parse(text);
  } catch (cause) {
    const foreign = before === '' ? describeFormat(text) : undefined;
    if (foreign !== undefined)
      throw new CodedError('invalid', `${what} is not JSON: it looks like ${foreign}`, { cause });
    const { reason, position } = parseSyntaxError(messageOf(cause), text);
    if (position === undefined) throw new CodedError('invalid', `${what} is not JSON: ${reason}`, { cause });
    const place = lineAndColumn(before + text.slice(0, position));
    throw new CodedError('invalid', `${what} is not JSON: ${place}: ${reason}${syntaxHintAt(text, position)}`, {
      cause,
    });
  }
}

/** Returns a hint for JavaScript syntax that JSON does not allow. */
function syntaxHintAt(text: string, position: number): string {
  const next = text[position] ?? '';
  if (/[}\]]/.test(next) && text.slice(0, position).trimEnd().endsWith(',')) return '; remove the comma before it';
  if (next === "'") return '; JSON requires double quotes';
  return next === '/' ? '; JSON has no comments' : '';
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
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
    const before = text.slice(0, (ends[place] ?? 0) - own.length);
    return { value: parseJsonText(own, what, before), text: own };
  });
}

function describeInvalidByte(bytes: Uint8Array): string {
  // Decode and re-encode: the first byte that differs is the invalid one.
  const again = Buffer.from(new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes));
  const index = bytes.findIndex((byte, place) => byte !== again[place]);
  const place = lineAndColumn(new TextDecoder().decode(bytes.subarray(0, index)));
  return `${place} has the byte ${bytes[index]?.toString(16)}`;
}

/** Returns the 1-based line and column that follow `text`. */
function lineAndColumn(text: string): string {
  const lines = text.split('\n');
  return `line ${lines.length}, column ${(lines.at(-1) ?? '').length + 1}`;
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

/** Parses V8's error message, which has either a position or ten characters of context on each side. */
function parseSyntaxError(message: string, text: string): { readonly reason: string; readonly position?: number } {
  const placed = /^(.*?) (in|after) JSON at position ([0-9]+)/s.exec(message);
  if (placed !== null) {
    const [, reason = '', relation] = placed;
    const position = Number(placed[3]);
    const rest = JSON.stringify(text.slice(position, position + 40).trimEnd());
    return { reason: relation === 'after' ? `the JSON has ended, and ${rest} follows` : reason, position };
  }
  const [, reason = message, isCut, shown = ''] = /^(Unexpected token .+?), (\.{3})?"(.*)"/su.exec(message) ?? [];
  if (isCut !== undefined) return { reason, position: text.indexOf(shown) + 10 };
  if (shown === '') return { reason, ...(message.startsWith('Unexpected end') && { position: text.trimEnd().length }) };
  return { reason, position: shown.length < text.length ? shown.length - 10 : unexpectedTokenIn(text) };
}

/** V8 quotes a short text whole, so find the first prefix that has the error. */
function unexpectedTokenIn(text: string): number {
  for (let position = 0; position < text.length; position += 1) {
    try {
      JSON.parse(text.slice(0, position + 1));
    } catch (error) {
      if (messageOf(error).startsWith('Unexpected token')) return position;
    }
  }
  return 0;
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
