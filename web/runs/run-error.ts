/** Finds the line of output that explains why a run failed. */
import type { WholeRun } from '../../src/api/runs/schemas.ts';
import { exceptionMessage } from '../../src/jobs/runs/exception-message.ts';
import { failureCause } from '../../src/jobs/runs/failure-cause.ts';

/** About as much output as the cluster stores with a result, so that lists and incidents show the same line. */
const TAIL_LENGTH = 4_096;

export function errorLineOf({ executions }: WholeRun): string | undefined {
  const last = executions.at(-1);
  if (last === undefined) return undefined;
  const lines = (last.output ?? '').slice(-TAIL_LENGTH).trimEnd().split('\n');
  // The API appends the reason, such as `exit status 1`, to a failed attempt's output.
  if (lines.at(-1) === last.reason) lines.pop();
  const output = lines.join('\n').trimEnd();
  const { outcome, reason, exit_code: exitCode, signal } = last;
  const attempt = { state: outcome ?? 'running', reason, exitCode, signal, outputTail: output };
  return failureCause(attempt, attempt).line ?? exceptionMessage(output) ?? output.split('\n').at(-1);
}

/** Omits a line of output that only repeats the reason, as an exception's message does. */
export function errorParts(why = '', line = ''): readonly string[] {
  return why !== '' && line.endsWith(why) ? [why] : [why, line].filter(Boolean);
}
