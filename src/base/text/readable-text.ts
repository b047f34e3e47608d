import { isUtf8 } from 'node:buffer';

/** Decodes job output of unknown encoding for display. Bytes that are not valid UTF-8 are read as Windows-1252. */
export function readableText(bytes: Uint8Array): string {
  if (isUtf8(bytes)) return UTF_8.decode(bytes);
  const characters = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1');
  return characters.replace(BEYOND_ASCII, (part) =>
    part.length === 1 ? readByte(part) : UTF_8.decode(Buffer.from(part, 'latin1')),
  );
}

const UTF_8 = new TextDecoder('utf-8', { ignoreBOM: true });
/** The characters from 0x80 to 0x9f, where Windows-1252 differs from Latin-1. */
const WINDOWS_1252 = new TextDecoder('windows-1252').decode(
  Uint8Array.from({ length: 32 }, (_, index) => 0x80 + index),
);
/** Matches runs of multi-byte UTF-8 sequences, or one stray byte. */
const BEYOND_ASCII = /(?:[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3})+|[\x80-\xff]/g;

/** 0xff is the placeholder for a discarded byte (see `NOT_UTF8`), and is rare in real text. */
function readByte(byte: string): string {
  return byte === '\xff' ? '\ufffd' : (WINDOWS_1252[byte.charCodeAt(0) - 0x80] ?? byte);
}
