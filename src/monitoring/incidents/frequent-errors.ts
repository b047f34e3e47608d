/** Finds the errors with which a large share of one job's runs fail, although most runs succeed. */
import { MINUTE_MS } from '../../base/time-units.ts';
import type { ErrorTally } from '../../scheduler/state/model/incident-rows.ts';
import { TALLY_MS } from '../../scheduler/state/notifications/error-tallies.ts';
import { PERSISTENT } from '../../scheduler/state/notifications/failure-streak.ts';

export interface FrequentError extends ErrorTally {
  readonly percent: number;
}

interface Sample {
  readonly atMs: number;
  readonly ended: number;
  readonly count: number;
}

/** Within `TALLY_MS`. The share keeps out the stray failures of a busy queue, and the higher number their chance clusters. */
const FREQUENT = { percent: 15, failures: 10, failuresIfOld: 20, newForMs: 5 * MINUTE_MS };
/** Rounds are seconds apart, so samples are kept for longer than the period that they must cover. */
const SAMPLED_MS = TALLY_MS + 15_000;

export class FrequentErrors {
  /** By error and the start of its tally, oldest first. A new leader starts again. */
  #samples = new Map<string, readonly Sample[]>();

  /** `ended` is the number of the job's runs that have ended. */
  find(tallies: readonly ErrorTally[], ended: number, nowMs: number): readonly FrequentError[] {
    const earlier = this.#samples;
    this.#samples = new Map();
    return tallies.flatMap((tally) => {
      const { group, sinceMs, lastMs, endedBefore, count } = tally;
      const failures = nowMs - sinceMs <= FREQUENT.newForMs ? FREQUENT.failures : FREQUENT.failuresIfOld;
      const key = `${group} ${sinceMs}`;
      const all = earlier.get(key) ?? [{ atMs: sinceMs, ended: endedBefore, count: 0 }];
      const samples = all.filter(({ atMs }) => nowMs - atMs <= SAMPLED_MS);
      this.#samples.set(key, [...samples, { atMs: nowMs, ended, count }]);
      const percentSince = (sample: Sample): number => (100 * (count - sample.count)) / (ended - sample.ended);
      const start = samples.find(
        (sample) =>
          nowMs - sample.atMs >= PERSISTENT.afterMs &&
          count - sample.count >= failures &&
          percentSince(sample) >= FREQUENT.percent,
      );
      return start === undefined || nowMs - lastMs >= MINUTE_MS
        ? []
        : [{ ...tally, percent: Math.min(100, Math.round(percentSince(start))) }];
    });
  }
}
