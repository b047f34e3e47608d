/**
 * Rereads a few segments with each review, to find damage that a listing does not show. The reviews alternate between
 * the segments after the newest base backup, which a restore most likely needs, and the whole timeline.
 */
import { firstIndexOf, OVERLAPPING_FOLDERS, type SegmentFile, type Timeline } from './timeline.ts';

/** With a review each minute, a day's budget is 14,400 files and 1 GB. */
const BUDGET = { files: 10, bytes: 690_000 } as const;
/** Further damaged segments are found again by a later pass. */
const SUSPECTS_MAX = 100;

export class SegmentScrub {
  /** The segment to report; null if no damage is known, and undefined before the first step. */
  damaged: SegmentFile | null | undefined;
  readonly #suspects: Set<string>;
  /** The last entry that each pass has read. */
  readonly #cursors = { recent: 0, whole: 0 };
  #pass: 'recent' | 'whole' = 'whole';
  /** Negative after a large segment, which later steps pay for. */
  #creditBytes = 0;

  /** `reported` are the names of the segments that an earlier leader found damaged. */
  constructor(reported: readonly string[]) {
    this.#suspects = new Set(reported);
  }

  /** Returns the damaged segments that it has read. */
  async step(timeline: Timeline, baseIndex: number): Promise<readonly SegmentFile[]> {
    const folders = await timeline.folders();
    const found = await this.#recheck(timeline, folders);
    this.#creditBytes = Math.min(0, this.#creditBytes) + BUDGET.bytes;
    if (this.#creditBytes > 0) found.push(...(await this.#readNext(timeline, folders, baseIndex)));
    for (const { name } of found) if (this.#suspects.size < SUSPECTS_MAX) this.#suspects.add(name);
    this.damaged = found[0] ?? null;
    return found;
  }

  /** Forgets suspects that were replaced or deleted, up to the first that is still damaged. */
  async #recheck(timeline: Timeline, folders: readonly number[]): Promise<SegmentFile[]> {
    for (const name of this.#suspects) {
      for (const folder of folders.filter((first) => first <= firstIndexOf(name)).slice(-OVERLAPPING_FOLDERS)) {
        const file = (await timeline.segments(folder)).find((listed) => listed.name === name);
        if (file !== undefined && (await timeline.isDamaged(file))) return [file];
      }
      this.#suspects.delete(name);
    }
    return [];
  }

  async #readNext(timeline: Timeline, folders: readonly number[], baseIndex: number): Promise<SegmentFile[]> {
    const pass = this.#pass === 'whole' ? 'recent' : 'whole';
    this.#pass = pass;
    const after = Math.max(this.#cursors[pass], pass === 'recent' ? baseIndex : 0);
    const start = folders.findLast((first) => first <= after + 1) ?? 0;
    const found: SegmentFile[] = [];
    let count = 0;
    for (const folder of folders.filter((first) => first >= start)) {
      const files = (await timeline.segments(folder)).filter(({ last }) => last > after);
      for (const file of files.sort((left, right) => left.last - right.last)) {
        if (count === BUDGET.files || this.#creditBytes <= 0) return found;
        if (await timeline.isDamaged(file)) found.push(file);
        count += 1;
        this.#creditBytes -= file.bytes;
        this.#cursors[pass] = file.last;
      }
    }
    this.#cursors[pass] = 0;
    return found;
  }
}
