/**
 * Limits the damage of bugs in the leader's work on a job. An uncaught exception would stop the leader, and then each
 * server that takes over, since all read the same rows. Instead, the leader stops firing and placing that job.
 *
 *   step throws ──► reported ──► job quarantined ──► a minute, an edit or unquarantine ──► tried again
 *
 * Unlike a quarantine after a failure of `apply` (`state/core/quarantine.ts`), this one is only in the leader's memory.
 * The step has proposed nothing, so trying it again cannot make servers diverge.
 */
import { isFatal } from '../state/core/quarantine.ts';

export type LeaderStep = 'fire' | 'place' | 'dispatch' | 'replan' | 'notify';

export interface LeaderQuarantineOptions {
  readonly after: (delayMs: number, run: () => void) => void;
  readonly onFailure: (error: unknown, step: LeaderStep, uid: string | undefined) => void;
  readonly onRelease: (uid: string) => void;
}

const RETRY_MS = 60_000;

export class LeaderQuarantine {
  readonly #options: LeaderQuarantineOptions;
  readonly #uids = new Set<string>();

  constructor(options: LeaderQuarantineOptions) {
    this.#options = options;
  }

  /** Returns the result of `run`. If it throws, quarantines the job `uid` if there is one, and returns undefined. */
  contain<Value>(uid: string | undefined, step: LeaderStep, run: () => Value): Value | undefined {
    try {
      return run();
    } catch (error) {
      if (isFatal(error)) throw error;
      this.#options.onFailure(error, step, uid);
      if (uid === undefined || this.has(uid)) return undefined;
      this.#uids.add(uid);
      this.#options.after(RETRY_MS, () => this.release(uid));
      return undefined;
    }
  }

  /** Like `contain`, but also returns undefined without calling `run` if the job is quarantined. */
  containUnlessSuspended<Value>(uid: string, step: LeaderStep, run: () => Value): Value | undefined {
    return this.has(uid) ? undefined : this.contain(uid, step, run);
  }

  has(uid: string): boolean {
    return this.#uids.has(uid);
  }

  release(uid: string): void {
    if (this.#uids.delete(uid)) this.#options.onRelease(uid);
  }

  clear(): void {
    this.#uids.clear();
  }
}
