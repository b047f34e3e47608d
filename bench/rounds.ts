/** Collects measurements of several systems in alternating rounds, so that a slow period of the machine affects all. */
import { type Figure, MEASURES, type Measure } from './figure.ts';
import { median } from './median.ts';

export type Measures = Figure['measures'] & { readonly perSecond: number };

export class Rounds {
  readonly #benchmark: string;
  readonly #resultsByLabel = new Map<string, Figure['measures'][]>();

  constructor(benchmark: string) {
    this.#benchmark = benchmark;
  }

  add(label: string, measures: Figure['measures']): void {
    const results = this.#resultsByLabel.get(label);
    if (results === undefined) this.#resultsByLabel.set(label, [measures]);
    else results.push(measures);
  }

  has(label: string): boolean {
    return this.#resultsByLabel.has(label);
  }

  /** Returns each label's median round by throughput, or else by lateness. With an even number of rounds, averages the middle two. */
  medians(): Figure[] {
    return [...this.#resultsByLabel].map(([label, results]) => {
      const rank = ({ perSecond, latenessMs = 0 }: Figure['measures']): number => perSecond ?? latenessMs;
      const unit = results[0]?.perSecond === undefined ? 'in ms' : 'per second';
      // Idle rounds all have the same rate, so CPU time breaks ties.
      const sorted = results.toSorted(
        (left, right) => rank(left) - rank(right) || (left.nodeCpuUs ?? 0) - (right.nodeCpuUs ?? 0),
      );
      const ranks = sorted.map((round) => Math.round(rank(round)).toLocaleString('en-US'));
      const note = `the median of ${results.length}, ${unit}: ${ranks.join(', ')}`;
      const middle = sorted.slice(Math.ceil(sorted.length / 2) - 1, Math.floor(sorted.length / 2) + 1);
      const measures: Partial<Record<Measure, number>> = {};
      for (const measure of MEASURES) {
        const values = middle.flatMap((round) => round[measure] ?? []);
        if (values.length > 0) measures[measure] = median(values);
      }
      return { benchmark: this.#benchmark, label, measures, rounds: results, note };
    });
  }

  /** Returns the median over all rounds of one label's measure as a percentage of another's. */
  share(title: string, label: string, other: string, measure: keyof Measures = 'perSecond'): Figure {
    const others = this.#resultsByLabel.get(other) ?? [];
    const shares = (this.#resultsByLabel.get(label) ?? [])
      .map((measures, index) => (100 * (measures[measure] ?? 0)) / (others[index]?.[measure] ?? 0))
      .toSorted((left, right) => left - right);
    const note = `each round: ${shares.map((percent) => `${Math.round(percent)} %`).join(', ')}`;
    const sharePercent = shares.length === 0 ? 0 : median(shares);
    return { benchmark: this.#benchmark, label: title, measures: { sharePercent }, note };
  }
}
