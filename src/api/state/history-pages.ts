/** Reads a job's history in bulk, for readers that skip most entries without reading their runs. */

import { lruSet } from '../../base/lru-map.ts';
import { pause } from '../../base/system-clock.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { historyPrefix, isSealed } from '../../scheduler/state/model/run-history.ts';
import { readIndex } from '../../scheduler/state/model/sorted-index.ts';
import type { DiskReader } from './disk-reader.ts';
import type { FailureRange } from './failure-rows.ts';

/** Pages start at multiples of this number, so they stay the same while the history grows. */
const PAGE_ENTRIES = 1_000;
const KNOWN_PAGES_MAX = 2_000;

/** The oldest entry of each page with only successes, by the entry after that page. A success never changes its outcome. */
const successPages = new WeakMap<DiskReader, Map<string, string>>();

/**
 * Yields the unparsed entries of a range, newest first. If an earlier call found only successes in a page, `skipSuccesses`
 * receives their number, and returns true to omit the page.
 */
export async function* historyPages(
  reader: DiskReader,
  uid: string,
  { from, to }: FailureRange,
  skipSuccesses: (count: number) => boolean,
): AsyncIterable<readonly string[]> {
  const known = successPages.getOrInsertComputed(reader, () => new Map());
  const [first, start] = [historyPrefix(from), historyPrefix(to)];
  for (let end = start; ;) {
    const count = Number.parseInt(end, 10) % PAGE_ENTRIES || PAGE_ENTRIES;
    const page = end !== start && count === PAGE_ENTRIES ? `${uid}/${end}` : undefined;
    const oldest = page && known.get(page);
    if (oldest !== undefined && oldest >= first && skipSuccesses(count)) {
      end = oldest;
      continue;
    }
    const entries = readIndex(reader, keys.history(uid), (index) => index.lastEntries(first, end, count));
    yield entries;
    if (entries.length < count) return;
    end = entries.at(-1) as string;
    if (page !== undefined && entries.every(isSealed)) lruSet(known, page, end, KNOWN_PAGES_MAX);
    await pause();
  }
}
