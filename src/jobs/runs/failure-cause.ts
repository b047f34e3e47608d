/**
 * Describes why a run failed, from its reason and its output. `apply` still calls this at feature level 17
 * (`level-17-errors.ts`), so this file and those that it imports must keep their results until that gate is deleted.
 */

import { type ReasonCode, WARNING_PREFIX } from '../execution.ts';
import { describeEnding } from './describe-outcome.ts';
import { plainErrorLine, structuredErrorLine } from './error-line.ts';
import { readLogRecord } from './log-record.ts';
import { missingCommand, NOT_FOUND_STATUS } from './missing-command.ts';

export interface FailedAttempt {
  readonly state: string;
  readonly reason: string;
  readonly reasonCode?: ReasonCode | undefined;
  readonly exitCode: number | null;
  readonly signal: string | null;
  readonly outputTail: string;
}

export interface FailureCause {
  /** How the run ended, such as `exit code 1`, or the error that its handler threw. */
  readonly ending: string;
  /** The ending, followed by a line of output if the ending is only an exit status. */
  readonly error: string;
  /** That line of output, at full length. */
  readonly line?: string;
  /** The error at full length, if it was read from JSON, logfmt or make's output, or replaces a summary. */
  readonly message?: string;
}

const WARNING_LINES = new RegExp(`^${WARNING_PREFIX}.*`, 'gm');

export const ERROR_LENGTH_MAX = 200;
const RECORD_LENGTH_MAX = 4_096;

type EndedRun = Pick<FailedAttempt, 'state' | 'reason'>;

/** How the run ended, in one line and without its output. `attempt` decided the run; a missed run may have none. */
export function failureEnding(run: EndedRun, attempt: Omit<FailedAttempt, 'outputTail'> | undefined): string {
  if (run.state === 'missed' || attempt === undefined)
    return run.reason === '' ? run.state : `${run.state}: ${run.reason}`;
  const { state: outcome, reason, reasonCode, exitCode, signal } = attempt;
  const ending = describeEnding({ outcome, reason, reason_code: reasonCode, exit_code: exitCode, signal });
  return ending.trim().split('\n', 1).join();
}

export function failureCause(run: EndedRun, attempt: FailedAttempt | undefined): FailureCause {
  const first = failureEnding(run, attempt);
  if (run.state === 'missed' || attempt === undefined) return { ending: first, error: first };
  const { state: outcome, exitCode } = attempt;
  const ending = first.slice(0, ERROR_LENGTH_MAX);
  if (ending !== `exit code ${exitCode}` && ending !== outcome && ending !== 'not started') {
    const message = readLogRecord(first.slice(0, RECORD_LENGTH_MAX))?.text;
    return { ending, error: ending, ...(message && { message }) };
  }
  const outputTail = attempt.outputTail.replace(WARNING_LINES, '');
  const plain = plainErrorLine(outputTail);
  const line = notFoundLine(attempt) ?? structuredErrorLine(outputTail);
  const message = line === '' ? ending : `${ending}: ${line}`;
  return {
    ending,
    error: message.slice(0, ERROR_LENGTH_MAX),
    ...(line && { line }),
    ...(line !== plain && { message }),
  };
}

/** The node's own diagnosis of an existing script is more exact than the shell's "not found". */
function notFoundLine({ exitCode, outputTail }: FailedAttempt): string | undefined {
  if (exitCode !== NOT_FOUND_STATUS || /^carillon: \S+ (?:needs|has Windows) /m.test(outputTail)) return undefined;
  const command = missingCommand(outputTail);
  return command && `${command} was not found`;
}
