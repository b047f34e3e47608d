/** Measures and pads text in terminal columns: `東` takes two, and a combining accent none. */
import { createRequire } from 'node:module';

/** Latin letters and punctuation take one column each. They need no library, which takes up to 100 ms to load. */
const NOT_LATIN = /[^ -~\xa0-\xac\xae-\u024f\u2010-\u2027]/;

let library: typeof import('./string-width.ts') | undefined;

export function widthOf(text: string): number {
  if (!NOT_LATIN.test(text)) return text.length;
  library ??= createRequire(import.meta.url)('./string-width.js') as NonNullable<typeof library>;
  return library.measure(text);
}

export function padToWidth(text: string, width: number): string {
  return text + ' '.repeat(Math.max(0, width - widthOf(text)));
}
