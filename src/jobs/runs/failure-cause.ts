/**
 * Describes why a run failed, and reduces the description to a pattern that failures with the same cause share.
 * Patterns are stored in the replicated state, so any change here needs a new feature level.
 */

import { type ReasonCode, WARNING_PREFIX } from '../execution.ts';
import { describeEnding } from './describe-outcome.ts';
import { plainErrorLine, structuredErrorLine } from './error-line.ts';
import { readLogRecord } from './log-record.ts';
import { missingCommand, NOT_FOUND_STATUS } from './missing-command.ts';
import { reasonCodeOf } from './reason-code.ts';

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

const LENGTH_MAX = 200;
const RECORD_LENGTH_MAX = 4_096;
const MESSAGE_LENGTH_MAX = 600;

/** `attempt` is the attempt that decided the run; a missed run may have none. */
export function failureCause(
  run: { readonly state: string; readonly reason: string },
  attempt: FailedAttempt | undefined,
): FailureCause {
  if (run.state === 'missed' || attempt === undefined) {
    const ending = run.reason === '' ? run.state : `${run.state}: ${run.reason}`;
    return { ending, error: ending };
  }
  const { state: outcome, reason, exitCode, signal } = attempt;
  const reasonCode = reasonCodeOf({ outcome, reason, reasonCode: attempt.reasonCode });
  const [first = ''] = describeEnding({ outcome, reason, reason_code: reasonCode, exit_code: exitCode, signal })
    .trim()
    .split('\n');
  const ending = first.slice(0, LENGTH_MAX);
  if (ending !== `exit code ${exitCode}` && ending !== outcome && ending !== 'not started') {
    const message = readLogRecord(first.slice(0, RECORD_LENGTH_MAX))?.text;
    return { ending, error: ending, ...(message && { message }) };
  }
  const outputTail = attempt.outputTail.replace(WARNING_LINES, '');
  const plain = plainErrorLine(outputTail);
  const line = notFoundLine(attempt) ?? structuredErrorLine(outputTail);
  const message = line === '' ? ending : `${ending}: ${line}`;
  return { ending, error: message.slice(0, LENGTH_MAX), ...(line && { line }), ...(line !== plain && { message }) };
}

/** The node's own diagnosis of an existing script is more exact than the shell's "not found". */
function notFoundLine({ exitCode, outputTail }: FailedAttempt): string | undefined {
  if (exitCode !== NOT_FOUND_STATUS || /^carillon: \S+ (?:needs|has Windows) /m.test(outputTail)) return undefined;
  const command = missingCommand(outputTail);
  return command && `${command} was not found`;
}

/** A message is shortened last, so that the length of its IDs does not move the cut. */
export function causePattern({ error, message }: FailureCause): string {
  if (message === undefined) return errorPattern(error);
  return errorPattern(message.slice(0, MESSAGE_LENGTH_MAX)).slice(0, LENGTH_MAX);
}

/** Applied in order. */
const PLACEHOLDERS: readonly (readonly [variable: RegExp, placeholder: string])[] = [
  [/\b(?:(?:Mon|Tues|Wednes|Thurs|Fri|Satur|Sun)day|Mon|Tue|Wed|Thu|Fri|Sat|Sun)\b/g, '<day>'],
  [/\b(?:January|February|March|April|June|July|August|September|October|November|December)\b/g, '<month>'],
  [/\b(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)\b/g, '<month>'],
  // The random part of a temporary name may have no digit.
  [/(\btmp\.|\/tmp(?=\w)|\/tmp\/[\w-]+[.-])\w{6,}/g, '$1<id>'],
  // A count, as in `returned 450 rows`, is no status.
  [
    /\b(replied|responded|returned|answered|response|returned error|HTTP\/[\d.]+)(?: with)?:? ([45]\d\d)\b(?! [a-z]+s\b)/gi,
    '$1 status $2',
  ],
  [/\b(https?:\/\/)(?:[^\s/@]*@)?([^\s/?"']+)[^\s"']*/g, '$1$2'],
  [/[\w.+-]+@[\w-]+(?:\.[\w-]+)+/g, '<email>'],
  [/\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?(?:Z|[+-]\d\d:?\d\d)?/g, '<time>'],
  [/\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b/gi, '<id>'],
  [/\{.*\}/g, '<json>'],
  [/"[^"]*"|(?<!\w)'[^']*'(?!\w)/g, '<text>'],
  // A long word with a digit, such as a hash or `cus_9s6XKzkNRiz8i3`, but not a quantity such as `30000ms`.
  [/\b(?!\d+[a-z]{0,2}\b)(?:(?=\w*\d)\w{7,}|[0-9a-f]{12,})\b/gi, '<id>'],
  // Exit codes and HTTP statuses tell causes apart, so they stay.
  [/(?<![\d.]|\b(?:exit code|status|status code|HTTP|HTTP error):? )\d+(?:\.\d+)*/gi, '<n>'],
  [/\s+/g, ' '],
];

/** Replaces the parts of an error that differ between runs, such as IDs and numbers, with placeholders. */
export function errorPattern(error: string): string {
  return PLACEHOLDERS.reduce((text, [variable, placeholder]) => text.replace(variable, placeholder), error);
}
