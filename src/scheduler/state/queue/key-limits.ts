/** Decides when a concurrency key may start another run, from the job's `key_concurrency` and `key_rate`. */
import { hashKey } from '../../../jobs/ids.ts';
import type { Job } from '../../../jobs/job.ts';
import { countsAtRate, freeAtMs, type Rate, type StartCounts } from '../../../jobs/placement/rate-limit.ts';
import type { SerialQueueRow } from '../model/queue-rows.ts';
import type { RowSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { stateOf } from '../model/run-row.ts';
import type { KeyQueue } from './serial-queues.ts';

export interface KeyLimits {
  readonly concurrency: number;
  readonly rate: Rate | null;
}

const JOB_WIDE = hashKey('');

/** The job-wide queue of `queue-all` has no key, so the limits per key do not apply to it. */
export function limitsOfKey({ keyConcurrency, keyRate }: Job, hash: string): KeyLimits {
  return hash === JOB_WIDE ? { concurrency: 1, rate: null } : { concurrency: keyConcurrency, rate: keyRate };
}

/** Returns the key's recent starts in the time slots of `rate`, which may have been edited since they were counted. */
export function startsOf({ started }: SerialQueueRow, rate: Rate, nowMs: number): StartCounts {
  return started === undefined ? [] : countsAtRate(started.counts, started.perMs, rate, nowMs);
}

/**
 * Returns when the key's next run may get a turn, or Infinity if a run with a turn must start or end first. A run that
 * has a turn but no slot yet reserves a start, so that such runs cannot exceed the rate by starting together.
 */
export function nextTurnMs(source: RowSource, queue: KeyQueue, nowMs: number): number {
  const { concurrency, rate } = limitsOfKey(queue.job.job, queue.hash);
  const turns = queue.row.turns.length;
  if (turns >= concurrency) return Number.POSITIVE_INFINITY;
  if (rate === null) return nowMs;
  const reserved = turns - runningTurns(source, queue);
  return freeAtMs({ rate, started: startsOf(queue.row, rate, nowMs) }, reserved + 1, nowMs);
}

/** Whether one more start would exceed the key's limits. After an edit, that can apply to a run that has a turn. */
export function isKeyExhausted(source: RowSource, queue: KeyQueue, nowMs: number): boolean {
  const { concurrency, rate } = limitsOfKey(queue.job.job, queue.hash);
  if (queue.row.turns.length > concurrency && runningTurns(source, queue) >= concurrency) return true;
  return rate !== null && freeAtMs({ rate, started: startsOf(queue.row, rate, nowMs) }, 1, nowMs) > nowMs;
}

/** Whether the runs behind a key wait for its rate, and not for one of its runs to end. */
export function isHeldByKeyRate(source: RowSource, job: JobRow, line: string, nowMs: number): boolean {
  const hash = hashKey(line);
  const { concurrency, rate } = limitsOfKey(job.job, hash);
  const row = rate === null ? undefined : source.get(keys.line(job.uid, hash));
  return row !== undefined && row.turns.length < concurrency && nextTurnMs(source, { job, hash, row }, nowMs) > nowMs;
}

function runningTurns(source: RowSource, { job, row }: KeyQueue): number {
  const runs = row.turns.flatMap((own) => source.get(keys.run(job.uid, own)) ?? []);
  return runs.filter((run) => stateOf(run) === 'running').length;
}
