/**
 * Serial queues: runs of a job that start in FIFO order. A queue holds the runs with the same concurrency key, or the
 * runs without one of a job with `concurrency: queue-all` (or `queue`, if events trigger it). Only runs with a turn
 * wait for a slot or execute, so the others cost the leader nothing. `key-turns.ts` decides who gets a turn.
 */

import { hashKey, partsOfRun } from '../../../jobs/ids.ts';
import { forbidsOverlap, queuesAllRuns } from '../../../jobs/job.ts';
import type { Job } from '../../../jobs/job-fields.ts';
import type { State } from '../core/state.ts';
import type { SerialQueueRow } from '../model/queue-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { behindPrefix, firstIn, waitIdOfEntry } from '../model/run-index.ts';
import type { Run, RunRequest } from '../model/run-row.ts';
import type { IndexSource } from '../model/sorted-index.ts';

export interface KeyQueue {
  readonly job: JobRow;
  readonly hash: string;
  readonly row: SerialQueueRow;
}

/** Returns the key of the job-wide serial queue, if the job has one. */
export function queueKeyOfJob(job: Job): Pick<RunRequest, 'line'> {
  return queuesAllRuns(job) ? { line: '' } : {};
}

/** For admitting a run that must wait for its turn, where the job would skip it or cancel another. */
export function withQueuedOverlaps(row: JobRow): JobRow {
  return forbidsOverlap(row.job) ? { ...row, job: { ...row.job, concurrency: 'queue-all' } } : row;
}

export function queueOf(source: IndexSource, job: JobRow, hash: string): KeyQueue {
  return { job, hash, row: source.get(keys.line(job.uid, hash)) ?? { type: 'line', turns: [] } };
}

/** Returns the ID of the run that is next to get a turn. */
export function firstBehind(state: State, uid: string, hash: string): string | undefined {
  const entry = firstIn(state, uid, behindPrefix(hash));
  return entry === undefined ? undefined : waitIdOfEntry(uid, entry).run;
}

export function hasRunsBehind(state: State, { id, line }: Run): boolean {
  return line !== undefined && firstBehind(state, partsOfRun(id)[0], hashKey(line)) !== undefined;
}
