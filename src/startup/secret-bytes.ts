/** Parses secret files (tokens, keys, passwords, PEM), and derives the API token from the cluster key. */
import { createHmac } from 'node:crypto';
import { decodeText } from '../base/text/decode.ts';

/** Either the parsed value, or a string that describes what is wrong with the file. */
export type ParseResult<Value> = { readonly value: Value } | string;

/** Derives the default API token. It is the same on all servers and does not reveal the key. */
export function deriveApiToken(clusterKey: Uint8Array): string {
  return createHmac('sha256', clusterKey).update('api token').digest('hex');
}

/** Shorter secrets could be guessed. */
const SECRET_BYTES_MIN = 16;
const NOT_UTF_8 = 'is not UTF-8';

export function readToken(bytes: Uint8Array): ParseResult<string> {
  const token = decodeOrUndefined(bytes)?.trim();
  if (token === undefined) return NOT_UTF_8;
  if (!/^[\x21-\x7e]*$/.test(token)) return 'must contain only visible ASCII characters';
  return token.length < SECRET_BYTES_MIN ? tooShort(token.length) : { value: token };
}

/** Read as bytes, such a file would be a different key than the text that its editor shows. */
const ASCII_AS_UTF_16 = /^(?:(?:\xff\xfe)?(?:[\t\n\r -~]\0)+|(?:\xfe\xff)?(?:\0[\t\n\r -~])+)$/;

/** A key may be any bytes. An ASCII key is decoded first, so that a byte-order mark does not change it. */
export function readKey(bytes: Uint8Array): ParseResult<Uint8Array> {
  const characters = Buffer.from(bytes).toString('latin1');
  if (ASCII_AS_UTF_16.test(characters)) return NOT_UTF_8;
  const text = decodeOrUndefined(bytes) ?? '';
  const isAscii = /^[\t\n\r\x20-\x7e]+$/.test(text);
  const key = stripNewline(isAscii ? text : characters);
  return key.length < SECRET_BYTES_MIN ? tooShort(key.length) : { value: new Uint8Array(Buffer.from(key, 'latin1')) };
}

export function readPassword(bytes: Uint8Array): ParseResult<string> {
  const text = decodeOrUndefined(bytes);
  if (text === undefined) return NOT_UTF_8;
  const password = stripNewline(text);
  return password === '' ? 'is empty' : { value: password };
}

/** Validated up front, because the NATS client would retry with bad credentials forever. */
export function readCredentials(bytes: Uint8Array): ParseResult<Uint8Array> {
  const text = decodeOrUndefined(bytes);
  if (text === undefined) return NOT_UTF_8;
  const isComplete = text.includes('-----BEGIN NATS USER JWT-----') && text.includes('-----BEGIN USER NKEY SEED-----');
  return isComplete
    ? { value: new TextEncoder().encode(text) }
    : 'is not a NATS credentials file: the JWT or the seed is missing';
}

export function readPem(bytes: Uint8Array): ParseResult<string> {
  const text = Buffer.from(bytes).toString('latin1');
  if (/^-----BEGIN [A-Z0-9 ]+-----/m.test(text)) return { value: text };
  // OpenSSL reads the file itself, and cannot handle a byte-order mark.
  const isMarked = /^-----BEGIN /m.test(decodeOrUndefined(bytes) ?? '');
  return isMarked ? 'is PEM with a byte-order mark: save it as plain ASCII' : 'is not PEM';
}

function tooShort(length: number): string {
  return `has only ${length} bytes and could be guessed: generate one with openssl rand -hex 32`;
}

/** Returns undefined if the bytes are not text. The error is dropped because it would quote part of a secret. */
function decodeOrUndefined(bytes: Uint8Array): string | undefined {
  try {
    return decodeText(bytes, 'the file');
  } catch {
    return undefined;
  }
}

/** A trailing newline comes from the editor and is not part of the secret. */
function stripNewline(text: string): string {
  return text.replace(/[\r\n]+$/, '');
}
