// Replaces repeated table rows with links. A row is a list of cells, of which the first is its name.
// Only identical rows are replaced, so a link stays true when a definition changes.
import { linkTo, listOf, table } from './markdown.mjs';

/**
 * Builds the shared tables of a page. `sections` maps the name of each section to its rows. A definition has a `title`
 * and the sections that use it (`usedBy`). Its rows are those that the first two of them have in common, unless an
 * earlier table covers them; `only` narrows them by name.
 */
export function sharedTables(definitions, sections) {
  const tables = [];
  for (const { title, usedBy, only } of definitions) {
    const [first, second] = usedBy.map((name) => ownRows(rowsOf(sections, name), tablesFor(name, tables)));
    const rows = first.filter((row) => hasRow(second, row) && (only?.includes(nameOf(row)) ?? true));
    tables.push({ title, usedBy, rows });
  }
  return tables;
}

export function rowsOf(sections, name) {
  if (!sections.has(name)) throw new Error(`a shared table refers to "${name}", which does not exist`);
  return sections.get(name);
}

export function sharedTableTexts(tables, head) {
  return tables.map(({ title, rows }) => `### ${title}\n\n${table(head, rows)}`);
}

/** Returns the paragraphs for the rows of a section: `lead` with links to its shared tables, then the remaining rows. */
export function linkedRows({ name, rows, tables, head, lead }) {
  const used = tablesFor(name, tables);
  const own = ownRows(rows, used);
  const links = used.map((shared) => linkText({ name, rows, own }, shared));
  const ownTable = own.length === 0 ? [] : [table(head, own)];
  if (used.length === 0) return ownTable;
  const changed = own.filter((row) => used.some((shared) => !isExcerpt(rows, shared) && hasName(shared.rows, row)));
  const kinds = [...(changed.length < own.length ? ['additions'] : []), ...(changed.length > 0 ? ['changes'] : [])];
  return [`${lead} ${listOf(links)}${own.length === 0 ? '.' : `, with these ${listOf(kinds)}:`}`, ...ownTable];
}

function linkText({ name, rows, own }, shared) {
  const link = linkTo(shared.title);
  const names = (listed) => listOf(listed.map((row) => `\`${nameOf(row)}\``));
  const same = shared.rows.filter((row) => hasRow(rows, row));
  if (same.length === 0) throw new Error(`"${name}" has no row of the shared table "${shared.title}"`);
  if (isExcerpt(rows, shared)) return `${link} (only ${names(same)})`;
  const absent = shared.rows.filter((row) => !hasRow(rows, row) && !hasName(own, row));
  return absent.length === 0 ? link : `${link} (except ${names(absent)})`;
}

/** Whether a section has at most half of a shared table, so that its link lists what it has instead of what it lacks. */
function isExcerpt(rows, shared) {
  return shared.rows.filter((row) => hasRow(rows, row)).length <= shared.rows.length / 2;
}

const tablesFor = (name, tables) => tables.filter(({ usedBy }) => usedBy.includes(name));
const ownRows = (rows, tables) => rows.filter((row) => !tables.some((shared) => hasRow(shared.rows, row)));
const hasRow = (rows, row) => rows.some((other) => other.every((cell, index) => cell === row[index]));
const hasName = (rows, row) => rows.some((other) => nameOf(other) === nameOf(row));

/** `--file` for the row of `-f, --file <path>`. */
const nameOf = ([cell]) => /^`(?:-\w, )?([^ `]+)/.exec(cell)[1];
