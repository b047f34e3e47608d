/**
 * The study consists of parts: each measures its cells, one after another, and writes its chapter of the report from what
 * is there by then.
 */
import type { Target } from '../harness.ts';
import type { Progress } from '../progress.ts';
import type { Shape } from '../shape.ts';

export const SIDES = ['Carillon', 'Dkron'] as const;
export type Side = (typeof SIDES)[number];

export interface Study {
  readonly progress: Progress;
  /** A new cluster that is complete; whoever starts it closes it. */
  start(side: Side, shape: Shape): Promise<Target>;
}

export interface Cell<Result> {
  /** Results are kept under it, as JSON. */
  readonly key: string;
  /** About how long it takes; after several times as long it is given up. */
  readonly seconds: number;
  measure(study: Study): Promise<Result>;
}

/** `Result` consists of what JSON can hold. */
export interface Part<Result = unknown> {
  readonly name: string;
  /** In the order in which they are measured; none if the chapter has results of its own. */
  readonly cells: readonly Cell<Result>[];
  /** The cells are so many equal groups (default 1). The first groups of all parts are measured before the second ones. */
  readonly repetitions?: number;
  /** By the keys of the cells; cells that have not been measured yet are missing. */
  write(results: ReadonlyMap<string, Result>): Promise<Chapter>;
}

/** A line of the table at the top of the report; with three servers and two agents. */
export interface Comparison {
  readonly what: string;
  readonly values: Readonly<Partial<Record<Side, string>>>;
}

/** Of those sides that have been measured. */
export function comparison<Facts extends { readonly side: Side }>(
  what: string,
  sides: readonly Facts[],
  value: (facts: Facts) => string,
): Comparison {
  return { what, values: Object.fromEntries(sides.map((facts) => [facts.side, value(facts)])) };
}

export interface Chapter {
  readonly comparisons?: readonly Comparison[];
  /** The main finding, shown below the heading of `text`. */
  readonly summary: string;
  /** For `bench/REPORT.md`, whose readers know nothing of the study: the result in plain words. Plots are linked as `study/plots/NAME.svg`. */
  readonly story?: string;
  /** For the details in `bench/study/results/`: Markdown, beginning with its heading (`##`). Plots are linked as `../plots/NAME.svg`. */
  readonly text: string;
  /** SVG by file name, such as `effects.svg`. */
  readonly plots: ReadonlyMap<string, string>;
}
