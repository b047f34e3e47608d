import type { Command } from 'commander';
import { fetchPages } from '../../../client/pagination.ts';
import { collect, noteMore, sessionAction, wholeNumber } from '../common/session.ts';
import { type ListFlags, listQuery } from './list.ts';

const LIMIT = '100';

export function addRunRetry(run: Command): void {
  const again = run
    .command('again')
    .alias('retry')
    .description(
      'retry failed or missed runs with their original input; runs that this command has already retried are not retried again',
    )
    .option(
      '--since <time>',
      'only runs that finished after this time: 1h, 18:00 (time zone of --job, or of the cluster) or RFC 3339',
    )
    .option('--job <name>', 'filter by job')
    .option('--node <name>', 'filter by node')
    .option('--label <name=value>', 'filter by job label (repeatable)', collect)
    .option('--limit <n>', `maximum number of runs, newest first (default: ${LIMIT})`)
    .addHelpText('after', '\nExample:\n  carillon run again --job remind --since 1h');
  sessionAction<ListFlags>(again, async (session, flags) => {
    const limit = wholeNumber('--limit', flags.limit ?? LIMIT);
    const { items, next, text } = await fetchPages(session, { operation: 'run-again', query: listQuery(flags) }, limit);
    const runs = items as unknown as readonly RetriedRun[];
    if (session.isJson) session.print(`${text}\n`);
    else if (runs.length === 0) session.print('no run fits\n');
    for (const { of, job, id, repeated, problem } of runs) {
      const outcome =
        id === undefined
          ? `refused: ${problem?.detail}`
          : `${repeated === true ? 'was already retried as' : 'is retried as'} ${id}`;
      if (!session.isJson) session.print(`${of} of ${job} ${outcome}\n`);
    }
    if (next !== null) noteMore(session, 'there may be more: repeat the command with a higher --limit', flags.limit);
    return runs.some(({ id }) => id === undefined) ? 1 : 0;
  });
}

interface RetriedRun {
  readonly of: string;
  readonly job: string;
  readonly id?: string;
  readonly repeated?: true;
  readonly problem?: { readonly detail?: string };
}
