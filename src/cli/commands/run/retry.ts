import type { Command } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import type { ItemOf } from '../../../client/typed-call.ts';
import { DEPRECATED_COMMANDS } from '../../deprecated-names.ts';
import {
  AS_SCHEDULED,
  addBulkFlags,
  type BulkFlags,
  bulkAction,
  DroppedFailures,
  hasBulkFlags,
  previewOfList,
  printPreview,
  retryQuery,
} from '../common/bulk-action.ts';
import { noteCancelledRepairs } from '../common/open-failures.ts';
import {
  addPayloadFlags,
  overridesOf,
  type PayloadFlags,
  payloadFor,
  withPayloadFile,
} from '../common/override-flags.ts';
import { everyItem, fetchPages } from '../common/pages.ts';
import { hasFilterBeyond, selectorQuery, stateQuery } from '../common/selector-flags.ts';
import { answerOf, forEachItem, noteMore, type Session, sessionAction, wholeNumber } from '../common/session.ts';
import type { Ask } from '../common/typed-calls.ts';
import { problemOf } from './wait.ts';

interface RetryFlags extends BulkFlags, PayloadFlags {
  readonly limit?: string;
  readonly fromStart?: boolean;
}

const LIMIT = '100';
const COUNTED_MAX = 10_000;

export function addRunRetry(run: Command): void {
  const retry = run
    .command('retry')
    .alias(DEPRECATED_COMMANDS['run retry'])
    .description(
      'retry failed or missed runs, each at most once: by ID, optionally with another payload or inputs, or by filter',
    )
    .argument('[run...]', 'IDs of failed, missed or cancelled runs; default: the runs that match the filters');
  addBulkFlags(addPayloadFlags(retry))
    .option(...AS_SCHEDULED)
    .option('--from-start', 'with run IDs: do not resume from the checkpoint')
    .option('--limit <n>', `maximum number of runs, newest first (default: ${LIMIT})`)
    .addHelpText(
      'after',
      `
A retry keeps the run's keys and options, and whatever --payload and --input do not replace.
It resumes from the run's checkpoint, unless the payload or inputs change or you pass --from-start.
A run that is still retrying is edited in place, and its backoff ends.
With filters, exits with status 1 if a run was refused, or if retention has dropped failed runs of the period.
--limit applies to --job, --label, --node and --since. With another filter or --all, every matching run is retried.

Examples:
  carillon run retry "$RUN" --payload '{"customer": 7}'
  carillon run retry --job remind --since 1h
  carillon run retry --header tenant=acme --dry-run`,
    );
  sessionAction<RetryFlags>(retry, async (session, flags, ...ids) => {
    if (ids.length !== 1 && (flags.payload ?? flags.payloadFile ?? flags.input) !== undefined)
      throw new CodedError('invalid', '--payload, --payload-file and --input require exactly one run ID');
    if (ids.length === 0 && flags.fromStart) throw new CodedError('invalid', '--from-start requires run IDs');
    if (ids.length === 0) {
      const exitCode = await retryMatching(session, flags);
      await noteCancelledRepairs(session, flags);
      return exitCode;
    }
    if (hasBulkFlags(flags) || flags.limit !== undefined)
      throw new CodedError('invalid', 'specify either run IDs or filters');
    return forEachItem(session, ids, (id) => retryOne(session, id, withPayloadFile(flags)));
  });
}

async function retryOne({ ask, isJson, print }: Session, id: string, flags: RetryFlags): Promise<void> {
  const payload = flags.payload === undefined ? undefined : payloadFor(await executorOf(ask, id), flags);
  const reply = await ask({
    operation: 'run-retry',
    id,
    query: { ...retryQuery(flags), ...(flags.fromStart && { from_start: 'true' }) },
    ...overridesOf({ ...flags, payload }),
  });
  print(isJson ? `${reply.text}\n` : outcomeText(answerOf(reply)));
}

async function executorOf(ask: Ask, id: string): Promise<string> {
  const { job: name } = answerOf(await ask({ operation: 'run-get', id }));
  return String(answerOf(await ask({ operation: 'get', name })).executor);
}

function outcomeText({ of, job, id, repeated, problem }: ItemOf<'run-again'>): string {
  if (id === undefined) return `${of} of ${job} refused: ${problemOf(problem).detail}\n`;
  if (id === of) return `${of} of ${job} is edited, and its next attempt is due now\n`;
  return `${of} of ${job} ${repeated === true ? 'was already' : 'is'} retried as ${id}\n`;
}

function retryMatching(session: Session, flags: RetryFlags): Promise<number> {
  if (!flags.all && !hasFilterBeyond(flags, 'job', 'label', 'node', 'since'))
    return (flags.dryRun ? previewNewest : retryNewest)(session, flags, wholeNumber('--limit', flags.limit ?? LIMIT));
  if (flags.limit === undefined) return bulkAction(session, 'retry', flags);
  throw new CodedError('invalid', '--limit can only be used with --job, --label, --node and --since');
}

/** Reads the same pages as `retryNewest`, so that the limit has the same effect. */
async function previewNewest(session: Session, flags: RetryFlags, limit: number): Promise<number> {
  const query = {
    ...stateQuery({ ...flags, failed: true }),
    ...retryQuery(flags),
    check_retry: 'true',
    consistent: 'true',
  };
  // The write returns no item for a discarded or superseded run.
  const isCounted = (run: ItemOf<'run-list'>): boolean =>
    !run.discarded && (run.retried_as !== undefined || run.retry_obstacle !== 'already-done');
  const { items, next } = await fetchPages(session, { operation: 'run-list', query }, limit, undefined, isCounted);
  const open = items.filter((run) => run.retried_as === undefined && !run.discarded);
  if (next !== null) noteMore(session, 'there may be more: raise --limit, or replace it with --all', flags.limit);
  if (next !== null) await noteOlder(session, flags, next);
  return printPreview(session, 'retry', await previewOfList(open));
}

/** Counts the runs beyond the default limit. The retries are stored by now, so an error must not fail the command. */
async function noteOlder(session: Session, flags: RetryFlags, cursor: string): Promise<void> {
  if (flags.limit !== undefined) return;
  const call = { operation: 'run-list', query: { ...stateQuery({ ...flags, failed: true }), cursor } } as const;
  let [read, count] = [0, 0];
  try {
    for await (const run of everyItem(session, call)) {
      if ((run.retried_as ?? run.discarded ?? run.repair?.run ?? run.repair?.backfill) === undefined) count += 1;
      if (++read === COUNTED_MAX) break;
    }
  } catch (error) {
    if (error instanceof CodedError) return;
    throw error;
  }
  if (count > 0)
    session.note(
      `the default limit omits ${read === COUNTED_MAX ? 'at least ' : ''}${pluralize(count, 'older run')}: add --all to retry them`,
    );
}

async function retryNewest(session: Session, flags: RetryFlags, limit: number): Promise<number> {
  const query = { ...selectorQuery(flags), ...retryQuery(flags) };
  const dropped = new DroppedFailures();
  const ask = dropped.watch(session.ask);
  const { items: runs, next, text } = await fetchPages({ ask }, { operation: 'run-again', query }, limit);
  if (session.isJson) session.print(`${text}\n`);
  else if (runs.length === 0) session.print('no run fits\n');
  else session.print(runs.map(outcomeText).join(''));
  const hasDropped = dropped.warn(session);
  const all = `carillon queue retry ${flags.job ?? 'JOB'} --all${session.where}`;
  if (next !== null)
    noteMore(session, `there may be more: repeat the command with a higher --limit, or use ${all}`, flags.limit);
  if (next !== null) await noteOlder(session, flags, next);
  return hasDropped || runs.some(({ id }) => id === undefined) ? 1 : 0;
}
