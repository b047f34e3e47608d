/** `carillon run logs` and `job logs`: print or stream a run's output. */
import type { Command } from 'commander';
import type { LogEvent } from '../../../api/request.ts';
import { gapText, OutputLines } from '../../../api/runs/output-text.ts';
import { parseExactly } from '../../../base/json/json-parts.ts';
import { resumableEvents } from '../../../client/retry.ts';
import { isFinished } from '../../../jobs/run.ts';
import { exitCodeOfRun } from '../../exit-codes.ts';
import { type ClientFlags, definedFields, itemsOf, type Session, sessionAction } from '../common/session.ts';
import { escapeControls, printJobOutput } from '../common/terminal.ts';
import { endText, printFinishedRun, resultLine, runEndText } from './finished-run.ts';
import { waitUntilFinished } from './wait.ts';
import { noteSilence } from './waiting-notes.ts';

interface LogsFlags extends ClientFlags {
  readonly follow?: boolean;
  readonly node?: string;
}

export function addRunLogs(run: Command): void {
  const logs = run
    .command('logs')
    .description("show a run's output")
    .argument('<run>', 'run ID, as printed by carillon job run --no-wait');
  sessionAction<LogsFlags>(withLogsFlags(logs), (session, flags, id) => showLogs(session, id, flags));
}

export function addJobLogs(job: Command): void {
  const logs = job.command('logs').description("show the output of a job's latest run").argument('<name>', 'job name');
  sessionAction<LogsFlags>(withLogsFlags(logs), async (session, flags, name) => {
    const [newest] = itemsOf(await session.ask({ operation: 'runs', name, query: { _end: '1' } }));
    if (newest !== undefined) return showLogs(session, newest.id, flags);
    session.note(`job ${name} has not run yet; to run it: carillon job run ${name}${session.where}`);
    return 0;
  });
}

function withLogsFlags(command: Command): Command {
  return command
    .option('-f, --follow', 'stream the output until the run finishes')
    .option('--node <name>', 'show only the output from this node');
}

async function showLogs(
  session: Session,
  id: string,
  { follow, node }: LogsFlags,
  printer = new LogPrinter(follow === true),
): Promise<number> {
  const query = definedFields({ follow: follow === true ? 'true' : undefined, node });
  const onEvent = noteSilence(session, id);
  for await (const { text } of resumableEvents(session, { operation: 'logs', id, query })) {
    // Over NATS, keep-alives arrive as `waiting` events.
    if (!text.startsWith('{"type":"waiting"')) onEvent();
    if (session.isJson) await write(process.stdout, escapeControls(`${text}\n`));
    else {
      const { output, errorOutput = '', note } = printer.print(parseExactly(text) as LogEvent);
      await write(process.stdout, output);
      await write(process.stderr, errorOutput + escapeControls(note));
    }
    // The pipe was closed, as by `| head`.
    if (!process.stdout.writable) break;
  }
  return 0;
}

/** Streams a run's output and returns its exit code. Throws after `timeout`. */
export async function watchRun(session: Session, id: string, timeout?: string): Promise<number> {
  const printer = new LogPrinter(true);
  // Ignore a failed stream (for example, if the run is on too many nodes): the finished run is then printed below.
  const shown = showLogs(session, id, { follow: true }, printer).catch(() => undefined);
  const { run } = await waitUntilFinished(session, id, timeout);
  await shown;
  if (!printer.hasPrinted && !session.isJson) printFinishedRun(run);
  return exitCodeOfRun(run.state, run.executions ?? []);
}

/** Waits for the write to complete, so that a slow reader causes backpressure rather than buffering. */
function write(stream: NodeJS.WriteStream, text: string): Promise<void> {
  return text === '' ? Promise.resolve() : new Promise((resolve) => printJobOutput(text, stream, () => resolve()));
}

export interface Printed {
  readonly output: string;
  /** The job's own stderr. */
  readonly errorOutput?: string;
  /** For stderr. */
  readonly note: string;
}

const NOTHING: Printed = { output: '', note: '' };

class LogPrinter {
  hasPrinted = false;
  readonly #isFollowing: boolean;
  #lines = new OutputLines(false);
  /** Used for jobs that keep stdout and stderr separate. */
  #errorLines = new OutputLines(false);

  constructor(isFollowing: boolean) {
    this.#isFollowing = isFollowing;
  }

  print(event: LogEvent): Printed {
    const isKnown = this.hasPrinted;
    this.hasPrinted ||= event.type !== 'run' && event.type !== 'end';
    switch (event.type) {
      case 'run':
        this.#lines = new OutputLines(event.run.targets > 1);
        this.#errorLines = new OutputLines(event.run.targets > 1);
        return NOTHING;
      case 'output':
        if (event.stream === 'err') return { output: '', errorOutput: this.#errorLines.take(event), note: '' };
        return { output: this.#lines.take(event), note: '' };
      case 'gap':
        return {
          output: this.#lines.rest(event),
          errorOutput: this.#errorLines.rest(event),
          note: `${event.node_name}: ${gapText(event)}\n`,
        };
      case 'execution-ended':
        return {
          output: this.#lines.rest(event) + this.#resultText(event),
          errorOutput: this.#errorLines.rest(event),
          note: endText(event),
        };
      case 'end':
        // If the stream of a followed run ends without a final state, retention has deleted the run.
        if (isKnown || (this.#isFollowing && !isFinished(event.run.state)))
          return { output: this.#lineEnd(), note: '' };
        this.hasPrinted = true;
        return { output: '', note: runEndText(event.run) };
      default:
        // An event type from a newer server.
        return NOTHING;
    }
  }

  /** Ends the last line on a terminal, so that the prompt does not overwrite it. */
  #lineEnd(): string {
    return process.stdout.isTTY === true ? this.#lines.take({ execution: '', node_name: '', text: '' }) : '';
  }

  /** Formats the result on its own line. */
  #resultText({ node_name, result }: Extract<LogEvent, { readonly type: 'execution-ended' }>): string {
    if (result === null) return '';
    return this.#lines.take({ execution: '', node_name, text: resultLine(result) });
  }
}
