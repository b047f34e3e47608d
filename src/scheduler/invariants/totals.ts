export type Pair = [number, number];

/** Named pairs of sums. A caller with many names moves them to disk from time to time. */
export class Totals extends Map<string, Pair> {
  add(name: string, first: number, second: number): Pair {
    const pair = this.getOrInsert(name, [0, 0]);
    pair[0] += first;
    pair[1] += second;
    return pair;
  }
}
