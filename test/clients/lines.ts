import type { Readable } from 'node:stream';

/** Splits at line feeds only. Newer versions of `readline` also split at U+2028, which JSON does not escape. */
export function onLines(stream: Readable, receive: (line: string) => void): void {
  let rest = '';
  stream.setEncoding('utf8').on('data', (text: string) => {
    const lines = (rest + text).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) receive(line);
  });
}
