/**
 * Predicts when a disk runs low, from its free space in each minute of the last five days.
 *
 * A line fitted through the samples would mistake one burst, or the rising edge of the Raft log's sawtooth, for a trend.
 * Instead, the most free space of each period must have fallen four times in a row, and the smallest fall is the rate.
 */

export const TREND_SAMPLE_MS = 60_000;

/** In samples. A short period notices a runaway producer, and a long one sees through a daily cycle. */
const SCALES = [
  { period: 15, horizon: 6 * 60 },
  { period: 2 * 60, horizon: 48 * 60 },
  { period: 24 * 60, horizon: 14 * 24 * 60 },
] as const;
const FALLS = 4;
/** Four such falls are twice what the log gains between two truncations. */
const FALL_BYTES_MIN = 64 * 2 ** 20;
const SAMPLES_MAX = (FALLS + 1) * Math.max(...SCALES.map(({ period }) => period));

export class DiskTrend {
  /** Newest first. */
  readonly #samples: number[] = [];

  /** `spareBytes` is the free space above the configured minimum. */
  add(spareBytes: number): void {
    if (this.#samples.unshift(spareBytes) > SAMPLES_MAX) this.#samples.pop();
  }

  /** The time until no space is spare, or null if that is not in sight. */
  remainingMs(): number | null {
    const samples = this.#samples;
    for (const { period, horizon } of SCALES) {
      if (samples.length < (FALLS + 1) * period) break;
      const peak = (age: number): number => Math.max(...samples.slice(age * period, (age + 1) * period));
      const fallBytes = Math.min(...Array.from({ length: FALLS }, (_, age) => peak(age + 1) - peak(age)));
      const remaining = (Math.max(0, samples[0] ?? 0) / fallBytes) * period;
      if (fallBytes >= FALL_BYTES_MIN && remaining <= horizon) return Math.round(remaining) * TREND_SAMPLE_MS;
    }
    return null;
  }
}
