/** Builds a `Finish`, the report that tells the leader how an attempt ended. */

import { isUtf8 } from 'node:buffer';
import type { Log } from '../../base/telemetry.ts';
import { continuationBytes } from '../../base/text/decode.ts';
import { NODE_STOPPED, type RefusalReason, UNKNOWN_FINISH } from '../../jobs/execution.ts';
import { withError } from '../../jobs/runs/fingerprint.ts';
import { withReasonCode } from '../../jobs/runs/reason-code.ts';
import type { Ending } from '../executor.ts';
import type { Finish } from '../protocol.ts';

/** Output up to this size is sent inline with the finish. Longer or non-UTF-8 output also goes to the output store. */
export const FINISH_TAIL_BYTES = 4 * 1024;

export function finishOfEnding(
  execution: string,
  { output, ...how }: Ending,
  times: Pick<Finish, 'startedAtMs' | 'finishedAtMs'>,
): Finish {
  const outputTail = tailText(output, FINISH_TAIL_BYTES);
  const isWholeInTail = output.length <= FINISH_TAIL_BYTES && isUtf8(output);
  return withError({
    execution,
    ...withReasonCode(how),
    ...times,
    outputTail,
    storedBytes: isWholeInTail ? 0 : output.length,
  });
}

/** The finish of an attempt that never started on this node and never will. */
export function refusedFinish(execution: string, reason: RefusalReason, nowMs: number): Finish {
  return { ...UNKNOWN_FINISH, execution, outcome: 'refused', reason, reasonCode: reason, finishedAtMs: nowMs };
}

export function cancelledFinish(execution: string, nowMs: number): Finish {
  return { ...UNKNOWN_FINISH, execution, outcome: 'cancelled', finishedAtMs: nowMs };
}

/** The finish of an attempt that cannot run on this node. The reason is also its output. */
export function unrunnableFinish(execution: string, reason: string, nowMs: number): Finish {
  const output = { outputTail: reason, outputBytes: Buffer.byteLength(reason) };
  return {
    ...UNKNOWN_FINISH,
    execution,
    outcome: 'failed',
    reason,
    reasonCode: 'other',
    finishedAtMs: nowMs,
    ...output,
  };
}

/** The finish of an attempt that may have run but whose outcome is unknown. */
export function lostFinish(
  { execution, startedAtMs }: Pick<Finish, 'execution' | 'startedAtMs'>,
  reason: string,
  nowMs: number,
): Finish {
  return {
    ...UNKNOWN_FINISH,
    execution,
    outcome: 'lost',
    reason,
    reasonCode: 'node-lost',
    startedAtMs,
    finishedAtMs: nowMs,
  };
}

/** Decodes the last bytes, starting at a character boundary. Invalid UTF-8 becomes U+FFFD. */
export function tailText(output: Uint8Array, bytesMax: number): string {
  const last = output.subarray(Math.max(0, output.length - bytesMax));
  const cut = last.length < output.length ? continuationBytes(last) : 0;
  return Buffer.from(last.subarray(cut)).toString('utf8');
}

export function logEnd(log: Log, finish: Finish, job: string, run: string): void {
  const { execution, outcome, reason, exitCode } = finish;
  // Although it is reported as lost, the leader records it as failed or cancelled.
  if (finish.reasonCode === NODE_STOPPED)
    return log.info('execution terminated: this node is stopping', { job, run, execution, reason, exitCode });
  const fields = { job, run, execution, outcome, reason, exitCode };
  if (outcome === 'succeeded') log.debug('execution succeeded', fields);
  else log.info(`execution ${outcome}`, fields);
}
