import type { Command } from 'commander';
import type { RepeatedRuns } from '../../../api/runs/schemas.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { parseReply, type SendRequest } from '../../../client/client.ts';
import { everyItem, fetchPages } from '../../../client/pagination.ts';
import { collect, type Session, sessionAction, wholeNumber } from '../common/session.ts';
import { type ListFlags, listQuery } from './list.ts';

const LIMIT = '100';
/** Older runs that are searched for one that still needs a retry. */
const SEARCHED_MAX = 10_000;
const FAILED = 'failed,partially-failed,missed';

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
Exits with status 1 if a run was refused, if retention has dropped failed runs of the period, or if the default
limit leaves some. carillon queue retry has no limit.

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
    const hasMore = next !== null && (await hasUnretried(session, query, next));
    const all = `carillon queue retry ${flags.job ?? 'JOB'} --all${session.where}`;
    if (hasMore) session.note(`there may be more failed runs: repeat the command with a higher --limit, or use ${all}`);
    const isIncomplete = dropped.size > 0 || (hasMore && flags.limit === undefined);
    return isIncomplete || runs.some(({ id }) => id === undefined) ? 1 : 0;
  });
}

/** Whether a run after `cursor` still needs a retry. True if the search ends without an answer. */
async function hasUnretried(
  session: Session,
  query: Readonly<Record<string, string>>,
  cursor: string,
): Promise<boolean> {
  let searched = 0;
  for await (const run of everyItem(session, { operation: 'run-list', query: { ...query, state: FAILED, cursor } }))
    if ((run['retried_as'] === undefined && run['discarded'] !== true) || ++searched > SEARCHED_MAX) return true;
  return false;
}

type Dropped = NonNullable<RepeatedRuns['dropped']>[number];

interface RetriedRun {
  readonly of: string;
  readonly job: string;
  readonly id?: string;
  readonly repeated?: true;
  readonly problem?: { readonly detail?: string };
}
