/**
 * The structure of the study. Each part has a list of measurements (cells), and writes a chapter of the report from the
 * results available so far.
 */

import type { ClusterConfig } from '../cluster-config.ts';
import type { SystemUnderTest } from '../harness.ts';
import type { Progress } from '../progress.ts';

export const SIDES = ['Carillon', 'Dkron'] as const;
export type Side = (typeof SIDES)[number];

export interface Study {
  readonly progress: Progress;
  /** Starts a cluster and waits until all nodes have joined. The caller must close it. */
  start(side: Side, config: ClusterConfig): Promise<SystemUnderTest>;
}

export interface Cell<Result> {
  /** The key of the stored result. */
  readonly key: string;
  /** Estimated duration. The timeout is a multiple of it. */
  readonly seconds: number;
  measure(study: Study): Promise<Result>;
}

/** `Result` must be serializable as JSON. */
export interface Part<Result = unknown> {
  readonly name: string;
  /** In measurement order. Empty if the chapter's results come from elsewhere. */
  readonly cells: readonly Cell<Result>[];
  /** Splits the cells into equal groups (default 1). All parts finish one repetition before any starts the next. */
  readonly repetitions?: number;
  /** `results` is keyed by cell, and omits cells that have not been measured. */
  write(results: ReadonlyMap<string, Result>): Promise<Chapter>;
}

/** A row of the report's summary table, for three servers and two agents. */
export interface Comparison {
  readonly label: string;
  readonly values: Readonly<Partial<Record<Side, string>>>;
}

/** Builds a row from the sides that have results. */
export function comparison<Metrics extends { readonly side: Side }>(
  label: string,
  sides: readonly Metrics[],
  value: (metrics: Metrics) => string,
): Comparison {
  return { label, values: Object.fromEntries(sides.map((metrics) => [metrics.side, value(metrics)])) };
}

/** One sentence of the report's opening, and its panel in the opening picture. */
export interface Answer {
  /** It states figures and names no winner, so that it is true for any results. */
  readonly sentence: string;
  /** The lines of the panel's title. */
  readonly title: readonly string[];
  readonly bars: readonly Bar[];
}

export interface Bar {
  readonly side: Side;
  readonly value: number;
  readonly label: string;
}

/** For example, "1 s on Carillon and 2 s on Dkron". */
export function listBySide(figures: readonly Pick<Bar, 'side' | 'label'>[]): string {
  return figures.map(({ side, label }) => `${label} on ${side}`).join(' and ');
}

export interface Chapter {
  readonly answers?: readonly Answer[];
  readonly comparisons?: readonly Comparison[];
  /** The main finding, shown below the heading of `text`. */
  readonly summary: string;
  /** A plain-language section for `bench/REPORT.md`. Plots are linked as `study/plots/NAME.svg`. */
  readonly overview?: string;
  /** For the details in `bench/study/results/`: Markdown, beginning with its heading (`##`). Plots are linked as `../plots/NAME.svg`. */
  readonly text: string;
  /** SVG by file name, such as `effects.svg`. */
  readonly plots: ReadonlyMap<string, string>;
}
