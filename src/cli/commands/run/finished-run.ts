/** Prints the output, result and outcome of a finished run. */

import { type JsonOut, writeJson } from '../../../api/json.ts';
import { type Ended, endingLine, withoutEndingLine } from '../../../api/runs/output-text.ts';
import { reasonCodeOf } from '../../../jobs/runs/reason-code.ts';
import { noRetrySuffix, redirectSuffix } from '../../../jobs/stored-wording.ts';
import { type EndedAttempt, lastAttempts } from '../../exit-codes.ts';
import { outputText } from '../common/output.ts';
import { cellText } from '../common/session.ts';
import { printError, printJobOutput } from '../common/terminal.ts';

export interface RunResponse extends RunEnd {
  readonly begins_at?: string;
  readonly workflow?: string;
  readonly executions?: readonly RunAttempt[];
}

interface RunAttempt extends EndedAttempt, AttemptEnd, WithOutput {}

/** Prints the job's output to stdout and everything else to stderr. */
export function printFinishedRun(run: RunResponse): void {
  const last = lastAttempts(run.executions ?? []);
  const shown = last.map((attempt) => ({ node: attempt.node_name, ...formatOutput(attempt) }));
  printJobOutput(outputText(shown.map(({ node, text }) => ({ node, output: text }))));
  for (const { node, cut } of shown) if (cut !== undefined) printError(`${node}: ${cut}\n`);
  explain(run, last);
}

function explain(run: RunResponse, last: readonly RunAttempt[]): void {
  for (const attempt of last) printError(endText(attempt));
  if (last.length === 0) printError(runEndText(run));
}

interface AttemptEnd {
  readonly node_name: string;
  readonly attempt: number;
  readonly outcome: string | null;
  readonly exit_code: number | null;
  readonly signal: string | null;
  readonly reason?: string;
  readonly reason_code?: string;
}

interface RunEnd {
  readonly id: string;
  readonly state: string;
  readonly reason?: string;
}

/** Describes how an attempt ended. Returns '' if a first attempt succeeded and has no `reason` to report. */
export function endText(execution: AttemptEnd): string {
  const { node_name: node, attempt, outcome, exit_code: exitCode, signal, reason = '' } = execution;
  if (outcome === 'succeeded') {
    const tries = attempt > 1 ? ` at attempt ${attempt}` : '';
    return tries + reason === '' ? '' : `${node}: succeeded${tries}${reason === '' ? '' : `: ${reason}`}\n`;
  }
  const code = exitCode === null || exitCode === undefined ? '' : `, exit code ${exitCode}`;
  const signalled = cellText(signal) === '-' ? '' : `, ${signal}`;
  const which = attempt > 1 ? ` (attempt ${attempt})` : '';
  // Omit a reason that only repeats the exit code or signal.
  const reasonCode = reasonCodeOf({ outcome, reason, reasonCode: execution.reason_code });
  const why =
    reason === '' || reasonCode === 'exit-status' ? redirectSuffix(reason) + noRetrySuffix(reason) : `: ${reason}`;
  return `${node}: ${cellText(outcome)}${code}${signalled}${which}${why}\n`;
}

export function runEndText({ id, state, reason = '' }: RunEnd): string {
  return state === 'succeeded' ? '' : `run ${id}: ${state}${reason === '' ? '' : `: ${reason}`}\n`;
}

export interface WithOutput {
  readonly output?: unknown;
  readonly output_truncated?: unknown;
  readonly output_bytes?: unknown;
  readonly result?: unknown;
  readonly run?: unknown;
}

export interface FormattedOutput {
  /** The output, followed by a `result …` line if there is a result. */
  readonly text: string;
  /** A notice to print if the start of the output was truncated. */
  readonly cut: string | undefined;
  /** The failure reason as a separate line, or ''. */
  readonly ending: string;
}

export function formatOutput(execution: WithOutput & Ended): FormattedOutput {
  const output = withoutEndingLine(typeof execution.output === 'string' ? execution.output : '', execution);
  const isCut = execution.output_truncated === true;
  const kept = isCut ? fromLineStart(output) : output;
  return {
    text: withResult(kept, execution.result),
    cut: isCut
      ? `output cut: the last ${sizeOf(kept)} of ${Number(execution.output_bytes)} bytes; its node may keep more (keep_output): carillon run logs ${cellText(execution.run)}`
      : undefined,
    ending: endingLine(execution),
  };
}

/** Drops the partial first line of truncated output, unless it is the only line. */
function fromLineStart(text: string): string {
  const end = text.indexOf('\n');
  return end < 0 || end === text.length - 1 ? text : text.slice(end + 1);
}

function withResult(output: string, result: unknown): string {
  if (result === null || result === undefined) return output;
  const separator = output === '' || output.endsWith('\n') ? '' : '\n';
  return `${output}${separator}${resultLine(result)}`;
}

/** Formats a run's result. Parse it with `parseExactly` beforehand, so that large integers are not rounded. */
export function resultLine(result: unknown): string {
  return `result ${writeJson(result as JsonOut)}\n`;
}

/** Returns the size in bytes. U+FFFD counts as the one invalid byte it replaced, so as not to exceed the true size. */
function sizeOf(text: string): number {
  return Buffer.byteLength(text.replaceAll('\ufffd', '?'), 'utf8');
}
