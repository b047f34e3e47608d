/** Writes CSV cells (RFC 4180) that a spreadsheet never evaluates. */

/** Spreadsheets ignore leading spaces and invisible characters, and some accept the signs' full-width and small forms. */
const SIGN = '[-=+@－＝＋＠﹣﹦﹢﹫−]';
const FORMULA = new RegExp(`^[\\s\\p{Cc}\\p{Cf}]*(?:${SIGN}|[\\t\\r])`, 'u');
/** A spreadsheet that expects semicolons ignores our quotes, so a cell can also start after a semicolon or line break. */
const INNER_FORMULA = new RegExp(`[;\\r\\n](?=(?:(?![\\r\\n])["\\s\\p{Cc}\\p{Cf}])*${SIGN})`, 'gu');
const NEGATIVE_NUMBER = /^-\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i;

export function csvCell(text: string): string {
  const isFormula = FORMULA.test(text) && !NEGATIVE_NUMBER.test(text);
  const safe = `${isFormula ? "'" : ''}${text.replace(INNER_FORMULA, "$&'")}`;
  return /[",;\t\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

/** For one line of JSON, where an escape keeps the value that an apostrophe would change. */
export function csvJsonCell(json: string): string {
  return csvCell(json.replace(INNER_FORMULA, '\\u003b'));
}
