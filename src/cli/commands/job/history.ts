/** `carillon job attempts` lists a job's attempts; `job fires` lists its scheduled times and their outcomes. */
import type { Command } from 'commander';
import type { Fire } from '../../../api/job-schemas.ts';
import type { Execution } from '../../../api/runs/schemas.ts';
import { parseExactly } from '../../../base/json/json-parts.ts';
import { DEPRECATED_COMMANDS } from '../../deprecated-names.ts';
import { duration, outputText, pastTime, relativeTime, table, zoneOfJob } from '../common/output.ts';
import { fetchList, fetchPages } from '../common/pages.ts';
import {
  answerOf,
  type ClientFlags,
  cellText,
  definedFields,
  itemsOf,
  noteMore,
  sessionAction,
  wholeNumber,
} from '../common/session.ts';
import { printError, printJobOutput } from '../common/terminal.ts';
import { formatOutput } from '../run/finished-run.ts';

/** How many runs to fetch to count the pending ones, which are listed first. This many fit in a NATS message. */
const RUNS_MAX = 1_000;

export function addHistoryCommands(job: Command): void {
  addExecutions(job);
  addFires(job);
}

function addExecutions(job: Command): void {
  const executions = job
    .command('attempts')
    .alias(DEPRECATED_COMMANDS['job attempts'])
    .description("list a job's attempts, newest first, or show one with its output")
    .argument('<name>', 'job name')
    .argument('[id]', 'execution ID')
    .option('--limit <n>', `maximum number of attempts (default: ${EXECUTIONS})`)
    .option('--output', "also show each attempt's output and result")
    .addHelpText(
      'after',
      '\nExamples:\n  carillon job attempts backup\n  carillon job attempts backup --limit 5 --output',
    );
  sessionAction<ExecutionsFlags>(executions, async (session, flags, name, id) => {
    const { ask, isJson, print } = session;
    if (id !== undefined) {
      const reply = await ask({ operation: 'execution', name, id });
      if (isJson) print(`${reply.text}\n`);
      else {
        const row = answerOf(reply, parseExactly);
        print(executionTable([row], await zoneOfJob(session, name)));
        printOutput(row, print);
      }
      return 0;
    }
    const hasOutput = flags.output === true || isJson;
    // The table does not show output, so do not fetch it.
    const query = hasOutput ? {} : { output_size_limit: '0' };
    const end = wholeNumber('--limit', flags.limit ?? EXECUTIONS);
    const reply = await fetchList(session, { operation: 'executions', name, query }, { end });
    const rows = itemsOf(reply, parseExactly);
    print(isJson ? `${reply.text}\n` : executionTable(rows, await zoneOfJob(session, name)));
    for (const row of hasOutput && !isJson ? rows : []) {
      print(`\n${cellText(row.id)}\n`);
      printOutput(row, print);
    }
    const total = Number(reply.header('X-Total-Count') ?? rows.length);
    if (total > rows.length) noteMore(session, `${rows.length} of ${total} attempts; --limit shows more`, flags.limit);
    if (!isJson) {
      const runs = itemsOf(await ask({ operation: 'runs', name, query: { _end: String(RUNS_MAX) } }));
      const pending = runs.filter(({ state }) => state === 'pending');
      const id = pending.at(-1)?.id;
      if (id !== undefined) {
        // It may have started, or even been removed, in the meantime.
        const reply = await ask({ operation: 'run-get', id }).catch(() => undefined);
        const oldest = reply && answerOf(reply);
        print(waitingText(pending.length, oldest?.state === 'pending' ? oldest.wait_phrase : undefined));
      }
    }
    return 0;
  });
}

const EXECUTIONS = '20';

interface ExecutionsFlags extends ClientFlags {
  readonly limit?: string;
  readonly output?: boolean;
}

/** Reports the number of pending runs, which the table omits because they have no attempts yet. */
function waitingText(runs: number, phrase?: string): string {
  const subject = runs === 1 ? '1 run waits' : `${runs} runs${runs === RUNS_MAX ? ' or more' : ''} wait`;
  return phrase === undefined ? `${subject}\n` : `${subject} ${phrase}\n`;
}

function executionTable(rows: readonly Execution[], zone: string | undefined): string {
  const nowMs = Date.now();
  const lines = rows.map((row) => [
    cellText(row.id),
    cellText(row.node_name),
    cellText(row.attempt),
    cellText(row.outcome ?? 'running'),
    cellText(row.exit_code ?? row.signal),
    relativeTime(row.started_at, nowMs, zone),
    took(row),
  ]);
  return table(['ID', 'NODE', 'ATTEMPT', 'OUTCOME', 'EXIT', 'STARTED', 'TOOK'], lines, 'no executions');
}

function took(row: Execution): string {
  const { started_at: started, finished_at: finished } = row;
  if (typeof started !== 'string' || typeof finished !== 'string' || finished.startsWith('0001-')) return '-';
  return duration(Math.max(0, Date.parse(finished) - Date.parse(started)));
}

function printOutput(row: Execution, print: (text: string) => void): void {
  const { text, cut, ending } = formatOutput(row);
  printJobOutput(outputText([{ node: cellText(row.node_name), output: text }]));
  print(ending);
  if (cut !== undefined) printError(`${cellText(row.id)}: ${cut}\n`);
  // Otherwise the empty output would suggest that the job prints nothing.
  if (cellText(row.outcome) === '-')
    printError(`${cellText(row.id)}: still running; its output is shown when it finishes\n`);
}

interface FiresFlags extends ClientFlags {
  readonly from?: string;
  readonly to?: string;
  readonly limit?: string;
}

function addFires(job: Command): void {
  const fires = job
    .command('fires')
    .description("list a job's scheduled times and their outcomes, newest first")
    .argument('<name>', 'job name')
    .option(
      '--from <time>',
      'start of the period: 24h (a day ago), 18:00 (job time zone) or RFC 3339 (default: 24 hours before --to)',
    )
    .option('--to <time>', 'end of the period, in the same formats (default: now)')
    .option('--limit <n>', `maximum number of entries (default: ${FIRES})`)
    .addHelpText('after', '\nExamples:\n  carillon job fires backup\n  carillon job fires backup --from 72h');
  sessionAction<FiresFlags>(fires, async (session, { from, to, limit }, name = '') => {
    const call = {
      operation: 'fires',
      name,
      query: definedFields({ from: from && pastTime('--from', from), to: to && pastTime('--to', to) }),
    } as const;
    const { items, next, text } = await fetchPages(session, call, wholeNumber('--limit', limit ?? FIRES));
    const none = `no fires in that time; for manual and dependent runs, see: carillon job attempts ${name}${session.where}`;
    if (session.isJson) session.print(`${text}\n`);
    else session.print(firesTable(items, await zoneOfJob(session, name), none));
    if (next !== null) noteMore(session, 'there are more; --to and --limit show them', limit);
    return 0;
  });
}

const FIRES = '50';

export function firesTable(items: readonly Fire[], zone: string | undefined, none: string): string {
  const nowMs = Date.now();
  const rows = items.map((item) => [
    relativeTime(item.scheduled_at ?? item.first, nowMs, zone),
    item.last === undefined || item.last === item.first ? '-' : relativeTime(item.last, nowMs, zone),
    cellText(item.count ?? 1),
    `${cellText(item.outcome)}${item.made_up === true ? ', made up' : ''}`,
    cellText(item.reason),
    typeof item.lateness_ms === 'number' ? duration(item.lateness_ms) : '-',
    cellText(item.run),
  ]);
  return table(['SCHEDULED', 'UNTIL', 'COUNT', 'OUTCOME', 'REASON', 'LATE', 'RUN'], rows, none);
}
