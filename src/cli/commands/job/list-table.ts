/** The tables of `job list`, `job stats` and `job upcoming`, fitted to the terminal. A pipe gets every column in full. */
import { oneLine, table } from '../common/output.ts';

const HEADER = ['NAME', 'SCHEDULE', 'STATUS', 'NEXT', 'LAST', 'OK', 'FAILED', 'MEANING'];
const SCHEDULE = HEADER.indexOf('SCHEDULE');
const STATUS = HEADER.indexOf('STATUS');
const NEXT = HEADER.indexOf('NEXT');
const LAST = HEADER.indexOf('LAST');
const OK = HEADER.indexOf('OK');
const MEANING = HEADER.indexOf('MEANING');
const GAP = 2;
/** SCHEDULE and STATUS are cut to no less than this. */
const CUT_WIDTH_MIN = 16;

/** Gives up timestamps first, then the last columns and the ends of long texts. Names are never cut. */
export function jobTable(rows: readonly (readonly string[])[]): string {
  // Scripts rely on this header, which has no heading above the schedule in words.
  if (!process.stdout.isTTY) return table(HEADER.with(MEANING, ''), rows, 'no jobs');
  const columns = terminalWidth();
  let lines = [HEADER, ...rows].map((row) => row.map(oneLine));
  if (totalOf(widthsOf(lines)) > columns)
    lines = lines.map((row) => row.map((cell, at) => (at === NEXT || at === LAST ? cell.replace(/ \(.*/, '') : cell)));
  const whole = widthsOf(lines);
  const least = whole.map((width, at) => (at === SCHEDULE || at === STATUS ? Math.min(width, CUT_WIDTH_MIN) : width));
  const shown =
    totalOf(whole) <= columns
      ? HEADER.length
      : ([MEANING, OK, LAST].find((count) => totalOf(least.slice(0, count)) <= columns) ?? NEXT);
  const widths = whole.slice(0, shown);
  const spareIn = (at: number): number => (widths[at] ?? 0) - (least[at] ?? 0);
  while (totalOf(widths) > columns && spareIn(SCHEDULE) + spareIn(STATUS) > 0) {
    const widest = spareIn(SCHEDULE) > spareIn(STATUS) ? SCHEDULE : STATUS;
    widths[widest] = (widths[widest] ?? 0) - 1;
  }
  const [header = [], ...fitted] = lines.map((row) => widths.map((width, at) => cut(row[at] ?? '', width)));
  return table(header, fitted, 'no jobs');
}

/** Omits the `optional` columns, in that order, until the table fits, and says so. Empty columns go first. */
export function narrowedTable(
  header: readonly string[],
  rows: readonly (readonly string[])[],
  optional: readonly string[],
): string {
  const widths = widthsOf([header, ...rows].map((row) => row.map(oneLine)));
  const columns = process.stdout.isTTY ? terminalWidth() : Number.POSITIVE_INFINITY;
  const isEmpty = (heading: string): boolean => rows.every((row) => !row[header.indexOf(heading)]);
  const omitted: string[] = [];
  const shown = <Cell>(row: readonly Cell[]): Cell[] => row.filter((_, at) => !omitted.includes(header[at] ?? ''));
  for (const heading of [...optional.filter(isEmpty), ...optional])
    if (totalOf(shown(widths)) > columns) omitted.push(heading);
  const lost = header.filter((heading) => omitted.includes(heading) && !isEmpty(heading));
  const note = lost.length === 0 ? '' : `a wider terminal or a pipe also shows ${lost.join(', ')}\n`;
  return table(shown(header), rows.map(shown), '') + note;
}

function terminalWidth(): number {
  return Number(process.env['COLUMNS']) || process.stdout.columns || Number.POSITIVE_INFINITY;
}

function widthsOf(lines: readonly (readonly string[])[]): number[] {
  return (lines[0] ?? []).map((_, at) => lines.reduce((most, row) => Math.max(most, [...(row[at] ?? '')].length), 0));
}

function totalOf(widths: readonly number[]): number {
  return widths.reduce((total, width) => total + GAP + width, -GAP);
}

function cut(text: string, width: number): string {
  const characters = [...text];
  return characters.length <= width ? text : `${characters.slice(0, width - 1).join('')}…`;
}
