/** Records which stream wrote each range of output, for jobs with `streams: split`. */
export type StreamName = 'both' | 'out' | 'err';

/** The stream that wrote the output from byte offset `from` on. */
export type StreamChange = readonly [from: number, stream: StreamName];

/** After this many switches between streams, the remaining output is marked `both`. */
const CHANGES_MAX = 100_000;

export class Streams {
  readonly changes: StreamChange[] = [];

  wrote(from: number, stream: StreamName): void {
    const isFull = this.changes.length >= CHANGES_MAX;
    const name = isFull ? 'both' : stream;
    if (this.changes.at(-1)?.[1] !== name) this.changes.push([from, name]);
  }
}

/** Returns the changes in a range of output. The first is clamped to `from`. */
export function changesWithin(changes: readonly StreamChange[], from: number, to: number): readonly StreamChange[] {
  const first = Math.max(
    0,
    // Search from the end, where most readers are.
    changes.findLastIndex(([offset]) => offset <= from),
  );
  const found: StreamChange[] = [];
  for (const [offset, stream] of changes.slice(first)) {
    if (offset >= to) break;
    found.push([Math.max(offset, from), stream]);
  }
  return found;
}
