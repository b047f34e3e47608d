/**
 * The backlog: due jobs for which no matching node has a free slot, held in the leader's memory. Recording a waiting
 * run in the log (as a wait row) costs as much as starting one, so only a few jobs per second are recorded, to make the
 * waiting visible. Most of the others get a slot moments later. There is one FIFO queue per node selector (a job's
 * tags, targets and executor), so a scheduling pass takes time proportional to the free slots and not to the backlog.
 */
import type { Job } from '../../jobs/job.ts';

const ADMIT_EVERY_MS = 500;
const ADMITTED_MAX = 50;

export interface BackloggedJob {
  readonly uid: string;
  readonly sinceMs: number;
}

export class Backlog {
  /** By node selector: job uids with the time at which they were added. */
  readonly #queues = new Map<string, Map<string, number>>();
  readonly #selectors = new Map<string, string>();
  /** Selectors whose nodes were found full by a pass that stopped early. The next pass skips their queues. */
  readonly #skipped = new Set<string>();
  #admitted = 0;
  #admitFromMs = 0;

  get size(): number {
    return this.#selectors.size;
  }

  /** A job already in the backlog keeps its position. */
  add(uid: string, { tags, targets, executor }: Pick<Job, 'tags' | 'targets' | 'executor'>, nowMs: number): void {
    const selector = JSON.stringify([tags, targets, executor]);
    if (this.#selectors.get(uid) === selector) return;
    this.remove(uid);
    this.#selectors.set(uid, selector);
    const queue = this.#queues.get(selector) ?? new Map<string, number>();
    this.#queues.set(selector, queue.set(uid, nowMs));
  }

  remove(uid: string): void {
    const selector = this.#selectors.get(uid);
    if (selector === undefined) return;
    const queue = this.#queues.get(selector);
    queue?.delete(uid);
    if (queue?.size === 0) this.#queues.delete(selector);
    this.#selectors.delete(uid);
  }

  clear(): void {
    this.#queues.clear();
    this.#selectors.clear();
    this.#skipped.clear();
    this.#admitFromMs = 0;
  }

  sinceMs(uid: string): number | null {
    return this.#queues.get(this.#selectors.get(uid) ?? '')?.get(uid) ?? null;
  }

  /**
   * Yields jobs oldest first. A job that the caller leaves in the backlog found no slot, so the rest of its queue is
   * skipped. If the caller stops early, the next pass continues with the remaining queues.
   */
  *oldestFirst(): Iterable<BackloggedJob> {
    const open = new Set([...this.#queues.keys()].filter((selector) => !this.#skipped.has(selector)));
    for (let entry = this.#oldest(open); entry !== undefined; entry = this.#oldest(open)) {
      yield entry;
      const selector = this.#selectors.get(entry.uid);
      if (selector === undefined) continue;
      open.delete(selector);
      this.#skipped.add(selector);
    }
    this.#skipped.clear();
  }

  /** Rate limit for giving backlogged jobs a wait row. Each call consumes one permit. */
  tryAdmit(nowMs: number): boolean {
    if (nowMs >= this.#admitFromMs) {
      this.#admitFromMs = nowMs + ADMIT_EVERY_MS;
      this.#admitted = 0;
    }
    this.#admitted += 1;
    return this.#admitted <= ADMITTED_MAX;
  }

  /** When the next job may get a wait row; infinite if the backlog is empty. */
  get nextMs(): number {
    return this.size === 0 ? Number.POSITIVE_INFINITY : this.#admitFromMs;
  }

  get oldest(): BackloggedJob | undefined {
    return this.#oldest(this.#queues.keys());
  }

  #oldest(selectors: Iterable<string>): BackloggedJob | undefined {
    let oldest: BackloggedJob | undefined;
    for (const selector of selectors) {
      const [first] = this.#queues.get(selector) ?? [];
      if (first !== undefined && (oldest === undefined || first[1] < oldest.sinceMs)) {
        oldest = { uid: first[0], sinceMs: first[1] };
      }
    }
    return oldest;
  }
}
