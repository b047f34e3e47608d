/**
 * Notices archive files that something other than retention has deleted, by comparing each listing with the previous one.
 * A listing alone cannot tell a deletion from the gap that an outage has left.
 */
import type { Clock } from '../../base/clock.ts';
import { DAY_MS } from '../../base/time-units.ts';
import type { Base, SegmentFile, Timeline } from './timeline.ts';

export interface InventoryOptions {
  /** Gets a description of the files that something else has deleted. */
  readonly onLoss?: (files: string) => void;
  readonly clock: Clock;
}

interface Shipping {
  readonly timeline: Timeline;
  readonly baseIndex: number;
  recordGap(index: number, why: string): void;
}

interface Range {
  readonly first: number;
  last: number;
}

/** On average, which makes 2,880 a day. A large archive is therefore checked less often. */
const LISTINGS_PER_REVIEW = 2;
/** Each check lists the oldest folder, the folders after the newest base backup, and this many others in turn. */
const ROTATED_FOLDERS = 5;
/** A lifecycle rule deletes the oldest files every day, and is reported only once. */
const QUIET_MS = 2 * DAY_MS;

export class Inventory {
  /** Retention may have removed the log up to this index, and the base backups before it. */
  floor = 0;
  readonly #options: InventoryOptions;
  readonly #shipper: Shipping;
  readonly #baseIndexes = new Set<number>();
  /** The entries of each folder, as of its latest listing. */
  readonly #ranges = new Map<number, readonly Range[]>();
  /** The folders whose next difference needs no report. */
  readonly #explained = new Set<number>();
  readonly #quietUntilMs = new Map<string, number>();
  #lastRotated = 0;
  #owedListings = 0;

  constructor(options: InventoryOptions, shipper: Shipping) {
    this.#options = options;
    this.#shipper = shipper;
  }

  addBase(index: number): void {
    this.#baseIndexes.add(index);
  }

  /** Call after each listing with a base backup that is reported as damaged, which an operator fixes by deleting it. */
  explainBase(index: number): void {
    this.#baseIndexes.delete(index);
  }

  /** `newestIndex` is the newest verified base backup from before the listing. Later ones may be incomplete. */
  checkBases(bases: readonly Base[], newestIndex: number): void {
    const listed = new Set(bases.filter(({ isScheduled }) => !isScheduled).map(({ index }) => index));
    const gone = [...this.#baseIndexes].filter((index) => index <= newestIndex && !listed.has(index));
    for (const index of gone) this.#baseIndexes.delete(index);
    for (const index of listed) if (index <= newestIndex) this.addBase(index);
    const lost = Math.max(...gone);
    if (lost < this.floor) return;
    const isNeeded = bases.every(({ index }) => index < lost);
    if (isNeeded) this.#shipper.recordGap(lost, 'the newest one has vanished');
    this.#report('base backups of the archive', isNeeded);
  }

  /** Call with an entry whose segment is already reported as lost, or as damaged, which an operator fixes by deleting it. */
  explain(index: number): void {
    this.#explained.add(Math.max(0, ...[...this.#ranges.keys()].filter((first) => first <= index)));
  }

  async checkSegments(): Promise<void> {
    this.#owedListings = Math.max(0, this.#owedListings - LISTINGS_PER_REVIEW);
    if (this.#owedListings > 0) return;
    const { timeline } = this.#shipper;
    const folders = await timeline.folders();
    const chosen = this.#choose(folders);
    this.#owedListings = 1 + chosen.size;
    const listed = new Set(folders);
    for (const folder of this.#ranges.keys()) if (!listed.has(folder)) this.#compare(folder, []);
    for (const folder of chosen) this.#compare(folder, rangesOf(await timeline.segments(folder)));
  }

  #choose(folders: readonly number[]): ReadonlySet<number> {
    const needed = folders.findLast((first) => first <= this.#shipper.baseIndex + 1) ?? 0;
    const rotated = folders.filter((first) => first > this.#lastRotated && first < needed).slice(0, ROTATED_FOLDERS);
    this.#lastRotated = rotated[ROTATED_FOLDERS - 1] ?? 0;
    return new Set([...folders.slice(0, 1), ...rotated, ...folders.filter((first) => first >= needed)]);
  }

  #compare(folder: number, ranges: readonly Range[]): void {
    const lost = Math.max(0, ...(this.#ranges.get(folder) ?? []).map((range) => lastMissing(range, ranges)));
    const isExplained = this.#explained.delete(folder);
    if (ranges.length > 0) this.#ranges.set(folder, ranges);
    else this.#ranges.delete(folder);
    if (lost <= this.floor) return;
    const isNeeded = lost > this.#shipper.baseIndex;
    this.#shipper.recordGap(lost, 'a segment of the archive has vanished');
    if (!isExplained) this.#report(`${isNeeded ? 'recent' : 'older'} segments of the archive`, isNeeded);
  }

  #report(files: string, isNeeded: boolean): void {
    const { clock, onLoss } = this.#options;
    if (isNeeded || clock.monotonic() >= (this.#quietUntilMs.get(files) ?? 0)) onLoss?.(files);
    this.#quietUntilMs.set(files, clock.monotonic() + QUIET_MS);
  }
}

function rangesOf(files: readonly SegmentFile[]): readonly Range[] {
  const ranges: Range[] = [];
  for (const { first, last } of files.toSorted((left, right) => left.first - right.first)) {
    const previous = ranges.at(-1);
    if (previous === undefined || first > previous.last + 1) ranges.push({ first, last });
    else previous.last = Math.max(previous.last, last);
  }
  return ranges;
}

/** Returns the last entry of `expected` that is not in `ranges`, or 0 if they have all. */
function lastMissing(expected: Range, ranges: readonly Range[]): number {
  const tail = ranges.find(({ first, last }) => first <= expected.last && last >= expected.last);
  if (tail === undefined) return expected.last;
  return tail.first > expected.first ? tail.first - 1 : 0;
}
