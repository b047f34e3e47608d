import { losslessJson } from '../base/json/lossless-json.ts';

/** Fits into a NATS message, with room for the request's envelope. */
export const REQUEST_BYTES_MAX = 900_000;

/** Splits a list into parts that each fit into one request. */
export function* requestParts<Item>(
  items: readonly Item[],
  countMax: number,
  textOf: (item: Item) => string = JSON.stringify,
): Iterable<readonly Item[]> {
  let part: Item[] = [];
  let bytes = 0;
  for (const item of items) {
    const size = Buffer.byteLength(textOf(item)) + 1;
    if (part.length === countMax || (part.length > 0 && bytes + size > REQUEST_BYTES_MAX)) {
      yield part;
      [part, bytes] = [[], 0];
    }
    part.push(item);
    bytes += size;
  }
  if (part.length > 0) yield part;
}

/** Like `requestParts`, but throws for an item without a JSON form before the caller has sent any part. */
export function checkedParts<Item>(items: readonly Item[], countMax: number, name: string): (readonly Item[])[] {
  const parts = [...requestParts(items, countMax)];
  // A single part is checked when it is sent.
  if (parts.length > 1) for (const [index, item] of items.entries()) losslessJson(item, `${name}.${index}`);
  return parts;
}
