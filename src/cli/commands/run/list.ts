import type { Command } from 'commander';
import { type JsonOut, writeJson } from '../../../api/json.ts';
import type { Execution, ListedRun, OmittedRuns, WholeRun } from '../../../api/runs/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { parseExactly } from '../../../base/json/json-parts.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { parseReply } from '../../../client/client.ts';
import { progressText } from '../../../jobs/runs/progress.ts';
import { attributesOf } from '../../../jobs/runs/run-attributes.ts';
import { describeRepair } from '../../../jobs/runs/work-state.ts';
import { duration, namesText, oneLine, relativeTime, table, tableWithAttributes } from '../common/output.ts';
import { fetchPages } from '../common/pages.ts';
import { withProgress } from '../common/scan-progress.ts';
import {
  addSelectorFlags,
  hasFilterBeyond,
  noteNoMatch,
  type Query,
  selectorQuery,
  stateQuery,
} from '../common/selector-flags.ts';
import {
  answerOf,
  cellText,
  definedFields,
  itemsOf,
  noteMore,
  type Session,
  sessionAction,
  wholeNumber,
} from '../common/session.ts';
import { didYouMean } from '../common/suggestions.ts';
import type { Ask } from '../common/typed-calls.ts';
import { exportRuns, type ListFlags } from './export.ts';
import { resultLine } from './finished-run.ts';
import { nextTryText } from './waiting-notes.ts';

const LIMIT = '20';
const NODES_SHOWN_MAX = 3;

export function addRunList(run: Command): void {
  const list = run
    .command('list')
    .description('list the runs of all jobs: active runs first, then finished ones, newest first')
    .option('--active', 'show only pending and running runs')
    .option(
      '--delayed',
      'show delayed runs, soonest first, and runs waiting for their concurrency key, which --phase delayed omits',
    )
    .option('--failed', 'show only runs that were missed or failed on at least one node');
  addSelectorFlags(list)
    .option('--limit <n>', `maximum number of runs (default: ${LIMIT}; with --format, all)`)
    .option('--offset <n>', 'skip the first n runs, and show the total')
    .option(
      '--order <order>',
      'newest, oldest or queue (default with --offset): running, waiting, delayed, then finished runs',
    )
    .option('--format <format>', 'export all matching runs, job by job, as csv or jsonl (JSON lines)')
    .option('--payloads', 'with --format or --json, include whole payloads and headers')
    .addHelpText(
      'after',
      '\nWith a filter other than --job, --label, --node, --key or --since, runs are listed job by job, including delayed ones.\n--phase waiting lists them in the order in which they will start.\n\nExamples:\n  carillon run list --active\n  carillon run list --failed --since 1h\n  carillon run list --header x-request-id=4f2a\n  carillon run list --since 30d --format csv > runs.csv',
    );
  sessionAction<ListFlags>(list, async (session, flags) => {
    const { ask, isJson, print } = session;
    if (flags.format !== undefined) {
      await exportRuns(session, flags);
      return 0;
    }
    if (flags.payloads && !isJson)
      throw new CodedError('invalid', '--payloads requires --json or --format (csv or jsonl)');
    const extra = flags.payloads && { payloads: 'true' };
    const limit = wholeNumber('--limit', flags.limit ?? LIMIT);
    if ((flags.offset ?? flags.order) !== undefined) {
      await printPage(session, flags, { ...extra, limit: String(limit) });
      return 0;
    }
    // Only `run-list` has the newest runs of all jobs first, but it knows fewer filters.
    const isScan = hasFilterBeyond(flags, 'since', 'job', 'node', 'key', 'label');
    let omitted: OmittedRuns | undefined;
    const askList: Ask = async (call) => {
      const reply = await ask(call);
      omitted ??= (parseReply(reply) as { omitted?: OmittedRuns }).omitted;
      return reply;
    };
    const { items, next, text } = isScan
      ? await withProgress(session, (ask) =>
          fetchPages({ ask }, { operation: 'run-find', query: { ...selectorQuery(flags), ...extra } }, limit),
        )
      : await fetchPages({ ask: askList }, { operation: 'run-list', query: { ...stateQuery(flags), ...extra } }, limit);
    print(isJson ? `${text}\n` : runTable(items, Date.now()));
    if (!isJson && items.length === 0 && flags.node !== undefined) print(await unknownNodeText(ask, flags.node));
    if (!isJson && items.length === 0) noteNoMatch(session, flags);
    if (omitted !== undefined) session.note(omittedText(omitted));
    const remedy = extra ? '--format jsonl exports all runs' : 'older runs were not searched; use --job to find them';
    const hint = items.length < limit ? remedy : '--limit shows them';
    if (next !== null) noteMore(session, `there may be more: ${hint}`, flags.limit);
    return 0;
  });
}

async function printPage(session: Session, flags: ListFlags, fields: Query): Promise<void> {
  const offset = wholeNumber('--offset', flags.offset ?? '0');
  const query = {
    ...selectorQuery(flags),
    ...fields,
    ...definedFields({ offset: String(offset), order: flags.order }),
  };
  const reply = await withProgress(session, (ask) => ask({ operation: 'run-page', query }));
  const { items, total } = answerOf(reply);
  session.print(session.isJson ? `${reply.text}\n` : runTable(items, Date.now()));
  if (session.isJson) return;
  const end = offset + items.length;
  if (total === 0) noteNoMatch(session, flags);
  else if (items.length === 0) session.note(`the list has only ${pluralize(total, 'run')}`);
  else
    session.note(
      `runs ${offset + 1} to ${end} of ${total}${end < total ? `; --offset ${end} shows the next ones` : ''}`,
    );
}

/** A bulk action with the same flags selects these runs too. */
function omittedText({ count, behind_key: behind }: OmittedRuns): string {
  const keyed = behind === 0 ? '' : ` (${behind} behind a concurrency key)`;
  return `${pluralize(count, 'delayed run')} ${count === 1 ? 'is' : 'are'} omitted${keyed}: use --delayed, or --phase active for all that carillon run cancel would select`;
}

async function unknownNodeText(ask: Ask, node: string): Promise<string> {
  const reply = await ask({ operation: 'members' }).catch(() => undefined);
  if (reply === undefined) return '';
  const names = itemsOf(reply).map((member) => member.Name);
  return names.includes(node) ? '' : `there is no node '${node}'${didYouMean(node, names)}\n`;
}

function runTable(runs: readonly ListedRun[], nowMs: number): string {
  const hasRepairs = runs.some(({ repair, discarded }) => repair?.run ?? repair?.backfill ?? discarded);
  const rows = runs.map((run) => [
    cellText(run.id),
    cellText(run.job),
    stateText(run, nowMs),
    run.schedule === undefined ? cellText(run.cause) : `schedule ${run.schedule}`,
    run.nodes.length === 0 ? '-' : namesText(run.nodes, NODES_SHOWN_MAX),
    relativeTime(run.started_at ?? run.begins_at ?? run.created_at, nowMs),
    typeof run.took_ms === 'number' ? duration(run.took_ms) : '-',
    ...(hasRepairs ? [run.repair ? describeRepair(run.repair) : '-'] : []),
  ]);
  return tableWithAttributes(
    runs,
    'JOB',
    ['RUN', 'JOB', 'STATE', 'CAUSE', 'NODES', 'WHEN', 'TOOK', ...(hasRepairs ? ['REPAIR'] : [])],
    rows,
    'no runs',
  );
}

function stateText(run: ListedRun, nowMs: number): string {
  // A run behind its concurrency key is stored as `delayed: overlap`, but queues count it as waiting.
  if (run.state === 'delayed' && ['concurrency_key', 'rate'].includes(cellText(run.blocked_by)))
    return `waiting: ${run.blocked_by}`;
  const [state, reason] = [cellText(run.state), cellText(run.reason)];
  return nextTryText(run, nowMs) ?? (reason === '-' ? state : `${state}: ${reason}`);
}

export function addRunShow(run: Command): void {
  const show = run
    .command('show')
    .description('show a run with its payload, attempts, progress and result')
    .argument('<run>', 'run ID, as shown by carillon run list');
  sessionAction(show, async (session, _flags, id = '') => {
    const reply = await session.ask({ operation: 'run-get', id });
    session.print(session.isJson ? `${reply.text}\n` : runText(answerOf(reply, parseExactly), Date.now()));
    return 0;
  });
}

export function runText(run: WholeRun, nowMs: number): string {
  const { id, job, state, why = retryText(run, nowMs) ?? run.reason, executions } = run;
  const rows = executions.map((execution) => [
    execution.node_name,
    cellText(execution.attempt),
    relativeTime(execution.started_at, nowMs),
    stateOf(execution),
  ]);
  const results = executions.flatMap(({ result }) => (result === null ? [] : [resultLine(result)]));
  const attempts = rows.length === 0 ? '' : `\n${table(['NODE', 'ATTEMPT', 'STARTED', 'STATE'], rows, '')}`;
  const retried = run.retried_as === undefined ? '' : `retried as ${run.retried_as}\n`;
  const repair = run.repair && (run.repair.run ?? run.repair.backfill) ? `${describeRepair(run.repair)}\n` : '';
  const updated = run.updated_by === undefined ? '' : `updated by ${run.updated_by}\n`;
  const workflow = run.workflow === undefined ? '' : `workflow run ${run.workflow}, logical time ${run.logical_time}\n`;
  const payload = jsonLine('payload', run.payload) + jsonLine('checkpoint', run.checkpoint);
  return `run ${id} of ${job}: ${state}${why === '' ? '' : `: ${why}`}\n${retried}${repair}${workflow}${updated}${eventLines(run)}${optionLines(run)}${payload}${attempts}${results.join('')}`;
}

function jsonLine(label: string, value: unknown): string {
  return value === undefined ? '' : `${label} ${oneLine(writeJson(value as JsonOut))}\n`;
}

/** A run stays `running` between attempts, such as after a snooze or a worker's shutdown. */
function retryText({ next_try_at, blocked_by: blocker }: WholeRun, nowMs: number): string | undefined {
  const text = nextTryText({ next_try_at }, nowMs);
  return text === undefined || !blocker || blocker === 'backoff' ? text : `${text}, blocked by ${blocker}`;
}

function stateOf({ outcome, reason, progress }: Execution): string {
  if (outcome === null) return progress === undefined ? 'runs' : `runs, ${progressText(progress)}`;
  const ending = reason === '' ? outcome : `${outcome}: ${reason}`;
  return progress === undefined ? ending : `${ending} (last progress: ${progressText(progress)})`;
}

function optionLines(run: WholeRun): string {
  const { headers, attempt_timeout: timeout, retries, retry, start_within, expires_in, expires_at } = run;
  const policy =
    retry &&
    Object.entries(retry)
      .map(([part, value]) => `${part}=${value}`)
      .join(' ');
  const options = {
    ...attributesOf(run),
    headers: headers && oneLine(writeJson(headers as JsonOut)),
    'attempt timeout': timeout,
    retries,
    retry: policy,
    'start within': start_within,
    'expires in': expires_in && `${expires_in}, at ${expires_at}`,
  };
  return Object.entries(options)
    .map(([name, value]) => (value === undefined ? '' : `${name} ${cellText(value)}\n`))
    .join('');
}

function eventLines({ event, stored_payload: stored }: Pick<WholeRun, 'event' | 'stored_payload'>): string {
  const events = stored?.events === undefined ? '' : `, events: ${stored.events}`;
  return `${event === undefined ? '' : `event ${event}\n`}${stored === undefined ? '' : `payload of ${stored.bytes} bytes${events}\n`}`;
}
