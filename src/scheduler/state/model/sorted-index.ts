/**
 * A sorted set of strings, stored in pages that are read by key. It gives `apply`, which cannot scan, ordered access.
 *
 * An entry's hash gives it a level, each 32 times rarer than the one below. The root page has, for each level, the
 * entries before the first higher one. An entry above level 0 has a page with the lower entries that follow it:
 *
 *   <key>           level 1: d m    level 0: a b c
 *   page/<key>/d                    level 0: e f g
 *   page/<key>/m                    level 0: n o
 *
 * The pages depend only on the set, and not on the order of its changes. A conversion can therefore build them in any order.
 */

import { keys } from './row-keys.ts';
import type { IndexRow } from './rows.ts';
import type { RowKey, RowLookup } from './state-row.ts';

export interface IndexSource extends RowLookup {
  /** Absent for rows on disk, which another thread changes. */
  index?(key: RowKey<IndexRow>): IndexReader;
}

/** Sorts after every character of an entry. */
export const LAST = '~';

/** The entries of level 0 between two higher ones. */
export interface Leaf {
  readonly owner: string;
  readonly next: string | undefined;
  list: readonly string[];
  /** The writer has copied the list, and may change it in place. */
  isCopy: boolean;
}

/** Enough for both ends of a lane and of the running runs. */
const LEAVES_MAX = 4;

/** Reads each page once, so it must not outlive a change that is made elsewhere. */
export class IndexReader {
  readonly #source: IndexSource;
  readonly #key: RowKey<IndexRow>;
  /** By the entry that a page follows; '' for the root. */
  protected readonly pages = new Map<string, IndexRow>();
  /** The latest leaves found, since most operations are next to an earlier one. */
  protected leaves: Leaf[] = [];

  constructor(source: IndexSource, key: RowKey<IndexRow>) {
    this.#source = source;
    this.#key = key;
  }

  get levels(): number {
    return this.page('').lists.length;
  }

  /** Returns the first entry with this prefix that is not before `from`. */
  first(prefix = '', from = prefix): string | undefined {
    const { list, next } = this.leafOf(from);
    const at = positionOf(list, from);
    const found = at < list.length ? list[at] : next;
    return prefix === '' || found?.slice(0, prefix.length) === prefix ? found : undefined;
  }

  /** Returns the last entry with this prefix that is before `to`. */
  last(prefix = '', to = `${prefix}${LAST}`): string | undefined {
    const { owner, list } = this.leafOf(to);
    const found = list[positionOf(list, to) - 1] ?? owner;
    return found !== '' && found.startsWith(prefix) ? found : undefined;
  }

  /** Returns up to `count` entries of [from, to), the last first. It searches once per leaf instead of per entry. */
  lastEntries(from: string, to: string, count: number): readonly string[] {
    const found: string[] = [];
    for (let end = to; ;) {
      const { owner, list } = this.leafOf(end);
      for (let at = positionOf(list, end); at >= 0; at -= 1) {
        const entry = at === 0 ? owner : (list[at - 1] as string);
        if (entry === '' || entry < from || found.push(entry) === count) return found;
      }
      end = owner;
    }
  }

  /** Returns the leaf with `owner < text <= next`. */
  protected leafOf(text: string): Leaf {
    for (const leaf of this.leaves)
      if ((leaf.owner === '' || leaf.owner < text) && (leaf.next === undefined || text <= leaf.next)) return leaf;
    let owner = '';
    let next: string | undefined;
    for (let level = this.levels - 1; level > 0; level -= 1) {
      const list = this.list(owner, level);
      const at = positionOf(list, text);
      if (at < list.length) next = list[at];
      if (at > 0) owner = list[at - 1] as string;
    }
    const leaf = { owner, next, list: this.list(owner, 0), isCopy: false };
    if (this.leaves.unshift(leaf) > LEAVES_MAX) this.leaves.pop();
    return leaf;
  }

  protected list(owner: string, level: number): readonly string[] {
    return this.page(owner).lists[level] ?? [];
  }

  protected page(owner: string): IndexRow {
    let page = this.pages.get(owner);
    if (page === undefined) {
      page = this.#source.get(this.keyOf(owner)) ?? NO_PAGE;
      this.pages.set(owner, page);
    }
    return page;
  }

  protected keyOf(owner: string): RowKey<IndexRow> {
    return owner === '' ? this.#key : keys.page(this.#key, owner);
  }
}

export const NO_PAGE: IndexRow = { type: 'index', lists: [] };

/** Returns how many entries of a sorted list are before `entry`. */
export function positionOf(list: readonly string[], entry: string): number {
  // Queues change at their ends.
  if (list.length === 0 || entry <= (list[0] as string)) return 0;
  let [low, high] = [1, list.length - 1];
  if ((list[high] as string) < entry) return list.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((list[middle] as string) < entry) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Calls `read` with one version of an index. On disk, it is called again if a flush came in between. */
export function readIndex<Result>(
  source: IndexSource,
  key: RowKey<IndexRow>,
  read: (index: IndexReader) => Result,
): Result {
  if (source.index !== undefined) return read(source.index(key));
  const root = new IndexReader(source, key);
  if (root.levels <= 1) return read(root);
  const version = (): number | undefined => source.get(keys.meta)?.appliedIndex;
  for (;;) {
    const before = version();
    const result = read(new IndexReader(source, key));
    if (version() === before) return result;
  }
}

export interface IndexRange {
  readonly prefix?: string;
  readonly isReversed?: boolean;
  /** Start beyond this text, which must have the prefix. */
  readonly after?: string | undefined;
}

const ENTRIES_PER_DISK_READ = 128;

/** Yields the entries of a range. The index may change meanwhile. */
export function* entriesOf(
  source: IndexSource,
  key: RowKey<IndexRow>,
  range: IndexRange = {},
): Generator<string, undefined> {
  const { prefix = '', isReversed = false } = range;
  const next = (index: IndexReader, after: string | undefined): string | undefined =>
    isReversed ? index.last(prefix, after) : index.first(prefix, after === undefined ? prefix : `${after}\0`);
  const count = source.index === undefined ? ENTRIES_PER_DISK_READ : 1;
  for (let { after } = range; ;) {
    const entries = readIndex(source, key, (index) => {
      const found: string[] = [];
      for (let entry = next(index, after); entry !== undefined && found.push(entry) < count;)
        entry = next(index, entry);
      return found;
    });
    yield* entries;
    if (entries.length < count) return;
    after = entries.at(-1);
  }
}
