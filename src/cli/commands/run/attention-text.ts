import type { Attention, AttentionItem } from '../../../api/problems/schemas.ts';
import { shorten } from '../../../api/json.ts';
import { byImpact } from '../../../jobs/attention.ts';
import { definitionOf, nextCommand, remedyOfCause } from '../../../jobs/problems/problems.ts';
import { duration, table } from '../common/output.ts';
import { cellText } from '../common/session.ts';

/** The table of failures already says as much about these. */
const OF_FINISHED_RUNS: ReadonlySet<AttentionItem['kind']> = new Set(['failed-run', 'missed', 'quarantined']);
const CAUSE_MAX = 100;

export function mostPressing(attention: Attention, limit: number): Attention {
  return { ...attention, items: attention.items.toSorted(byImpact).slice(0, limit) };
}

/** Returns '' if there is nothing to add to the table of failures, whose jobs are `listed`. */
export function attentionText(
  { items, total, undelivered }: Attention,
  listed: ReadonlySet<unknown>,
  nowMs: number,
): string {
  const rows = items
    .filter(({ job, kind }) => !(listed.has(job) && OF_FINISHED_RUNS.has(kind)))
    .map((item) => [
      item.job,
      `${item.summary}${item.taken === undefined ? '' : `; ${item.taken.by ?? 'somebody'} is on it`}`,
      duration(Math.max(1_000, nowMs - Date.parse(item.since))),
      shorten(cellText(item.cause), CAUSE_MAX),
      nextCommand(item),
    ]);
  if (undelivered !== undefined)
    rows.unshift([
      '(notifications)',
      `${undelivered.count} undelivered`,
      duration(Math.max(1_000, nowMs - Date.parse(undelivered.since))),
      shorten(cellText(undelivered.cause), CAUSE_MAX),
      'carillon notification list',
    ]);
  const more =
    total > items.length ? `showing ${items.length} of ${total} problems: raise --limit, or use --label\n` : '';
  return `${rows.length === 0 ? '' : table(['NEEDS ATTENTION', 'PROBLEM', 'FOR', 'CAUSE', 'SEE'], rows, '')}${more}`;
}

/** Unlike the other tables, this one counts the jobs beyond `--limit`. */
export function sharedCausesText({ causes = [] }: Pick<Attention, 'causes'>, nowMs: number): string {
  const rows = causes.map(({ key, kind, cause, jobs, since }) => [
    shorten(cellText(cause), CAUSE_MAX),
    String(jobs),
    definitionOf(kind).title,
    duration(Math.max(1_000, nowMs - Date.parse(since))),
    remedyOfCause(kind, key) ?? definitionOf(kind).remedy,
  ]);
  return rows.length === 0 ? '' : `\n${table(['SHARED CAUSE', 'JOBS', 'PROBLEM', 'FOR', 'REMEDY'], rows, '')}`;
}
