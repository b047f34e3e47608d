/**
 * Converts a list or table of holidays to closures. Lines that are closures already stay as they are. Whatever has two
 * readings is refused with its line, because a wrong guess would run jobs on a holiday.
 */
import { CodedError, type ValidationError } from '../../base/errors.ts';
import { CLOSURE_SYNTAX, readCalendar } from '../../jobs/schedule/calendar.ts';
import { dayText } from '../../jobs/schedule/closed-period.ts';
import { type Row, rowsOf } from './table-rows.ts';
import { datesIn, type WrittenDate } from './written-date.ts';

export interface HolidayList {
  readonly closed: readonly string[];
  readonly warnings: readonly string[];
}

/** What is known about the file as a whole. */
interface Table {
  /** Column names in lower case, as words; empty without a header. */
  readonly header: readonly string[];
  /** A line above the dates that mentions a year, such as `Holidays 2027`. */
  readonly yearTitle: string | undefined;
  /** The order of day and month in `05/06/2027`, if other dates in the file allow only one. */
  readonly order: 'day-first' | 'month-first' | undefined;
}

/** A date or a range of dates in one cell. */
interface Entry {
  readonly column: number;
  readonly first: WrittenDate;
  readonly last?: WrittenDate;
  /** The cell's other text. */
  readonly rest: string;
}

const REMARK_MAX = 60;
const DATE_COLUMN = /\b(?:dates?|datum|fecha|data|ds|day|tag|start|begin\w*|from|von|first|observed)\b/;
const END_COLUMN = /\b(?:end|ends|ende|enddate|to|until|through|bis|last|fin)\b/;
const OTHER_COLUMN = /\b(?:created|updated|modified|reminder)\b/;
const NAME_COLUMN = /\b(?:name|holiday|feiertag|bezeichnung|subject|title|summary|event|description)\b/;
const FLAG_COLUMN = /\b(?:holiday|feiertag|off|work\w*|business|closed|open)\b/;
const WEEKDAY = /\b(?:mon|tues?|wed(?:nes)?|thu(?:rs?)?|fri|sat(?:ur)?|sun)(?:day)?\b\.?/i;
const YEAR = /\b(?:19|20)\d\d\b/;
const RANGE_MARK = /^\s*(?:\.{1,3}|[-–—~]|to|until|through|bis)\s*$/i;
const HOURS = /(?:^|\s)(\d\d?:\d\d) ?[-–] ?(\d\d?:\d\d)( (?:Z|[+-]\d\d:\d\d))?(?=\s|$)/;
const MIDNIGHT = /^(?:00?:00(?::00)?|12:00(?::00)? ?am)$/i;

/** Throws `invalid` for the first line that cannot be read. `what` prefixes the message. */
export function readHolidayList(text: string, what: string): HolidayList {
  const lines = text.split(/\r\n?|\n/);
  const isNative = lines.every((line) => isClosure(line.trim() || '#'));
  const { entries, skipped } = isNative
    ? { entries: lines.map((closure, at) => ({ closure, line: at + 1, text: closure.trim() })), skipped: [] }
    : convert(text, what);
  const closed = entries.map(({ closure }) => closure);
  // Validate locally for correct line numbers: the server counts from 0 and skips empty lines.
  const [fault] = faultsOf(closed.map((closure) => closure.trim() || '#'));
  const entry = entries[Number(fault?.field.replace('closed.', ''))];
  if (fault !== undefined && entry !== undefined)
    throw refusal(what, entry, `${fault.message}; allowed: ${fault.allowed}`);
  const warnings = skipped.map((row) => `${what}, line ${row.line}: skipped ${quoted(row)} as a title`);
  return { closed: isNative ? closed : [...new Set(closed)], warnings };
}

type Place = Pick<Row, 'line' | 'text'>;

function convert(text: string, what: string): { entries: (Place & { closure: string })[]; skipped: readonly Row[] } {
  // Skip empty rows, Excel's `sep=;` and Markdown's rules and fences.
  const all = rowsOf(text).filter((row) => /[^\s,;|:"`-]/.test(row.text) && !/^"?sep=.?"?$/i.test(row.text));
  const top = all.slice(0, dataStart(all));
  const above = top.filter((row) => !isComment(row));
  const headerRow = above.findLast((row) => isHeader(row) || row.cells.filter(Boolean).length > 1);
  const header = headerRow === undefined ? [] : columnNames(headerRow);
  // Files that were joined repeat the header.
  const rows = all.filter((row) => !above.includes(row) && row.text !== headerRow?.text);
  const yearTitle = top.find((row) => YEAR.test(row.text))?.text;
  const table: Table = { header, yearTitle, order: orderOf(rows.filter((row) => !isComment(row))) };
  const flag = header.findIndex((name, column) => FLAG_COLUMN.test(name) && isFlagColumn(rows, column));
  if (headerRow !== undefined && flag >= 0)
    throw refusal(
      what,
      headerRow,
      `has the yes-or-no column '${headerRow.cells[flag]}': keep only the rows of closed days`,
    );
  const entries = rows.flatMap((row) => {
    if (isComment(row)) return [{ ...row, closure: row.text }];
    const closures = isClosure(row.text) ? [row.text] : closuresOf(row, table);
    if (typeof closures === 'string') throw refusal(what, row, closures);
    return closures.map((closure) => ({ ...row, closure }));
  });
  if (rows.every(isComment)) throw new CodedError('invalid', `${what} has no dates`);
  return { entries, skipped: above.filter((row) => row !== headerRow || !header.some(isDateColumn)) };
}

/** Returns the index of the first row after the titles and the header. */
function dataStart(rows: readonly Row[]): number {
  const isTitle = (row: Row): boolean => {
    if (isComment(row)) return true;
    if (isClosure(row.text)) return false;
    const [entry] = entriesOf(row.cells);
    // A date that cannot be read must not pass for a title.
    return entry === undefined
      ? !/^\d[\d\W]{4}/.test(row.text)
      : /\b(?:as of|exported|generated|updated|stand)\b/i.test(entry.rest);
  };
  const partsHeader = rows.findIndex((row) => partColumns(columnNames(row)) !== undefined);
  const start = partsHeader >= 0 ? partsHeader + 1 : rows.findIndex((row) => !isTitle(row));
  if (start < 0) return rows.slice(0, 1).filter(isHeader).length;
  // Nor must a closure that is mistyped.
  const isPlain = isClosure(rows[start]?.text ?? '') && !rows.slice(0, start).some(isHeader);
  return isPlain ? rows.findIndex((row) => !isComment(row)) : start;
}

function isComment({ text, cells }: Row): boolean {
  return text.startsWith('#') && cells.length === 1;
}

/** Returns an error message if the row cannot be read. */
function closuresOf(row: Row, table: Table): readonly string[] | string {
  const { header } = table;
  const cells = withJoinedDate(row.cells, header);
  const found = entriesOf(cells).filter(({ column }) => !OTHER_COLUMN.test(header[column] ?? ''));
  if (found.length === 0) return withoutDate(row, table);
  const named = found.filter(({ column }) => isDateColumn(header[column] ?? ''));
  // A name can look like a date, as in `2027-07-04,4th of July`.
  const dated = found.filter(({ first, last = first }) => last.year !== undefined);
  const entries = [named, dated, found].find(({ length }) => length > 0) ?? [];
  if (named.length === 0 && entries.length > 1)
    return 'has several dates: write one per line, or a range as FIRST..LAST';
  const end = entries.length > 1 ? entries.find(({ column }) => END_COLUMN.test(header[column] ?? '')) : undefined;
  const others = cells.map((cell, column) =>
    OTHER_COLUMN.test(header[column] ?? '') ? '' : (entries.find((entry) => entry.column === column)?.rest ?? cell),
  );
  const [, from, to, offset = ''] = others.map((cell) => HOURS.exec(cell)).find(Boolean) ?? [];
  const words = others.map((cell) => (MIDNIGHT.test(cell) ? '' : trimMarks(cell.replace(HOURS, ''))));
  if (words.some((cell) => /^t?\d\d?:\d\d/i.test(cell)))
    return 'has a time of day: write hours as 2026-12-24 14:00-18:00';
  if (words.some((cell) => /^open$/i.test(cell))) return 'is an open day: write it as open 2026-12-19';
  const yearCell = words.find((cell) => /^(?:19|20)\d\d$/.test(cell));
  const remark = remarkOf(words, header);
  const closures: string[] = [];
  for (const { column, first, last = end?.first, rest } of entries.filter((entry) => entry !== end)) {
    if (/^[-–—.~+&\d]*\d|\d[-–—.~+&]+$|^\.\./.test(rest.replace(HOURS, '').replace(/\s/g, '')) && !isNamed(rest))
      return `is not a day or a time range; allowed: ${CLOSURE_SYNTAX}`;
    const rowYear = Number(yearCell ?? YEAR.exec(header[column] ?? '')?.[0] ?? YEAR.exec(rest)?.[0]) || undefined;
    const dates = [first, ...(last === undefined ? [] : [last])];
    const ambiguous = dates.map((date) => ambiguityOf(date, table)).find(Boolean);
    if (ambiguous !== undefined) return ambiguous;
    const year = first.year ?? last?.year ?? rowYear;
    const hint =
      table.yearTitle ?? cells.find((cell) => WEEKDAY.test(cell.replace(first.text, '')) && !isNamed(cell, first));
    if (year === undefined && hint !== undefined)
      return `is ambiguous: '${first.text}' would close every year, but '${hint}' suggests one year; add the year`;
    const [firstDay = '', lastDay = firstDay] = dates.map((date) => isoDate(date, date.year ?? year, table));
    // Outlook exports an all-day event as ending at 00:00 of the next day.
    const isExclusive = year !== undefined && lastDay > firstDay && others.some((cell) => MIDNIGHT.test(cell));
    const days = new Set([firstDay, isExclusive ? dayText(Date.parse(lastDay) - 1) : lastDay]);
    closures.push(`${[...days].join('..')}${from === undefined ? '' : ` ${from}-${to}${offset}`}${remark}`);
  }
  return closures;
}

/** Whether the text beside a date is a name, such as `2nd Day of Christmas`, and not a weekday or a broken range. */
function isNamed(text: string, date?: WrittenDate): boolean {
  if (date === undefined)
    return /^[-–—:\s]*\d\d?(?:\.\s*|st |nd |rd |th )\p{L}/u.test(text) || /^[-–—:\s]*\d{4}$/.test(text);
  const before = text.includes(date.text) ? text.slice(0, text.indexOf(date.text)) : text;
  return trimMarks(before.replace(WEEKDAY, '')) !== '' || before === '';
}

/** A row without a date may still have a closure in its first cell, as in `sat-sun;Weekend`. */
function withoutDate({ text, cells: [first = '', ...others] }: Row, { header }: Table): readonly string[] | string {
  // A lone weekday may be the column beside a missing date.
  if (isClosure(first) && /[-,]/.test(first)) return [`${first}${remarkOf(['', ...others], header)}`];
  if ([first, ...others].some((cell) => /^[45]\d{4}$/.test(cell)))
    return "has a spreadsheet's serial number instead of a date: format the column as dates";
  return `${faultsOf([text])[0]?.message}; allowed: ${CLOSURE_SYNTAX}`;
}

function entriesOf(cells: readonly string[]): readonly Entry[] {
  return cells.flatMap((cell, column): readonly Entry[] => {
    const dates = datesIn(cell);
    const [first, last] = dates;
    if (first === undefined) return [];
    const without = (from: WrittenDate, to = from): string =>
      `${cell.slice(0, from.index)} ${cell.slice(to.index + to.text.length)}`.trim();
    const isRange = last !== undefined && RANGE_MARK.test(cell.slice(first.index + first.text.length, last.index));
    // In `2027-07-04 - 4th of July`, the second date is the name.
    if (isRange && (first.year === undefined || last.year !== undefined))
      return [{ column, first, last, rest: without(first, last) }];
    return dates.map((date) => ({ column, first: date, rest: without(date) }));
  });
}

/** Joins the columns `year`, `month` and `day`, or an unquoted `Dec 25, 2026` that the comma has split. */
function withJoinedDate(cells: readonly string[], header: readonly string[]): readonly string[] {
  const columns = partColumns(header);
  if (columns !== undefined && entriesOf(cells).length === 0) {
    const [year, month = '', day = ''] = columns.map((column) => cells[column]);
    const date = /^\d+$/.test(month) ? `${day}.${month}.${year ?? ''}` : `${day} ${month} ${year ?? ''}`.trim();
    return cells.map((cell, column) => (column === columns[2] ? date : columns.includes(column) ? '' : cell));
  }
  const at = cells.findIndex((cell, column) => {
    const date = datesIn(`${cell}, ${cells[column + 1]}`).find(({ text }) => text.includes(', '));
    return date !== undefined && date.index < cell.length && date.index + date.text.length > cell.length;
  });
  if (at < 0 || (header.length > 0 && cells.length <= header.length)) return cells;
  return withJoinedDate(cells.toSpliced(at, 2, `${cells[at]}, ${cells[at + 1]}`), header);
}

/** The positions of the columns for year (-1 if there is none), month and day. */
function partColumns(header: readonly string[]): readonly number[] | undefined {
  const columns = [/^(?:year|jahr)$/, /^(?:month|monat)$/, /^(?:day|tag)$/].map((name) =>
    header.findIndex((own) => name.test(own)),
  );
  return columns.slice(1).includes(-1) ? undefined : columns;
}

function orderOf(rows: readonly Row[]): Table['order'] {
  const dates = rows.flatMap(({ text }) => datesIn(text)).filter(({ isOrderUnknown }) => isOrderUnknown);
  // Dates without a year may be names, such as 9/11, so they count only if there are no others.
  const samples = dates.some(({ year }) => year !== undefined) ? dates.filter(({ year }) => year !== undefined) : dates;
  const [isDayFirst, isMonthFirst] = [samples.some(({ month }) => month > 12), samples.some(({ day }) => day > 12)];
  if (isDayFirst === isMonthFirst) return undefined;
  return isDayFirst ? 'day-first' : 'month-first';
}

function ambiguityOf(date: WrittenDate, table: Table): string | undefined {
  if (!date.isOrderUnknown) return undefined;
  if (date.hasShortYear && table.order !== 'month-first')
    return `is ambiguous: '${date.text}' may start with its day, month or year; write the date as 2026-12-25`;
  if (table.order !== undefined || date.month === date.day || Math.max(date.month, date.day) > 12) return undefined;
  const [one, other] = (['day-first', 'month-first'] as const).map((order) => isoDate(date, date.year, { order }));
  return `is ambiguous: '${date.text}' may have the day or the month first; write ${one} or ${other}`;
}

function isoDate(date: WrittenDate, year: number | undefined, { order }: Pick<Table, 'order'>): string {
  const isSwapped = date.isOrderUnknown && (order === 'day-first' || date.month > 12);
  const parts = isSwapped ? [date.day, date.month] : [date.month, date.day];
  return [...(year === undefined ? [] : [year]), ...parts].map((part) => String(part).padStart(2, '0')).join('-');
}

/** The holiday's name as a comment: the name column, or else the first text that is not a weekday. */
function remarkOf(cells: readonly string[], header: readonly string[]): string {
  const names = cells.map((cell) => (/\p{L}/u.test(cell.replace(WEEKDAY, '')) ? cell : ''));
  const name =
    names.find((cell, column) => cell !== '' && NAME_COLUMN.test(header[column] ?? '')) ?? names.find(Boolean);
  return name === undefined ? '' : ` # ${name.slice(0, REMARK_MAX)}`;
}

function trimMarks(text: string): string {
  return text.replace(/^[\s,;:#*|–—-]+|[\s,;:|–—-]+$|\(\s*\)/g, '').trim();
}

function columnNames({ cells }: Row): readonly string[] {
  return cells.map((cell) => cell.replace(/(?<=[a-z])(?=[A-Z])|[_.-]/g, ' ').toLowerCase());
}

function isDateColumn(name: string): boolean {
  return DATE_COLUMN.test(name) || END_COLUMN.test(name) || YEAR.test(name);
}

function isHeader(row: Row): boolean {
  return !row.text.startsWith('# ') && !/\d/.test(row.text) && columnNames(row).some((name) => DATE_COLUMN.test(name));
}

/** Whether a column says yes in some rows and no in others. */
function isFlagColumn(rows: readonly Row[], column: number): boolean {
  const has = (pattern: RegExp): boolean => rows.some(({ cells }) => pattern.test(cells[column] ?? '?'));
  return has(/^(?:1|true|yes|y|ja|x)$/i) && has(/^(?:0|false|no|n|nein|)$/i);
}

function faultsOf(closures: readonly string[]): readonly ValidationError[] {
  const faults: ValidationError[] = [];
  readCalendar(closures, faults);
  return faults;
}

function isClosure(text: string): boolean {
  return faultsOf([text]).length === 0;
}

function quoted({ text }: Place): string {
  return `'${text.slice(0, 200)}'`;
}

function refusal(what: string, place: Place, message: string): CodedError {
  return new CodedError('invalid', `${what}, line ${place.line}: ${quoted(place)} ${message}`);
}
