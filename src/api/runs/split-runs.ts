/**
 * Splits a list of runs into parts that each fit in a Raft log entry. Each part has its own stored response, so a
 * repeated request must be split in the same way, on any server and after any edit of its job.
 */

import type { JsonText } from '../../base/json/json-text.ts';
import { COMMAND_ITEMS_MAX } from '../../scheduler/state/model/command.ts';
import { PLACEHOLDER } from '../envelope.ts';

/** The positions in the request of one part's runs. */
export type Part = readonly number[];

export const PART_BYTES_MAX = 440_000;
/** Of `entryBytesOf`: a character of valid JSON takes at most three bytes when it is quoted. */
const ENTRY_BYTES_PER_CHARACTER_MAX = 9;
const RELEASED_BYTES_MAX = 400_000;
const RELEASED_CHARACTERS_MAX = 300_000;

/** A run's source. An opaque payload has a placeholder in `text`. */
export interface WrittenRun {
  readonly text: string;
  readonly payload?: JsonText | undefined;
}

/** `head` is the text of a follow-up, which goes into the first part. */
export function splitRuns(places: Part, written: readonly WrittenRun[], head: string): Part[] {
  const length = places.reduce((sum, place) => sum + lengthOf(written[place] as WrittenRun) + 1, head.length + 1);
  if (places.length <= COMMAND_ITEMS_MAX && length * ENTRY_BYTES_PER_CHARACTER_MAX <= PART_BYTES_MAX) return [places];
  const parts: number[][] = [[]];
  let bytes = head === '' ? 0 : entryBytesOf({ text: head });
  for (const place of places) {
    const added = entryBytesOf(written[place] as WrittenRun);
    if (parts.at(-1)?.length === COMMAND_ITEMS_MAX || (bytes > 0 && bytes + added > PART_BYTES_MAX)) {
      parts.push([]);
      bytes = 0;
    }
    parts.at(-1)?.push(place);
    bytes += added;
  }
  return parts;
}

/** Like `splitRuns`, for the texts of `releasedItem`. */
export function splitAsReleased(places: Part, textOf: (place: number) => string, head: string): Part[] {
  const parts: number[][] = [[]];
  let [bytes, characters] = [Buffer.byteLength(head), head.length];
  for (const place of places) {
    const text = textOf(place);
    const count = parts.at(-1)?.length ?? 0;
    bytes += Buffer.byteLength(text);
    characters += text.length;
    const isFull = count === COMMAND_ITEMS_MAX || bytes > RELEASED_BYTES_MAX || characters > RELEASED_CHARACTERS_MAX;
    if (count > 0 && isFull) {
      parts.push([]);
      [bytes, characters] = [Buffer.byteLength(text), text.length];
    }
    parts.at(-1)?.push(place);
  }
  return parts;
}

function lengthOf({ text, payload }: WrittenRun): number {
  return text.length + (payload === undefined ? 0 : payload.written.length - PLACEHOLDER.length);
}

/** An upper bound: a payload's fields can be stored again as inputs, and escapes can double their length. */
function entryBytesOf({ text, payload }: WrittenRun): number {
  const { written, escapes } = payload ?? { written: PLACEHOLDER, escapes: 0 };
  const bytes = Buffer.byteLength(JSON.stringify(text)) + Buffer.byteLength(written) + escapes - PLACEHOLDER.length;
  return bytes * (text.includes('$$') || written.includes('$$') ? 3 : 2);
}
