/** A short form of a success without output, for the log and for messages between servers. */
import type { Finish } from './execution.ts';

export type PackedFinish = Finish | Success;

type Success = [execution: string, startedAtMs: number, durationMs: number, result: string | null];

/** The number of fields in a `Finish` without optional ones. */
const REQUIRED_FIELDS = 11;

export function packFinish(finish: Finish): PackedFinish {
  const { execution, outcome, reason, startedAtMs, finishedAtMs, exitCode, signal, result, outputTail } = finish;
  const isSilent = reason === '' && outputTail === '' && finish.outputBytes + finish.storedBytes === 0;
  const isPlain = isSilent && (exitCode ?? signal) === null && Object.keys(finish).length === REQUIRED_FIELDS;
  if (outcome !== 'succeeded' || startedAtMs === null || !isPlain) return finish;
  return [execution, startedAtMs, finishedAtMs - startedAtMs, result];
}

export function unpackFinish(packed: PackedFinish): Finish {
  return Array.isArray(packed) ? silentSuccess(packed[0], packed[1], packed[1] + packed[2], packed[3]) : packed;
}

export function silentSuccess(
  execution: string,
  startedAtMs: number,
  finishedAtMs: number,
  result: string | null,
): Finish {
  return {
    execution,
    outcome: 'succeeded',
    reason: '',
    startedAtMs,
    finishedAtMs,
    exitCode: null,
    signal: null,
    result,
    outputTail: '',
    outputBytes: 0,
    storedBytes: 0,
  };
}
