/** Changes a sorted index (`model/sorted-index.ts`). A log entry copies each page once, however often it changes it. */
import { crc32Of, mix32 } from '../../../base/hash.ts';
import { IndexReader, type IndexRow, type IndexSource, NO_PAGE, positionOf } from '../model/sorted-index.ts';

export interface PageStore extends IndexSource {
  put(key: string, row: IndexRow): void;
  delete(key: string): void;
  /** Registers how to undo a change that was made to a row in place. */
  onRollback(undo: () => void): void;
}

const BITS_PER_LEVEL = 5;

export class IndexWriter extends IndexReader {
  readonly #store: PageStore;
  readonly #copies = new Set<IndexRow>();

  constructor(store: PageStore, key: string) {
    super(store, key);
    this.#store = store;
  }

  /** Returns false if the entry is there already. */
  add(entry: string): boolean {
    const own = levelOf(entry);
    for (let level = Math.max(own, this.levels - 1), owner = ''; level >= 0; level -= 1) {
      const list = this.list(owner, level);
      const at = positionOf(list, entry);
      if (at < list.length && list[at] === entry) return false;
      if (level === own) this.#setList(owner, level, list.toSpliced(at, 0, entry));
      else if (level < own && at < list.length) {
        this.#setList(owner, level, list.slice(0, at));
        this.#setList(entry, level, list.slice(at));
      }
      if (at > 0) owner = list[at - 1] as string;
    }
    return true;
  }

  /** Returns false if the entry is not there. */
  delete(entry: string): boolean {
    let isFound = false;
    for (let level = this.levels - 1, owner = ''; level >= 0; level -= 1) {
      const list = this.list(owner, level);
      const at = positionOf(list, entry);
      if (at < list.length && list[at] === entry) {
        isFound = true;
        this.#setList(owner, level, list.toSpliced(at, 1));
      } else if (isFound && this.list(entry, level).length > 0) {
        this.#setList(owner, level, [...list, ...this.list(entry, level)]);
        this.#setList(entry, level, []);
      }
      if (at > 0) owner = list[at - 1] as string;
    }
    return isFound;
  }

  #setList(owner: string, level: number, list: readonly string[]): void {
    const page: { lists: IndexRow['lists'] } & Pick<IndexRow, 'type'> = this.page(owner);
    const before = page.lists;
    const lists = before.slice();
    while (lists.length < level) lists.push([]);
    lists[level] = list;
    while (lists.at(-1)?.length === 0) lists.pop();
    if (lists.length === 0) {
      this.pages.set(owner, NO_PAGE);
      this.#store.delete(this.keyOf(owner));
    } else if (this.#copies.has(page)) {
      page.lists = lists;
      this.#store.onRollback(() => Object.assign(page, { lists: before }));
    } else {
      const copy: IndexRow = { type: 'index', lists };
      this.#copies.add(copy);
      this.pages.set(owner, copy);
      this.#store.put(this.keyOf(owner), copy);
    }
  }
}

function levelOf(entry: string): number {
  return Math.floor(Math.clz32(mix32(crc32Of(entry))) / BITS_PER_LEVEL);
}
