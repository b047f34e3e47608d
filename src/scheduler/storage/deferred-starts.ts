/**
 * Lets a follower apply a burst's entries after its runs have started. They are already durable and only the leader acts
 * on them, so until then the follower's CPU is better spent on acknowledging the next entry, or on starting runs.
 */

import type { Timer } from '../../base/clock.ts';
import type { Entry } from '../../raft/model/raft-protocol.ts';
import { commandPrefix } from '../state/model/command.ts';

const [FIRE, ASSIGN] = [commandPrefix('fire'), commandPrefix('assign')];
/** About four runs, as in the first entry of a burst. */
const FIRST_BYTES_MIN = 800;
/** About 1,500 runs, which a new leader would have to apply first. */
const DEFERRED_BYTES_MAX = 400 * 1024;
/** Half the time after which a follower counts as lagging (`lag-watch.ts`). */
const DEFER_MS_MAX = 1_500;
/** A burst is over if it has added no entry for this long. */
const QUIET_MS = 250;

export class DeferredStarts {
  readonly #resumeAfter: (delayMs: number) => Timer;
  #timer: Timer | null = null;
  #quietTimer: Timer | null = null;
  #bytes = 0;
  /** The index of the last deferred entry; 0 if there is none. */
  lastIndex = 0;

  constructor(resumeAfter: (delayMs: number) => Timer) {
    this.#resumeAfter = resumeAfter;
  }

  /** Returns true if these committed entries may wait too. Otherwise, apply all entries and call `end`. */
  defer(entries: readonly Entry[]): boolean {
    for (const { index, data } of entries) {
      const mayWait =
        this.#bytes === 0
          ? data.byteLength >= FIRST_BYTES_MIN && startsWith(data, FIRE)
          : startsWith(data, FIRE) || startsWith(data, ASSIGN);
      this.#bytes += data.byteLength;
      if (!mayWait || this.#bytes > DEFERRED_BYTES_MAX) return false;
      this.lastIndex = index;
    }
    this.#timer ??= this.#resumeAfter(DEFER_MS_MAX);
    this.#quietTimer?.cancel();
    this.#quietTimer = this.#resumeAfter(QUIET_MS);
    return true;
  }

  end(): void {
    this.#timer?.cancel();
    this.#quietTimer?.cancel();
    this.#timer = null;
    this.#quietTimer = null;
    this.#bytes = 0;
    this.lastIndex = 0;
  }
}

function startsWith(data: Uint8Array, prefix: Uint8Array): boolean {
  return Buffer.compare(prefix, data.subarray(0, prefix.length)) === 0;
}
