/**
 * The backlog: due jobs for which no matching node has a free slot. A wait row costs as much as a run, so only a few
 * jobs per second get one, to make the waiting visible. The rest are kept outside the log, and most get a slot moments
 * later. There is one FIFO queue per node selector, so a pass costs time proportional to the free slots and not to the
 * backlog.
 */
import type { Job } from '../../jobs/job.ts';

const LINE_UP_EVERY_MS = 500;
const LINED_UP_MAX = 50;

export interface Held {
  readonly uid: string;
  readonly sinceMs: number;
}

export class HeldBack {
  /** By node selector: job uids with the time at which they were added. */
  readonly #lines = new Map<string, Map<string, number>>();
  readonly #wishes = new Map<string, string>();
  /** Selectors already found full by recent passes that ended before reaching the others. */
  readonly #passed = new Set<string>();
  #linedUp = 0;
  #lineUpFromMs = 0;

  get size(): number {
    return this.#wishes.size;
  }

  /** A job already in the backlog keeps its position. */
  add(uid: string, { tags, targets, executor }: Pick<Job, 'tags' | 'targets' | 'executor'>, nowMs: number): void {
    const wish = JSON.stringify([tags, targets, executor]);
    if (this.#wishes.get(uid) === wish) return;
    this.remove(uid);
    this.#wishes.set(uid, wish);
    const line = this.#lines.get(wish) ?? new Map<string, number>();
    this.#lines.set(wish, line.set(uid, nowMs));
  }

  remove(uid: string): void {
    const wish = this.#wishes.get(uid);
    if (wish === undefined) return;
    const line = this.#lines.get(wish);
    line?.delete(uid);
    if (line?.size === 0) this.#lines.delete(wish);
    this.#wishes.delete(uid);
  }

  clear(): void {
    this.#lines.clear();
    this.#wishes.clear();
    this.#passed.clear();
    this.#lineUpFromMs = 0;
  }

  /** Returns null if the job is not in the backlog. */
  sinceMs(uid: string): number | null {
    return this.#lines.get(this.#wishes.get(uid) ?? '')?.get(uid) ?? null;
  }

  /**
   * Yields jobs oldest first. A job that the caller leaves in the backlog found no slot, so the rest of its queue is
   * skipped. If the caller stops early, the next pass continues with the remaining queues.
   */
  *inTurn(): Iterable<Held> {
    const open = new Set([...this.#lines.keys()].filter((wish) => !this.#passed.has(wish)));
    for (let held = this.#oldest(open); held !== undefined; held = this.#oldest(open)) {
      yield held;
      const wish = this.#wishes.get(held.uid);
      if (wish === undefined) continue;
      open.delete(wish);
      this.#passed.add(wish);
    }
    this.#passed.clear();
  }

  /** Rate limit for giving backlogged jobs a wait row. Each call consumes one permit. */
  mayLineUp(nowMs: number): boolean {
    if (nowMs >= this.#lineUpFromMs) {
      this.#lineUpFromMs = nowMs + LINE_UP_EVERY_MS;
      this.#linedUp = 0;
    }
    this.#linedUp += 1;
    return this.#linedUp <= LINED_UP_MAX;
  }

  /** When the next job may get a wait row; infinite if the backlog is empty. */
  get nextMs(): number {
    return this.size === 0 ? Number.POSITIVE_INFINITY : this.#lineUpFromMs;
  }

  get oldest(): Held | undefined {
    return this.#oldest(this.#lines.keys());
  }

  #oldest(wishes: Iterable<string>): Held | undefined {
    let oldest: Held | undefined;
    for (const wish of wishes) {
      const [first] = this.#lines.get(wish) ?? [];
      if (first !== undefined && (oldest === undefined || first[1] < oldest.sinceMs)) {
        oldest = { uid: first[0], sinceMs: first[1] };
      }
    }
    return oldest;
  }
}
