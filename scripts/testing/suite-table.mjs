// The summary of the long suites, in Markdown, for release notes and reviews.
const HEADER = ['Suite', 'Passed', 'Reused', 'Failed', 'Not run', 'Wall time'];
const OUTCOMES = ['passed', 'reused', 'failed', undefined];

/** Times include the earlier runs of reused items. Suites overlap, so the total may be less than their sum. */
export function suiteTable(items) {
  const suites = [...new Set(items.map(({ suite }) => suite))];
  const itemsOf = (name) => items.filter(({ suite }) => suite === name);
  const rows = [...suites.map((name) => rowOf(name, itemsOf(name))), rowOf('total', items)];
  const widths = HEADER.map((title, column) => Math.max(title.length, ...rows.map((row) => row[column].length)));
  const lineOf = (row) => `| ${row.map((cell, column) => cell.padEnd(widths[column])).join(' | ')} |`;
  return [HEADER, widths.map((width) => '-'.repeat(width)), ...rows].map(lineOf).join('\n');
}

/** The time during which at least one of the items was running. */
export function durationOf(results) {
  let [totalMs, untilMs] = [0, 0];
  for (const { startedMs, endedMs } of results.toSorted((left, right) => left.startedMs - right.startedMs)) {
    totalMs += Math.max(0, endedMs - Math.max(startedMs, untilMs));
    untilMs = Math.max(untilMs, endedMs);
  }
  const seconds = Math.round(totalMs / 1000);
  return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
}

function rowOf(title, items) {
  const counts = OUTCOMES.map((outcome) => String(items.filter(({ result }) => result?.outcome === outcome).length));
  return [title, ...counts, durationOf(items.flatMap(({ result }) => result ?? []))];
}
