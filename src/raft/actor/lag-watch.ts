/**
 * Detects that a follower is far behind its leader, so that clients can be sent elsewhere. Entries vary too much in size
 * for a count to show that. Instead it times how long one commit index takes to be applied, and then the next.
 */
export class LagWatch {
  #leaderCommit = 0;
  #timedIndex = 0;
  #ticks = 0;
  #isLagging = false;

  /** Stays true until an index is applied in time again. */
  get isLagging(): boolean {
    return this.#isLagging;
  }

  recordCommit(index: number): void {
    this.#leaderCommit = Math.max(this.#leaderCommit, index);
  }

  tick(appliedIndex: number): void {
    this.#ticks += 1;
    if (appliedIndex < this.#timedIndex) {
      this.#isLagging ||= this.#ticks >= LAG_TICKS;
      return;
    }
    if (this.#ticks < LAG_TICKS) this.#isLagging = false;
    this.#timedIndex = this.#leaderCommit;
    this.#ticks = 0;
  }
}

/** Three seconds: longer than a burst takes to apply, and shorter than clients wait for a write. */
const LAG_TICKS = 30;
