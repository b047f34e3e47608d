/** `carillon queue failures`, `retry` and `discard`, which share their filters. */

import type { Command } from 'commander';
import type {
  DiscardedFailures,
  FailureGroup,
  KeptFailure,
  KeptFailures,
  RetriedFailures,
  RetryingRuns,
} from '../../../api/failures/schemas.ts';
import type { ListedRun } from '../../../api/runs/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import type { ClientCall } from '../../../client/client.ts';
import { settleFailures } from '../../../client/failures.ts';
import { retrying } from '../../../client/retry.ts';
import { SAMPLE_MAX } from '../../../client/scans.ts';
import { FAILURE_FIELDS, flagOfField } from '../../../jobs/runs/selector-fields.ts';
import { AS_SCHEDULED, DRY_RUN, previewOfList, printPreview, retryQuery } from '../common/bulk-action.ts';
import { oneLine, relativeTime, tableWithAttributes } from '../common/output.ts';
import { everyItem } from '../common/pages.ts';
import { notingResolvedEnds } from '../common/resolved-ends.ts';
import { type FlagsOf, type Query, queryOf } from '../common/selector-flags.ts';
import { answerOf, type ClientFlags, cellText, type Session, sessionAction } from '../common/session.ts';
import type { Ask } from '../common/typed-calls.ts';

interface FailureFlags extends ClientFlags, FlagsOf<keyof typeof FAILURE_FIELDS> {
  readonly all?: boolean;
  readonly dryRun?: boolean;
  readonly asScheduled?: boolean;
  readonly limit?: string;
}

const LISTED = '10';

export function addQueueFailures(queue: Command): void {
  const failures = withFilters(
    queue,
    'failures',
    'list the failed runs that a job keeps, and its retrying runs, grouped by error',
  )
    .option('--limit <n>', `number of runs to list, newest first (default: ${LISTED})`)
    .addHelpText('after', '\nExamples:\n  carillon queue failures mail\n  carillon queue failures mail --since 1h');
  sessionAction<FailureFlags>(failures, async (session, flags, name = '') => {
    const query = { ...filterQuery(flags), limit: flags.limit ?? LISTED };
    const reply = await session.ask({ operation: 'queue-failures', name, query });
    const found = answerOf(reply);
    const retries = answerOf(await session.ask({ operation: 'queue-retrying', name, query }));
    if (session.isJson) session.print(`${JSON.stringify({ ...found, retrying: retries })}\n`);
    else if (found.count === 0 && retries.count > 0) session.print(retryingText(retries).trimStart());
    else session.print(`${failuresText(found)}${retryingText(retries)}`);
    if (!session.isJson) for (const note of dropNotes(found)) session.note(note);
    if (!session.isJson && Object.keys(filterQuery(flags)).length === 0) await noteOtherFailures(session, found);
    return 0;
  });

  const retry = withFilters(queue, 'retry', 'retry failed runs with their payloads and keys, oldest first')
    .option('--all', 'all failed runs that the job keeps')
    .option(...DRY_RUN)
    .option(...AS_SCHEDULED)
    .addHelpText('after', `\nExits with status 1 if a matching run was not retried.${example('retry')}`);
  sessionAction<FailureFlags>(retry, async (session, flags, name = '') => {
    if (flags.dryRun) return preview(session, 'retry', name, flags);
    const describe = ({ retried }: RetriedFailures): string => `retried ${pluralize(retried, 'failed run')}`;
    const total = await settle(session, selection('queue-retry', name, flags), describe);
    const { run, retried, skipped, skipped_because: why } = total;
    if (run !== undefined && !session.isJson) session.print(`${retried === 0 ? 'already ' : ''}retried as ${run}\n`);
    if (skipped > 0) session.warn(`skipped ${pluralize(skipped, 'failed run')}; for example, ${oneLine(why ?? '')}`);
    return skipped > 0 || total.next !== null ? 1 : 0;
  });

  const discard = withFilters(queue, 'discard', 'discard failed runs, so that they are not retried')
    .option('--all', 'all failed runs that the job keeps')
    .option(...DRY_RUN)
    .addHelpText('after', example('discard'));
  sessionAction<FailureFlags>(discard, async (session, flags, name = '') => {
    if (flags.dryRun) return preview(session, 'discard', name, flags);
    const describe = ({ discarded }: DiscardedFailures): string => `discarded ${pluralize(discarded, 'failed run')}`;
    const { next } = await settle(session, selection('queue-discard', name, flags), describe);
    return next === null ? 0 : 1;
  });
}

/** Of the newest failed runs, more are open than the job keeps, or one is open and newer than a listed one. */
async function noteOtherFailures(session: Session, { job, count, items }: KeptFailures): Promise<void> {
  const query = { job, state: 'failed,partially-failed,missed', limit: '100' };
  const reply = await session.ask({ operation: 'run-list', query }).catch(() => undefined);
  const runs = reply === undefined ? [] : answerOf(reply).items;
  const open = runs.filter(({ repair }) => repair?.state === 'owed' && repair.run === undefined);
  const sinceMs = count > items.length ? Date.parse(items.at(-1)?.failed_at ?? '') : 0;
  const isUnlisted = open.some(
    ({ id, finished_at: at }) => Date.parse(at ?? '') > sinceMs && !items.some(({ run }) => run === id),
  );
  if (isUnlisted || open.length > count)
    session.note(
      `job ${job} has open failures that it does not keep, such as runs without a payload: see carillon run failures${session.where}, or carillon run list --failed --job ${job}${session.where}`,
    );
}

function withFilters(queue: Command, name: string, description: string): Command {
  const command = queue.command(name).description(description).argument('<name>', 'job name');
  for (const [field, { argument, help }] of Object.entries(FAILURE_FIELDS))
    command.option(`${flagOfField(field)} <${argument}>`, help);
  return command;
}

function example(command: string): string {
  return `\nExamples:\n  carillon queue ${command} mail --since 1h\n  carillon queue ${command} mail --all`;
}

function filterQuery(flags: FailureFlags): Query {
  const query = queryOf(flags, FAILURE_FIELDS);
  const [empty] = Object.entries(query).find(([, value]) => value === '') ?? [];
  if (empty !== undefined) throw new CodedError('invalid', `--${empty} is empty`);
  return query;
}

function selection(operation: 'queue-retry' | 'queue-discard', name: string, flags: FailureFlags): ClientCall {
  const query = { ...filterQuery(flags), ...(flags.all === true ? { all: 'true' } : {}) };
  if (Object.keys(query).length > 0) return { operation, name, query: { ...query, ...retryQuery(flags) } };
  throw new CodedError(
    'invalid',
    'select failed runs with --group, --since, --until, --type, --key or --run, or pass --all',
  );
}

/** The list of kept failures takes the same filters as the action. */
async function preview(
  session: Session,
  action: 'retry' | 'discard',
  job: string,
  flags: FailureFlags,
): Promise<number> {
  if (flags.run !== undefined) throw new CodedError('invalid', '--dry-run and --run cannot be used together');
  const { all: _all, ...filter } = selection(`queue-${action}`, job, flags).query ?? {};
  const call = (fields: object) =>
    ({ operation: 'queue-failures', name: job, query: { ...filter, ...fields, consistent: 'true' } }) as const;
  const asRun = ({ run: id, failed_at, group: _group, ...failure }: KeptFailure): Partial<ListedRun> => ({
    id,
    job,
    finished_at: failed_at,
    ...failure,
  });
  async function* checked(): AsyncIterable<Partial<ListedRun>> {
    for await (const failure of everyItem(session, call({ check_retry: 'true' }))) yield asRun(failure);
  }
  if (action === 'retry') return printPreview(session, action, await previewOfList(checked()));
  const { count, items } = answerOf(await session.ask(call({ limit: String(SAMPLE_MAX) })));
  return printPreview(session, action, {
    matched: count,
    sample: items.map(asRun),
  });
}

async function settle<Answer extends RetriedFailures | DiscardedFailures>(
  session: Session,
  call: ClientCall,
  describe: (total: Answer) => string,
): Promise<Answer> {
  const ask: Ask = retrying(notingResolvedEnds(session), session.retryPolicy);
  const total = await settleFailures<Answer>(ask, call, (part) => session.note(`${describe(part)} so far`));
  const text = `${describe(total)}; job ${total.job} keeps ${pluralize(total.remaining, 'failed run')}`;
  session.print(`${session.isJson ? JSON.stringify(total) : text}\n`);
  if (total.problem !== undefined)
    session.warn(`stopped early: ${total.problem.detail}. Repeat the command to continue`);
  return total;
}

function groupsText(groups: readonly FailureGroup[], countHeading: string, ifEmpty: string): string {
  const nowMs = Date.now();
  const rows = groups.map(({ id, count, messages, has_more_messages: hasMore, last_at: at, error }) => {
    return [id, String(count), `${messages}${hasMore ? '+' : ''}`, relativeTime(at, nowMs), error];
  });
  return tableWithAttributes(groups, 'GROUP', ['GROUP', countHeading, 'MESSAGES', 'LAST', 'ERROR'], rows, ifEmpty);
}

function failuresText({ job, count, groups, items }: KeptFailures): string {
  const nowMs = Date.now();
  const byError = groupsText(groups, 'RUNS', `job ${job} keeps no matching failed runs`);
  if (items.length === 0) return byError;
  const rows = items.map(({ run, group, failed_at: at, key, concurrency_key: concurrencyKey, error }) => {
    return [run, group, relativeTime(at, nowMs), cellText(key ?? concurrencyKey), error];
  });
  const newest = tableWithAttributes(items, 'GROUP', ['RUN', 'GROUP', 'FAILED', 'KEY', 'ERROR'], rows, '');
  return `${byError}\n${newest}${count > items.length ? `and ${count - items.length} more\n` : ''}`;
}

function retryingText({ total, count, groups, items, is_cut: isCut }: RetryingRuns): string {
  const cut = isCut ? `only the newest of ${pluralize(total, 'retrying run')} were examined\n` : '';
  if (count === 0) return cut;
  const nowMs = Date.now();
  const rows = items.map(({ run, group, attempts, retry_at: at, key, concurrency_key: concurrencyKey, error }) => {
    return [run, group, String(attempts), relativeTime(at, nowMs), cellText(key ?? concurrencyKey), error];
  });
  const newest = tableWithAttributes(
    items,
    'GROUP',
    ['RUN', 'GROUP', 'ATTEMPTS', 'NEXT ATTEMPT', 'KEY', 'ERROR'],
    rows,
    '',
  );
  const more = count > items.length ? `and ${count - items.length} more\n` : '';
  return `\n${groupsText(groups, 'RETRYING', '')}\n${newest}${more}${cut}`;
}

function dropNotes({
  dropped,
  expired,
  dropped_results: results,
  evicted_payloads: payloads = 0,
}: KeptFailures): readonly string[] {
  const counts = [
    [dropped, 'failed run', 'dropped by keep_failures'],
    [expired, 'failed run', 'dropped by age (keep_failures_for)'],
    [results, 'result', 'dropped early by keep_results'],
    [payloads, 'failed run', 'payload evicted by the quota for large payloads'],
  ] as const;
  return counts.filter(([count]) => count > 0).map(([count, noun, why]) => `${why} so far: ${pluralize(count, noun)}`);
}
