/**
 * Paces the passes that fire a burst of due jobs. The first entry is small and gets a head start, so that its runs start
 * at once. Later ones grow, so that nodes start one entry's runs while the leader applies the next.
 *
 *   4 jobs ─10 ms─► 16 ─► 64 ─► 200 ─► 200 … ─250 ms─► the burst is over
 */

import { COMMAND_ITEMS_MAX } from '../state/model/command.ts';
import type { LeaderCache } from './cache/leader-cache.ts';

/** The phase of a burst of due jobs: they are being fired, or wait for slots. Null if there is no burst. */
export type Burst = 'firing' | 'backlog' | null;

const BURST_JOBS_MIN = 20;
const FIRST_PASS_JOBS = 4;
const PASS_GROWTH = 4;
/** About one commit on a local network. Waiting for the commit itself would cost distant servers a round trip. */
const HEAD_START_MS = 10;
/** The time that the runs of an entry get to start. */
const START_MS = 250;

export class BurstPace {
  readonly #cache: Pick<LeaderCache, 'due' | 'reservations'>;
  /** The size of the next pass. Null unless jobs of a burst have yet to fire. */
  #passJobs: number | null = null;
  /** On both clocks, because cluster time can jump or stand still. */
  #headStartEnd: { readonly nowMs: number; readonly monotonicMs: number } | null = null;
  #lastFired: { readonly uid: string; readonly monotonicMs: number } | null = null;

  constructor(cache: Pick<LeaderCache, 'due' | 'reservations'>) {
    this.#cache = cache;
  }

  /** The cluster time before which no pass is needed. */
  get resumeMs(): number {
    return this.#headStartEnd?.nowMs ?? 0;
  }

  /** Returns how many jobs the pass may plan. */
  startPass(nowMs: number, monotonicMs: number): number {
    if (!this.#isFiring(monotonicMs)) this.#lastFired = null;
    if (this.#passJobs === null && this.#cache.due.hasDue(nowMs, BURST_JOBS_MIN)) this.#passJobs = FIRST_PASS_JOBS;
    const end = this.#headStartEnd;
    if (end !== null && nowMs < end.nowMs && monotonicMs < end.monotonicMs) return 0;
    this.#headStartEnd = null;
    return this.#passJobs ?? COMMAND_ITEMS_MAX;
  }

  /** `uid` is the last job that the pass has fired. `hasMore`: jobs are still due, or wait for slots. */
  endPass(nowMs: number, monotonicMs: number, uid: string | undefined, hasMore: boolean): void {
    if (this.#passJobs === null) return;
    if (uid !== undefined) this.#lastFired = { uid, monotonicMs };
    if (this.#passJobs === FIRST_PASS_JOBS)
      this.#headStartEnd = { nowMs: nowMs + HEAD_START_MS, monotonicMs: monotonicMs + HEAD_START_MS };
    this.#passJobs = hasMore ? Math.min(COMMAND_ITEMS_MAX, PASS_GROWTH * this.#passJobs) : null;
  }

  phase(monotonicMs: number, backloggedJobs: number): Burst {
    if (this.#isFiring(monotonicMs)) return backloggedJobs > 0 ? 'backlog' : 'firing';
    return backloggedJobs >= COMMAND_ITEMS_MAX ? 'backlog' : null;
  }

  #isFiring(monotonicMs: number): boolean {
    const last = this.#lastFired;
    return last !== null && (monotonicMs - last.monotonicMs < START_MS || this.#cache.reservations.has(last.uid));
  }
}
