/** Finds the periods that can be restored: each starts at an intact base backup, and lasts while the log is unbroken. */
import { readBackup } from '../read-backup.ts';
import { lastLoggedMs, SEARCHED_MAX, type Span } from './span.ts';
import { type Base, pathOf, type SegmentFile } from './timeline.ts';

export interface Period {
  readonly firstMs: number;
  readonly firstIndex: number;
  lastMs: number;
  lastIndex: number;
}

export interface Coverage {
  /** Oldest first. */
  readonly periods: readonly Period[];
  /** The paths of the damaged or unreadable files. */
  readonly damaged: readonly string[];
  /** The number of files beyond the budget. They are taken to be intact unless they are empty. */
  readonly unread: number;
}

export interface ReadBudget {
  readonly files: number;
  readonly bytes: number;
}

/** Consecutive entries. `tail` has the last segments, newest first. */
interface Range {
  first: number;
  readonly last: number;
  readonly tail: SegmentFile[];
}

const PARALLEL_READS = 8;

/** Lists every file, and reads the newest ones within `budget`. */
export async function readCoverage({ timeline, bases }: Span, budget: ReadBudget): Promise<Coverage> {
  const remaining = { ...budget };
  const damaged: string[] = [];
  let unread = 0;
  const isUsable = async (file: Base | SegmentFile): Promise<boolean> => {
    if (file.bytes > 0 && (remaining.files <= 0 || file.bytes > remaining.bytes)) {
      unread += 1;
      return true;
    }
    remaining.files -= 1;
    remaining.bytes -= file.bytes;
    const isDamaged = await ('index' in file ? isDamagedBase(file) : timeline.isDamaged(file));
    if (isDamaged) damaged.push(pathOf(file));
    return !isDamaged;
  };
  const starts: Base[] = [];
  for (const base of bases.toReversed()) if (await isUsable(base)) starts.unshift(base);
  const ranges: Range[] = [];
  for (const folder of (await timeline.folders()).toReversed()) {
    const files = (await timeline.segments(folder)).toSorted((left, right) => right.last - left.last);
    while (files.length > 0) {
      const batch = files.splice(0, PARALLEL_READS);
      const usable = await Promise.all(batch.map(isUsable));
      for (const file of batch.filter((_file, at) => usable[at])) prepend(ranges, file);
    }
  }
  ranges.sort((left, right) => left.first - right.first);
  const periods: Period[] = [];
  for (const { index, loggedMs } of starts) {
    if (index <= (periods.at(-1)?.lastIndex ?? -1)) continue;
    const period = { firstMs: loggedMs, firstIndex: index, lastMs: loggedMs, lastIndex: index };
    for (const { first, last, tail } of ranges) {
      if (first > period.lastIndex + 1 || last <= period.lastIndex) continue;
      period.lastIndex = last;
      period.lastMs = Math.max(period.lastMs, await lastLoggedMs(timeline, tail));
    }
    periods.push(period);
  }
  return { periods, damaged: damaged.sort(), unread };
}

function prepend(ranges: Range[], file: SegmentFile): void {
  const range = ranges.at(-1);
  if (range?.first === file.last + 1) {
    range.first = file.first;
    if (range.tail.length < SEARCHED_MAX) range.tail.push(file);
  } else ranges.push({ first: file.first, last: file.last, tail: [file] });
}

async function isDamagedBase({ store, name }: Base): Promise<boolean> {
  try {
    for await (const _items of readBackup(store.read(name)));
    return false;
  } catch {
    return true;
  }
}
