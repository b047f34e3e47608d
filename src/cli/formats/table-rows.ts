/** Splits text into rows and cells at whichever of tab, semicolon, bar or comma it uses. */

export interface Row {
  /** The line on which the row starts, counted from 1. */
  readonly line: number;
  readonly text: string;
  /** Without quotes, and with single spaces. */
  readonly cells: readonly string[];
}

const SEPARATORS = ['\t', ';', '|', ','];
/** A quoted cell, which may contain separators and line breaks. */
const QUOTED = /(?<=^|[\t;|,]) *"[^"]*(?:""[^"]*)*" *(?=$|[\t;|,])/gm;

export function rowsOf(text: string): readonly Row[] {
  const source = text.replace(/\r\n?/g, '\n');
  // The same text with quoted cells and comment lines blanked out, so that positions agree.
  const masked = source.replace(/^ *#(?![\t;|,]).*/gm, blank).replace(QUOTED, blank);
  const lines = masked.split('\n');
  const counts = SEPARATORS.map((separator) => lines.filter((line) => line.trim().includes(separator)).length);
  // Commas also occur in names and dates, so any other separator wins if it is not much rarer.
  const separator = SEPARATORS.find((_, at) => (counts[at] ?? 0) * 2 > Math.max(...counts)) ?? ',';
  let position = 0;
  let line = 1;
  return lines.map((maskedLine) => {
    const own = source.slice(position, position + maskedLine.length);
    const cells = maskedLine.split(separator).map(({ length }) => {
      const cell = source.slice(position, position + length).trim();
      position += length + 1;
      return (/^"(.*)"$/s.exec(cell)?.[1]?.replaceAll('""', '"') ?? cell).replace(/\s+/g, ' ').trim();
    });
    const row = { line, text: own.trim(), cells };
    line += own.split('\n').length;
    return row;
  });
}

function blank({ length }: string): string {
  return '_'.repeat(length);
}
