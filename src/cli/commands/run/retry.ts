import type { Command } from 'commander';
import type { RepeatedRuns } from '../../../api/runs/schemas.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { parseReply, type SendRequest } from '../../../client/client.ts';
import { fetchPages } from '../../../client/pagination.ts';
import { collect, noteMore, sessionAction, wholeNumber } from '../common/session.ts';
import { type ListFlags, listQuery } from './list.ts';

const LIMIT = '100';

export function addRunRetry(run: Command): void {
  const again = run
    .command('again')
    .alias('retry')
    .description(
      'retry failed or missed runs with their original input and keys; runs that were already retried or discarded are skipped',
    )
    .option(
      '--since <time>',
      'only runs that finished after this time: 1h, 18:00 (time zone of --job, or of the cluster) or RFC 3339',
    )
    .option('--job <name>', 'filter by job')
    .option('--node <name>', 'filter by node')
    .option('--label <name=value>', 'filter by job label (repeatable)', collect)
    .option('--limit <n>', `maximum number of runs, newest first (default: ${LIMIT})`)
    .addHelpText(
      'after',
      `
Exits with status 1 if a run was refused, or if retention has dropped failed runs of the period.
carillon queue retry has no limit.

Example:
  carillon run again --job remind --since 1h`,
    );
  sessionAction<ListFlags>(again, async (session, flags) => {
    const limit = wholeNumber('--limit', flags.limit ?? LIMIT);
    const query = listQuery(flags);
    const dropped = new Map<string, Dropped>();
    const ask: SendRequest = async (call) => {
      const reply = await session.ask(call);
      for (const one of (parseReply(reply) as unknown as RepeatedRuns).dropped ?? []) dropped.set(one.job, one);
      return reply;
    };
    const { items, next, text } = await fetchPages({ ask }, { operation: 'run-again', query }, limit);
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
    for (const { job, count, until } of dropped.values()) {
      const lost = `job ${job} has dropped ${pluralize(count, 'failed run')}, the last from ${until}`;
      session.warn(`${lost}, which cannot be retried; see its keep_failures and keep_runs`);
    }
    const all = `carillon queue retry ${flags.job ?? 'JOB'} --all${session.where}`;
    if (next !== null)
      noteMore(session, `there may be more: repeat the command with a higher --limit, or use ${all}`, flags.limit);
    return dropped.size > 0 || runs.some(({ id }) => id === undefined) ? 1 : 0;
  });
}

type Dropped = NonNullable<RepeatedRuns['dropped']>[number];

interface RetriedRun {
  readonly of: string;
  readonly job: string;
  readonly id?: string;
  readonly repeated?: true;
  readonly problem?: { readonly detail?: string };
}
