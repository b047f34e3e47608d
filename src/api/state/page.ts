/** Pages of sorted lists. */

import { pause } from '../../base/system-clock.ts';

export interface Order<Sort> {
  readonly sort: Sort;
  readonly isDescending: boolean;
  readonly start: number;
  /** Exclusive, or null for all. */
  readonly end: number | null;
}

export interface Page<Item> {
  readonly items: readonly Item[];
  readonly total: number;
  /** The list hit its length limit, and `total` counts only up to it. */
  readonly isCut?: boolean;
}

interface Selection<Item> {
  readonly fits: (item: Item) => boolean;
  readonly compare: (left: Item, right: Item) => number;
  readonly start: number;
  readonly end: number | null;
  /** Set it if `fits` is expensive. */
  readonly itemsPerTurn?: number;
}

const ITEMS_PER_TURN = 5_000;

/** Filters, sorts and pages the items in slices, yielding between them. `total` counts all matches. */
export async function selectPage<Item>(
  items: Iterable<Item>,
  { fits, compare, start, end, itemsPerTurn = ITEMS_PER_TURN }: Selection<Item>,
): Promise<Page<Item>> {
  const most = end ?? Number.POSITIVE_INFINITY;
  let best: readonly Item[] = [];
  let total = 0;
  let visited = 0;
  let found: Item[] = [];
  const take = (): void => {
    best = merge(best, found.sort(compare), compare, most);
    found = [];
  };
  for (const item of items) {
    if (fits(item)) {
      total += 1;
      // Most items sort after the end of the page and can be dropped at once.
      const last = best.length >= most ? best.at(-1) : undefined;
      if (most > 0 && (last === undefined || compare(item, last) < 0)) found.push(item);
    }
    visited += 1;
    if (visited % ITEMS_PER_TURN === 0) take();
    if (visited % itemsPerTurn === 0) await pause();
  }
  take();
  return { items: best.slice(start), total };
}

function merge<Item>(
  left: readonly Item[],
  right: readonly Item[],
  compare: (left: Item, right: Item) => number,
  most: number,
): readonly Item[] {
  if (right.length === 0) return left;
  const merged: Item[] = [];
  for (let [a, b] = [0, 0]; merged.length < most && (a < left.length || b < right.length);) {
    const isLeft = b >= right.length || (a < left.length && compare(left[a] as Item, right[b] as Item) <= 0);
    merged.push((isLeft ? left[a++] : right[b++]) as Item);
  }
  return merged;
}

/** A page that holds the entire list. */
export function singlePage<Item>(items: readonly Item[]): Page<Item> {
  return { items, total: items.length };
}
