/** Splits text into rows and cells at whichever of tab, semicolon, bar or comma it uses. */
import { CsvError, parse } from 'csv-parse/sync';
import { CodedError } from '../../base/errors.ts';

export interface Row {
  /** The line on which the row starts, counted from 1. */
  readonly line: number;
  readonly text: string;
  /** Without quotes, and with single spaces. */
  readonly cells: readonly string[];
}

const SEPARATORS = ['\t', ';', '|', ','];
/** `#` before a separator is the name of a column. */
const COMMENT = /^ *#(?![\t;|,]).*/gm;

/** Throws `invalid` for a misplaced quote, which could swallow the following rows. `what` prefixes the message. */
export function rowsOf(written: string, what: string): readonly Row[] {
  const lines = written.split(/\r\n?|\n/);
  // A comment is one cell, whatever quotes and separators it contains.
  const table = lines.join('\n').replace(COMMENT, '#');
  const rows: Row[] = [];
  let line = 1;
  try {
    parse(table, {
      delimiter: separatorOf(table),
      record_delimiter: '\n',
      relax_column_count: true,
      relax_quotes: true,
      trim: true,
      on_record: (cells, { lines: lastLine }) => {
        const text = lines.slice(line - 1, lastLine).join('\n');
        rows.push({ line, text: text.trim(), cells: cells.map((cell) => cell.replace(/\s+/g, ' ').trim()) });
        line = lastLine + 1;
        return null;
      },
    });
  } catch (cause) {
    if (!(cause instanceof CsvError)) throw cause;
    const remedy = 'put quotes around the whole cell, and double those inside it';
    throw new CodedError('invalid', `${what}, line ${line}: a quote is not closed at the end of its cell: ${remedy}`);
  }
  return rows;
}

/** Commas also occur in names and dates, so any other separator wins if it is not much rarer. */
function separatorOf(table: string): string {
  const lines = table.replace(/"[^"]*"/g, '_').split('\n');
  const counts = SEPARATORS.map((separator) => lines.filter((line) => line.trim().includes(separator)).length);
  return SEPARATORS.find((_, at) => (counts[at] ?? 0) * 2 > Math.max(...counts)) ?? ',';
}
