/** Reads a timeline's entries in order, across overlapping segments, in bounded memory. */
import { messageOf } from '../../base/errors.ts';
import type { LogEntry } from '../../raft/model/types.ts';
import { download, OVERLAPPING_FOLDERS, pathOf, type SegmentFile, type Timeline } from './timeline.ts';

/** The log cannot be read any further. The message specifies the file or the missing entries. */
export class BrokenLog extends Error {}

/** Downloads that run ahead of the reader, to hide the store's latency. */
const PREFETCH = 8;

/** Yields the entries after `after` up to `until`, one segment at a time. Throws `BrokenLog`. */
export async function* readLog(timeline: Timeline, after: number, until: number): AsyncGenerator<readonly LogEntry[]> {
  const finder = new SegmentFinder(timeline, await timeline.folders());
  let downloads = new Map<SegmentFile, Promise<Uint8Array | string>>();
  const fetch = (file: SegmentFile): Promise<Uint8Array | string> =>
    downloads.get(file) ?? download(file).catch(messageOf);
  let chain: number | undefined;
  const read = async (file: SegmentFile, next: number): Promise<readonly LogEntry[] | string> => {
    const bytes = await fetch(file);
    if (typeof bytes === 'string') return `cannot be read (${bytes})`;
    const segment = await timeline.unpack(file, bytes);
    if (segment === undefined) return 'is damaged';
    const chainBefore = segment.entries[next - file.first - 1]?.chain ?? segment.chainBefore;
    if (chain !== undefined && chain !== chainBefore) return 'does not continue the previous segment';
    return segment.entries.slice(next - file.first, until - file.first + 1);
  };
  for (let next = after + 1; next <= until;) {
    const files = await finder.from(next);
    downloads = new Map(files.slice(0, PREFETCH).map((file) => [file, fetch(file)]));
    let entries: readonly LogEntry[] = [];
    let problem: string | undefined;
    for (const file of files.filter(({ first }) => first <= next)) {
      const found = await read(file, next);
      if (typeof found !== 'string') {
        entries = found;
        break;
      }
      problem ??= `the segment ${pathOf(file)} ${found}`;
    }
    if (entries.length === 0) {
      const last = Math.min(until + 1, files[0]?.first ?? Infinity, finder.folderAfter(next)) - 1;
      throw new BrokenLog(
        problem ?? `the segment with entries ${next} to ${last} is missing from ${timeline.logStore.place}`,
      );
    }
    yield entries;
    chain = entries.at(-1)?.chain;
    next += entries.length;
  }
}

class SegmentFinder {
  readonly #timeline: Timeline;
  #unlisted: readonly number[];
  #files: SegmentFile[] = [];

  constructor(timeline: Timeline, folders: readonly number[]) {
    this.#timeline = timeline;
    this.#unlisted = folders;
  }

  /** Returns the segments that contain `index`, and some later ones, in order. The index must not decrease. */
  async from(index: number): Promise<readonly SegmentFile[]> {
    const reached = this.#unlisted.filter((first) => first <= index);
    this.#unlisted = this.#unlisted.slice(reached.length);
    for (const folder of reached.slice(-OVERLAPPING_FOLDERS))
      this.#files.push(...(await this.#timeline.segments(folder)));
    this.#files = this.#files.filter(({ last }) => last >= index).sort((left, right) => left.first - right.first);
    return this.#files;
  }

  folderAfter(index: number): number {
    return this.#unlisted.find((first) => first > index) ?? Infinity;
  }
}
