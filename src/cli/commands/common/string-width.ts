/** A module of its own, and an entry point of the bundle, so that `display-width.ts` can load it on first use. */
import stringWidth from 'string-width';

export function measure(text: string): number {
  return stringWidth(text);
}
