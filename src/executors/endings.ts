/** Builds an `Ending`, the record of how an attempt ended. A `Stop` is a reason to terminate an attempt early. */

import { definedFields } from '../base/defined-fields.ts';
import { Mask } from '../base/text/mask.ts';
import type { ReasonCode } from '../jobs/execution.ts';
import type { Ending } from './executor.ts';
import { Tail } from './tail.ts';

export interface Stop {
  readonly outcome: 'failed' | 'timed-out' | 'cancelled';
  readonly reason: string;
  readonly reasonCode?: ReasonCode;
  /** Overrides the job's own exit code. */
  readonly exitCode?: number;
  readonly signal?: null;
}

/** Reports 137 (128 + SIGKILL) like the kernel and Docker, however the job handles TERM. */
export const MEMORY_STOP: Stop = {
  outcome: 'failed',
  reason: 'memory limit',
  reasonCode: 'memory-limit',
  exitCode: 137,
  signal: null,
};

export const PROCESS_STOP: Stop = { outcome: 'failed', reason: 'process limit' };

/** The node stalled, and another node may be running the work by now. */
export const NODE_STALLED_STOP: Stop = {
  outcome: 'cancelled',
  reason: 'the node was silent for too long',
  reasonCode: 'node-lost',
};

export function timeLimitStop(timeoutMs: number): Stop {
  return { outcome: 'timed-out', reason: `time limit of ${timeoutMs} ms`, reasonCode: 'time-limit' };
}

export function blockedStop(stop: Stop, reason: string): Stop {
  return { ...stop, reason: `${stop.reason}: ${reason}` };
}

/** Builds an ending from `tail`, the last bytes of the output. `mask` redacts secrets in the reason and result. */
export function endingOf(
  tail: Tail,
  end: Pick<Ending, 'outcome' | 'reason'> & Partial<Ending>,
  mask: Mask = NO_MASK,
): Ending {
  const { outcome, reason, result = null, exitCode = null, signal = null, retryInMs, isExact, excuse } = end;
  // Job code may have chosen the text of a failure, so no code must be inferred from it.
  const { reasonCode = outcome === 'failed' && reason !== '' ? 'other' : undefined } = end;
  const ending = {
    outcome,
    reason: mask.text(reason),
    exitCode,
    signal,
    result: result === null ? null : mask.json(result),
    output: tail.read(),
    outputBytes: tail.totalBytes,
  };
  const progress = outcome === 'succeeded' ? undefined : (tail.progress ?? undefined);
  return Object.assign(ending, definedFields({ reasonCode, retryInMs, isExact, excuse, progress }));
}

const NO_MASK = new Mask([]);

/** The ending of an attempt that is misconfigured or whose host process failed. `text` becomes its output. */
export function failedEnding(reason: string, text = '', reasonCode: ReasonCode = 'other'): Ending {
  const tail = new Tail(Number.POSITIVE_INFINITY);
  tail.write(Buffer.from(text, 'utf8'));
  return endingOf(tail, { outcome: 'failed', reason, reasonCode });
}
