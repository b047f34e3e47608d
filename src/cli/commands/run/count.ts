import type { Command } from 'commander';
import { pluralize } from '../../../base/text/pluralize.ts';
import { countRuns, type RunCount } from '../../../client/scans.ts';
import { COUNT_FIELDS } from '../../../jobs/runs/selector-fields.ts';
import { table } from '../common/output.ts';
import { withProgress } from '../common/scan-progress.ts';
import { addSelectorFlags, noteNoMatch, type SelectorFlags, selectorQuery } from '../common/selector-flags.ts';
import { cellText, definedFields, noteMore, sessionAction, wholeNumber } from '../common/session.ts';

interface CountFlags extends SelectorFlags {
  readonly by?: string;
  readonly limit?: string;
}

const LIMIT = '20';

export function addRunCount(run: Command): void {
  const count = run
    .command('count')
    .description('count runs, optionally by customer, worker, error or another field')
    .option('--by <field>', `group by ${COUNT_FIELDS.join(', ').replaceAll('_', '-')}, header:NAME or label:NAME`);
  addSelectorFlags(count)
    .option('--failed', 'only runs that were missed or failed on at least one node')
    .option('--limit <n>', `maximum number of groups (default: ${LIMIT})`)
    .addHelpText(
      'after',
      '\nExamples:\n  carillon run count --job mail --phase active --by concurrency-key\n  carillon run count --job mail --since 1h --by node',
    );
  sessionAction<CountFlags>(count, async (session, flags) => {
    const limit = wholeNumber('--limit', flags.limit ?? LIMIT);
    const by = flags.by?.replace(/^(\w+)-key$/, '$1_key');
    const query = { ...selectorQuery(flags), ...definedFields({ by }) };
    const total = await withProgress(session, (ask) => countRuns(ask, { operation: 'run-count', query }));
    // Otherwise the limit could hide a failing worker behind busier ones.
    const ranked =
      by === 'node'
        ? total.groups.toSorted((left, right) => right.failed_attempts - left.failed_attempts)
        : total.groups;
    const shown = { ...total, groups: ranked.slice(0, limit) };
    session.print(session.isJson ? `${JSON.stringify(shown)}\n` : countText(shown, by));
    if (total.count === 0) noteNoMatch(session, flags);
    if (ranked.length > limit)
      noteMore(session, `${pluralize(ranked.length - limit, 'more group')}: --limit shows them`, flags.limit);
    return 0;
  });
}

function countText({ count, groups }: RunCount, by: string | undefined): string {
  if (by === undefined) return `${count}\n`;
  const detail = groups.some(({ description }) => description) ? (by === 'group' ? 'ERROR' : 'DETAILS') : '';
  const rows = groups.map((group) => [
    ...[group.value, group.count, group.failed_attempts].map(cellText),
    group.description ?? '',
  ]);
  const list = rows.length === 0 ? '' : table([by.toUpperCase(), 'RUNS', 'FAILED ATTEMPTS', detail], rows, '');
  return `${list}${pluralize(count, 'run')} in total\n`;
}
