/** Formats stored results as tables. */
import { formatNumber, table } from '../markdown.ts';
import { figureOf, figuresOf, type Result } from './results.ts';

/** A table row: one measurement of several sides. */
export interface Measurement<Side> {
  readonly title: string;
  readonly measure: Shown;
  readonly label: (side: Side) => string;
}

/** A table column: a side's value, or its ratio to another side's. */
type Column<Side> = readonly [heading: string, side: Side, relativeTo?: Side];

const UNITS = {
  perSecond: '/s',
  latenessMs: ' ms',
  p50Ms: ' ms',
  nodeCpuUs: ' ms',
  maxMs: ' ms',
  megabytes: ' MB',
  count: '',
  rowsRead: '',
} as const;
export type Shown = keyof typeof UNITS;

/** Lists each figure that has one of the measures. For results without sides to compare. */
export function listOf(result: Result, columns: readonly (readonly [heading: string, measure: Shown])[]): string {
  const lines = figuresOf(result).map(({ label }) => [
    label,
    ...columns.map(([heading, measure]) =>
      cellOf(result, { title: label, measure, label: () => label }, [heading, null]),
    ),
  ]);
  return filledTable(
    result,
    columns.map(([heading]) => heading),
    lines,
  );
}

/** Omits the rows and columns that were not measured. */
export function tableOf<Side>(
  result: Result,
  rows: readonly Measurement<Side>[],
  columns: readonly Column<Side>[],
): string {
  const shown = columns.filter((column) => rows.some((row) => cellOf(result, row, column) !== ''));
  const lines = rows.map((row) => [row.title, ...shown.map((column) => cellOf(result, row, column))]);
  return filledTable(
    result,
    shown.map(([heading]) => heading),
    lines,
  );
}

export function filledTable(result: Result, headings: readonly string[], lines: readonly string[][]): string {
  const filled = lines.filter(([, ...cells]) => cells.some((cell) => cell !== ''));
  if (filled.length === 0) throw new Error(`the result of "${result.command}" lacks "${lines[0]?.[0]}"`);
  return table(['Measurement', ...headings], filled).join('\n');
}

export function cellOf<Side>(
  result: Result,
  { label, measure }: Measurement<Side>,
  [, side, relativeTo]: Column<Side>,
): string {
  const figure = figureOf(result, label(side));
  if (figure?.isFailure) return 'failed';
  const value = figure?.measures[measure];
  if (value === undefined) return '';
  if (relativeTo === undefined)
    return `${formatNumber(measure === 'nodeCpuUs' ? value / 1_000 : value)}${UNITS[measure]}`;
  const other = figureOf(result, label(relativeTo));
  if (other?.measures[measure] === undefined) return '';
  const ratio = formatRatio(value / other.measures[measure]);
  const each = figure?.rounds?.map((round, at) => Number(round[measure]) / Number(other.rounds?.[at]?.[measure]));
  return each === undefined
    ? ratio
    : `${ratio} (${each
        .sort((left, right) => left - right)
        .map(formatRatio)
        .join(', ')})`;
}

/** Formats one figure with its unit. */
export function formatFigure(result: Result, label: string, measure: Shown): string {
  return cellOf(result, { title: label, measure, label: () => label }, ['', null]) || 'not measured';
}

function formatRatio(ratio: number): string {
  return ratio.toFixed(ratio < 2 ? 2 : 1);
}
