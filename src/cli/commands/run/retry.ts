import type { Command } from 'commander';
import type { RepeatedRuns } from '../../../api/runs/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { parseReply, type SendRequest } from '../../../client/client.ts';
import { fetchPages } from '../../../client/pagination.ts';
import {
  addPayloadFlags,
  overridesOf,
  type PayloadFlags,
  payloadFor,
  withPayloadFile,
} from '../common/override-flags.ts';
import { collect, forEachItem, noteMore, type Session, sessionAction, wholeNumber } from '../common/session.ts';
import { type ListFlags, listQuery } from './list.ts';

const LIMIT = '100';

export function addRunRetry(run: Command): void {
  const retry = run
    .command('retry')
    .alias('again')
    .description(
      'retry failed or missed runs, each at most once: by ID, optionally with another payload or inputs, or by filter',
    )
    .argument('[run...]', 'IDs of failed, missed or cancelled runs; default: the runs that match the filters');
  addPayloadFlags(retry)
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
A retry keeps the run's keys and options, and whatever --payload and --input do not replace.
A run that is still retrying is edited in place, and its backoff ends.
With filters, exits with status 1 if a run was refused, or if retention has dropped failed runs of the period.
carillon queue retry has no limit.

Examples:
  carillon run retry "$RUN" --payload '{"customer": 7}'
  carillon run retry --job remind --since 1h`,
    );
  sessionAction<ListFlags & PayloadFlags>(retry, async (session, flags, ...ids) => {
    if (ids.length !== 1 && (flags.payload ?? flags.payloadFile ?? flags.input) !== undefined)
      throw new CodedError('invalid', '--payload, --payload-file and --input require exactly one run ID');
    if (ids.length === 0) return retryMatching(session, flags);
    if (Object.keys(listQuery(flags)).length > 0 || flags.limit !== undefined)
      throw new CodedError('invalid', 'specify either run IDs or filters');
    return forEachItem(session, ids, (id) => retryOne(session, id, withPayloadFile(flags)));
  });
}

async function retryOne({ ask, isJson, print, warn }: Session, id: string, flags: PayloadFlags): Promise<void> {
  const payload = flags.payload === undefined ? undefined : payloadFor(await executorOf(ask, id), flags, warn);
  const reply = await ask({ operation: 'run-retry', id, ...overridesOf({ ...flags, payload }) });
  print(isJson ? `${reply.text}\n` : outcomeText(parseReply(reply) as unknown as RetriedRun));
}

async function executorOf(ask: SendRequest, id: string): Promise<string> {
  const name = String(parseReply(await ask({ operation: 'run-get', id }))['job']);
  return String(parseReply(await ask({ operation: 'get', name }))['executor']);
}

function outcomeText({ of, job, id, repeated, problem }: RetriedRun): string {
  if (id === undefined) return `${of} of ${job} refused: ${problem?.detail}\n`;
  if (id === of) return `${of} of ${job} is edited, and its next attempt is due now\n`;
  return `${of} of ${job} ${repeated === true ? 'was already' : 'is'} retried as ${id}\n`;
}

async function retryMatching(session: Session, flags: ListFlags): Promise<number> {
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
  else session.print(runs.map(outcomeText).join(''));
  for (const { job, count, until } of dropped.values()) {
    const lost = `job ${job} has dropped ${pluralize(count, 'failed run')}, the last from ${until}`;
    session.warn(`${lost}, which cannot be retried; see its keep_failures and keep_runs`);
  }
  const all = `carillon queue retry ${flags.job ?? 'JOB'} --all${session.where}`;
  if (next !== null)
    noteMore(session, `there may be more: repeat the command with a higher --limit, or use ${all}`, flags.limit);
  return dropped.size > 0 || runs.some(({ id }) => id === undefined) ? 1 : 0;
}

type Dropped = NonNullable<RepeatedRuns['dropped']>[number];

interface RetriedRun {
  readonly of: string;
  readonly job: string;
  readonly id?: string;
  readonly repeated?: true;
  readonly problem?: { readonly detail?: string };
}
