/**
 * Decides whether this leader may grant leases. That is safe only if no newer leader could declare a node down before a
 * lease granted now expires. A newer leader waits for the lease plus the margin from the start of its term, which must
 * be later than the last time a quorum confirmed this leader.
 */

import type { Clock } from '../base/clock.ts';
import { SuspendDetector } from '../base/suspend-detector.ts';

export class LeaderLease {
  readonly #clock: Clock;
  readonly #marginMs: number;
  /** A confirmation from before a system suspend is void, because the other servers kept running. */
  readonly #suspend = new SuspendDetector();
  /** Monotonic time of the last confirmation. */
  #confirmedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, marginMs: number) {
    this.#clock = clock;
    this.#marginMs = marginMs;
  }

  /** Resets the confirmation when this server becomes the leader. */
  begin(): void {
    this.#confirmedMs = Number.NEGATIVE_INFINITY;
    this.#suspend.awakeSinceMs(this.#clock);
  }

  /** Records that a quorum confirmed this server's leadership as of the monotonic time `confirmedMs`. */
  confirm(confirmedMs: number): void {
    this.#confirmedMs = confirmedMs;
  }

  get mayGrant(): boolean {
    const isAwakeSince = this.#confirmedMs > this.#suspend.awakeSinceMs(this.#clock);
    return isAwakeSince && this.#sinceMs <= this.#marginMs;
  }

  /** Returns how long a node heard from now is safe from being declared down, even by a newer leader. */
  keptMs(downMs: number): number {
    return downMs - this.#sinceMs;
  }

  get #sinceMs(): number {
    return this.#clock.monotonic() - this.#confirmedMs;
  }
}
