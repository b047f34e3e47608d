/**
 * Converts a list or table of holidays to closures. Lines that are closures already stay as they are. Whatever has two
 * readings is refused with its line, because a wrong guess would run jobs on a holiday. Whatever is not read is named in
 * a warning.
 */
import { CodedError, type ValidationError } from '../../base/errors.ts';
import { DAY_MS } from '../../base/time-units.ts';
import { CLOSURE_SYNTAX, readCalendar } from '../../jobs/schedule/calendar.ts';
import { dayText } from '../../jobs/schedule/closed-period.ts';
import { closedHoursIn, dayCountIn, HOURS_ADVICE, mayQualifyDate } from './holiday-extent.ts';
import { type Row, rowsOf } from './table-rows.ts';
import { datesIn, hasMonthName, type WrittenDate } from './written-date.ts';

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

/** A closure, and the text of its row that has no effect on it. */
interface Reading {
  readonly closure: string;
  /** By column; empty for a cell that was read, or that is the name. */
  readonly ignored: readonly string[];
  /** A name that may be more than a name, such as `Half day`. */
  readonly qualifier?: string;
}

const REMARK_MAX = 60;
const EXAMPLES_MAX = 5;
const DATE_COLUMN = /\b(?:dates?|datum|fecha|data|ds|day|tag|start|begin\w*|from|von|first|observed)\b/;
const END_COLUMN = /\b(?:end|ends|ende|enddate|to|until|through|bis|last|fin)\b/;
const OTHER_COLUMN = /\b(?:created|updated|modified|reminder)\b/;
const NAME_COLUMN = /\b(?:name|holiday|feiertag|bezeichnung|subject|title|summary|event|description)\b/;
const FLAG_COLUMN = /\b(?:holiday|feiertag|off|work\w*|business|closed|open)\b/;
const STATUS_COLUMN = /\b(?:status|type|hours|time|days|duration|end|until)\b/;
const PLACE_COLUMN =
  /\b(?:(?:location|region|state|province|canton|office|site|subdivision)s?|countr(?:y|ies)|count(?:y|ies)|cit(?:y|ies)|(?:bundes)?land|kanton|(?:stand)?ort)\b/;
/** Found in a holiday's name or date, but not in a column name. */
const HOLIDAY_WORDS = /\d|(?<!\b(?:first|last|start|end|closed)) (?:day|tag)\b/;
const DATE_STANDARD = /\b(?:iso ?8601|rfc ?3339)\b/;
const WEEKDAY = /\b(?:mon|tues?|wed(?:nes)?|thu(?:rs?)?|fri|sat(?:ur)?|sun)(?:day)?\b\.?/i;
const YEAR = /\b(?:19|20)\d\d\b/;
const RANGE_MARK = /^\s*(?:\.{1,3}|[-–—~]|to|until|through|bis)\s*$/i;
const MIDNIGHT = /^(?:00?:00(?::00)?|12:00(?::00)? ?am)$/i;

/** Throws `invalid` for the first line that cannot be read. `what` prefixes the message. */
export function readHolidayList(text: string, what: string): HolidayList {
  const lines = text.split(/\r\n?|\n/);
  const isNative = lines.every((line) => isClosure(line.trim() || '#'));
  const { entries, warnings } = isNative
    ? { entries: lines.map((closure, at) => ({ closure, line: at + 1, text: closure.trim() })), warnings: [] }
    : convert(text, what);
  const closed = entries.map(({ closure }) => closure);
  // Validate locally for correct line numbers: the server counts from 0 and skips empty lines.
  const [fault] = faultsOf(closed.map((closure) => closure.trim() || '#'));
  const entry = entries[Number(fault?.field.replace('closed.', ''))];
  if (fault !== undefined && entry !== undefined)
    throw refusal(what, entry, `${fault.message}; allowed: ${fault.allowed}`);
  return { closed: isNative ? closed : [...new Set(closed)], warnings };
}

type Place = Pick<Row, 'line' | 'text'>;

function convert(text: string, what: string): { entries: (Place & { closure: string })[]; warnings: string[] } {
  // Skip empty rows, Excel's `sep=;` and Markdown's rules and fences.
  const all = rowsOf(text, what).filter((row) => /[^\s,;|:"`-]/.test(row.text) && !/^"?sep=.?"?$/i.test(row.text));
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
    const readings = isComment(row) || isClosure(row.text) ? [{ closure: row.text, ignored: [] }] : readRow(row, table);
    if (typeof readings === 'string') throw refusal(what, row, readings);
    return readings.map((reading: Reading) => ({ ...row, ...reading }));
  });
  if (rows.every(isComment)) throw new CodedError('invalid', `${what} has no dates`);
  const skipped = above.filter((row) => row !== headerRow || !isAboveDates(header, rows));
  const skippedAs = (row: Row): string =>
    row === headerRow ? 'header: if it is a holiday, write its date as 2026-12-25' : 'title';
  const warnings = [
    ...skipped.map((row) => `line ${row.line}: skipped ${quoted(row)} as a ${skippedAs(row)}`),
    ...describeIgnored(entries, headerRow?.cells ?? []),
  ];
  return { entries, warnings: warnings.map((warning) => `${what}, ${warning}`) };
}

/** Whether a header clearly labels a column that has dates. `Company Day,3 Febuary` is rather a misspelt holiday. */
function isAboveDates(header: readonly string[], rows: readonly Row[]): boolean {
  const isLabel = (name: string): boolean =>
    isDateColumn(name) && !HOLIDAY_WORDS.test(name.replace(YEAR, '').replace(DATE_STANDARD, '')) && !hasMonthName(name);
  // A year alone labels the columns of several years, but `Easter 2031` does not.
  const labels = header.map((name) => isLabel(name) && (isLabel(name.replace(YEAR, '')) || !/\p{L}{3}/u.test(name)));
  return rows.some(({ cells }) => entriesOf(withJoinedDate(cells, header)).some(({ column }) => labels[column]));
}

/** One warning for each ignored column, and for each name that may qualify its date. */
function describeIgnored(entries: readonly (Place & Reading)[], header: readonly string[]): readonly string[] {
  const columns = new Map<number, { line: number; values: Set<string> }>();
  const qualifiers: string[] = [];
  for (const { line, closure, ignored, qualifier } of entries) {
    for (const [column, text] of ignored.entries()) {
      if (text === '') continue;
      const found = columns.getOrInsert(column, { line, values: new Set() });
      found.values.add(`'${text.slice(0, REMARK_MAX)}'`);
    }
    if (qualifier !== undefined)
      qualifiers.push(
        `line ${line}: read '${qualifier.slice(0, 200)}' only as a name, and closed all of ${closure.split(' #')[0]}`,
      );
  }
  const ignoredColumns = [...columns].map(([column, { line, values }]) => {
    const name = header[column] ? `'${header[column]}'` : column + 1;
    const more = values.size > EXAMPLES_MAX ? ` and ${values.size - EXAMPLES_MAX} more` : '';
    const effect = PLACE_COLUMN.test(columnName(header[column] ?? '')) ? ', so these days are closed everywhere' : '';
    return `from line ${line}: ignored ${[...values].slice(0, EXAMPLES_MAX).join(', ')}${more} in column ${name}${effect}`;
  });
  return [...ignoredColumns, ...qualifiers];
}

/** Returns the index of the first row after the titles and the header. */
function dataStart(rows: readonly Row[]): number {
  const isTitle = (row: Row): boolean => {
    if (isComment(row)) return true;
    if (isClosure(row.text) || startsWithClosure(row.cells)) return false;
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
function readRow(row: Row, table: Table): readonly Reading[] | string {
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
  const readings: Reading[] = [];
  for (const entry of entries.filter((other) => other !== end)) {
    // The text beside another date of the row applies only to that date.
    const others = cells.map((cell, column) => {
      const isUnrelated = OTHER_COLUMN.test(header[column] ?? '') || entries.some((other) => other.column === column);
      return [entry, end].find((own) => own?.column === column)?.rest ?? (isUnrelated ? '' : cell);
    });
    const reading = readEntry(end === undefined ? entry : { last: end.first, ...entry }, cells, others, table);
    if (typeof reading === 'string') return reading;
    readings.push(reading);
  }
  return readings;
}

/** `others` are the row's cells without their dates. */
function readEntry(entry: Entry, cells: readonly string[], others: readonly string[], table: Table): Reading | string {
  const { header } = table;
  const part = closedHoursIn(others, header);
  if (typeof part === 'string') return part;
  const words = part.rest.map((cell) => (MIDNIGHT.test(cell) ? '' : trimMarks(cell)));
  if (words.some((cell) => /^t?\d\d?:\d\d/i.test(cell))) return `has a time of day: ${HOURS_ADVICE}`;
  if (words.some((cell) => /^open$/i.test(cell))) return 'is an open day: write it as open 2026-12-19';
  const rest = part.rest[entry.column] ?? '';
  if (/^[-–—.~+&\d]*\d|\d[-–—.~+&]+$|^\.\./.test(rest.replace(/\s/g, '')) && !isNamed(rest))
    return `is not a day or a time range; allowed: ${CLOSURE_SYNTAX}`;
  const days = daysOf(entry, cells, words, table);
  if (typeof days === 'string') return days;
  const [firstDay = '', lastWritten = firstDay] = days;
  const counts = part.rest.map((cell, column) => dayCountIn(cell, header[column] ?? ''));
  // Outlook exports an all-day event as ending at 00:00 of the next day.
  const isExclusive = YEAR.test(firstDay) && lastWritten > firstDay && others.some((cell) => MIDNIGHT.test(cell));
  const lastDay = addDays(
    lastWritten,
    entry.last === undefined ? (counts.find(Boolean) ?? 1) - 1 : isExclusive ? -1 : 0,
  );
  if (lastDay === undefined) return 'is ambiguous: its last day differs in leap years; write a range as FIRST..LAST';
  if (part.isOpenEnded && lastDay !== firstDay)
    return 'is ambiguous: its time may apply to one day or to each; write a period as 2026-12-24 14:00..2027-01-04 06:00';
  const unread = part.rest.map((cell, column) => {
    const count = counts[column];
    return MIDNIGHT.test(cell) || (count !== undefined && addDays(firstDay, count - 1) === lastDay) ? '' : cell;
  });
  return withName(`${[...new Set([firstDay, lastDay])].join('..')}${part.hours}`, unread, header);
}

/** Returns the first day and, for a range, the last day; or an error message. */
function daysOf(
  entry: Entry,
  cells: readonly string[],
  words: readonly string[],
  table: Table,
): readonly string[] | string {
  const { column, first, last, rest } = entry;
  const yearCell = words.find((cell) => /^(?:19|20)\d\d$/.test(cell));
  const rowYear = Number(yearCell ?? YEAR.exec(table.header[column] ?? '')?.[0] ?? YEAR.exec(rest)?.[0]) || undefined;
  const dates = [first, ...(last === undefined ? [] : [last])];
  const ambiguous = dates.map((date) => ambiguityOf(date, table)).find(Boolean);
  if (ambiguous !== undefined) return ambiguous;
  const year = first.year ?? last?.year ?? rowYear;
  const hint =
    table.yearTitle ?? cells.find((cell) => WEEKDAY.test(cell.replace(first.text, '')) && !isNamed(cell, first));
  if (year === undefined && hint !== undefined)
    return `is ambiguous: '${first.text}' would close every year, but '${hint}' suggests one year; add the year`;
  return dates.map((date) => isoDate(date, date.year ?? year, table));
}

/** Returns undefined if the day has no year and the result depends on it. An invalid day is left to validation. */
function addDays(day: string, count: number): string | undefined {
  if (count === 0 || !isClosure(day)) return day;
  const add = (date: string): string => dayText(Date.parse(date) + count * DAY_MS);
  if (/^\d{4}/.test(day)) return add(day);
  const [beforeLeapYear, inLeapYear] = [2027, 2028].map((year) => add(`${year}-${day}`).slice(5));
  return beforeLeapYear === inLeapYear && count < 365 ? inLeapYear : undefined;
}

/** Whether the text beside a date is a name, such as `2nd Day of Christmas`, and not a weekday or a broken range. */
function isNamed(text: string, date?: WrittenDate): boolean {
  if (date === undefined)
    return /^[-–—:\s]*\d\d?(?:\.\s*|st |nd |rd |th )\p{L}/u.test(text) || /^[-–—:\s]*\d{4}$/.test(text);
  const before = text.includes(date.text) ? text.slice(0, text.indexOf(date.text)) : text;
  return trimMarks(before.replace(WEEKDAY, '')) !== '' || before === '';
}

/** A row without a date may still have a closure in its first cell, as in `sat-sun;Weekend`. */
function withoutDate({ text, cells: [first = '', ...others] }: Row, { header }: Table): readonly Reading[] | string {
  if (startsWithClosure([first])) {
    const part = closedHoursIn(['', ...others], header);
    return typeof part === 'string' ? part : [withName(`${first}${part.hours}`, part.rest, header)];
  }
  if ([first, ...others].some((cell) => /^[45]\d{4}$/.test(cell)))
    return "has a spreadsheet's serial number instead of a date: format the column as dates";
  return `${faultsOf([text])[0]?.message}; allowed: ${CLOSURE_SYNTAX}`;
}

/** A lone weekday does not count, because it may be the column beside a missing date. */
function startsWithClosure([first = '']: readonly string[]): boolean {
  return isClosure(first) && /[-,]/.test(first);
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

/** Adds the holiday's name as a comment: the name column, or else the first text that is not a weekday. */
function withName(closure: string, unread: readonly string[], header: readonly string[]): Reading {
  const words = unread.map(trimMarks);
  const texts = [...words.keys()].filter((column) => /\p{L}/u.test(words[column]?.replace(WEEKDAY, '') ?? ''));
  const at = texts.find((column) => NAME_COLUMN.test(header[column] ?? '')) ?? texts[0] ?? -1;
  // A weekday, a year and the status `Closed` add nothing to the date.
  const informative = words.map((cell) =>
    /^[\s.,()]*$|^closed$/i.test(cell.replace(WEEKDAY, '').replace(YEAR, '')) ? '' : cell,
  );
  const isName = mayHoldNames(header, at);
  const ignored = informative.map((cell, column) => (column === at && isName ? '' : cell));
  const name = words[at];
  if (name === undefined) return { closure, ignored };
  const reading = { closure: `${closure} # ${name.slice(0, REMARK_MAX)}`, ignored };
  return isName && mayQualifyDate(unread[at] ?? '') ? { ...reading, qualifier: name } : reading;
}

/** In a row without a name, the text of another column becomes the comment, but is still reported as ignored. */
function mayHoldNames(header: readonly string[], column: number): boolean {
  const own = header[column] ?? '';
  if (STATUS_COLUMN.test(own) || (PLACE_COLUMN.test(own) && !/\b(?:holiday|closure|closing)s?\b/.test(own)))
    return false;
  return (
    NAME_COLUMN.test(own) || isDateColumn(own) || !header.some((name) => NAME_COLUMN.test(name) && !isDateColumn(name))
  );
}

function trimMarks(text: string): string {
  return text.replace(/^[\s,;:#*|–—-]+|[\s,;:|–—-]+$|\(\s*\)/g, '').trim();
}

function columnNames({ cells }: Row): readonly string[] {
  return cells.map(columnName);
}

function columnName(cell: string): string {
  return cell.replace(/(?<=[a-z])(?=[A-Z])|[_.-]/g, ' ').toLowerCase();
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
