/** Changes a sorted index (`model/sorted-index.ts`). A log entry copies each page once, however often it changes it. */

import { crc32Of } from '../../../base/hash.ts';
import { mix32 } from '../../../base/portable-hash.ts';
import type { IndexRow } from '../model/rows.ts';
import { IndexReader, type IndexSource, type Leaf, NO_PAGE, positionOf } from '../model/sorted-index.ts';
import type { RowKey } from '../model/state-row.ts';

export interface PageStore extends IndexSource {
  put(key: string, row: IndexRow): void;
  create(key: string, row: IndexRow, isUnique: true): void;
  delete(key: string): void;
  /** Registers how to undo a change that was made to a row in place. */
  onRollback(undo: () => void): void;
}

const BITS_PER_LEVEL = 5;

export class IndexWriter extends IndexReader {
  readonly #store: PageStore;
  readonly #copies = new Set<IndexRow>();

  constructor(store: PageStore, key: RowKey<IndexRow>) {
    super(store, key);
    this.#store = store;
  }

  /** Returns false if the entry is there already. */
  add(entry: string): boolean {
    const level = levelOf(entry);
    const leaf = this.leafOf(entry);
    const at = positionOf(leaf.list, entry);
    if ((at < leaf.list.length ? leaf.list[at] : leaf.next) === entry) return false;
    if (level > 0) this.#split(entry, level);
    else if (leaf.isCopy) {
      const list = leaf.list as string[];
      if (at === list.length) list.push(entry);
      else list.splice(at, 0, entry);
      this.#store.onRollback(() => list.splice(at, 1));
    } else this.#setLeaf(leaf, leaf.list.toSpliced(at, 0, entry));
    return true;
  }

  /** Returns false if the entry is not there. */
  delete(entry: string): boolean {
    const leaf = this.leafOf(entry);
    const at = leaf.list.indexOf(entry);
    if (at === -1 && leaf.next !== entry) return false;
    if (at === -1) this.#join(entry);
    else if (leaf.isCopy && leaf.list.length > 1) {
      const list = leaf.list as string[];
      if (at === 0) list.shift();
      else list.splice(at, 1);
      this.#store.onRollback(() => list.splice(at, 0, entry));
    } else this.#setLeaf(leaf, leaf.list.toSpliced(at, 1));
    return true;
  }

  /** Adds an entry above level 0. The lower entries that follow it move to its page. */
  #split(entry: string, own: number): void {
    this.leaves = [];
    // Saves a disk read.
    this.pages.set(entry, NO_PAGE);
    for (let level = Math.max(own, this.levels - 1), owner = ''; level >= 0; level -= 1) {
      const list = this.list(owner, level);
      const at = positionOf(list, entry);
      if (level === own) this.#setList(owner, level, list.toSpliced(at, 0, entry));
      else if (level < own && at < list.length) {
        this.#setList(owner, level, list.slice(0, at));
        this.#setList(entry, level, list.slice(at));
      }
      if (at > 0) owner = list[at - 1] as string;
    }
  }

  /** The reverse of `#split`. */
  #join(entry: string): void {
    this.leaves = [];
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
  }

  #setLeaf(leaf: Leaf, list: string[]): void {
    this.#setList(leaf.owner, 0, list);
    leaf.list = list;
    // A page may drop an empty list.
    leaf.isCopy = list.length > 0;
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
      if (page === NO_PAGE) this.#store.create(this.keyOf(owner), copy, true);
      else this.#store.put(this.keyOf(owner), copy);
    }
  }
}

function levelOf(entry: string): number {
  // With an unsigned argument to `clz32`, V8 deoptimises this function and its callers again and again.
  return (Math.clz32(mix32(crc32Of(entry)) | 0) / BITS_PER_LEVEL) | 0;
}
