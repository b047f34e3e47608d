/** What `as_scheduled` changes about a retry. The state machine applies it, and the API warns of its absence. */

import { definedFields } from '../../../base/defined-fields.ts';
import { forbidsOverlap } from '../../../jobs/job.ts';
import { CAUSE } from '../../../jobs/run.ts';
import type { EnqueueOptions } from '../../../jobs/runs/enqueue-options.ts';
import { isManualOnly } from '../../../jobs/triggers.ts';
import type { Refusal } from './intent.ts';
import type { JobRow } from './rows.ts';
import { openRunIds } from './run-index.ts';
import { findRun } from './run-lookup.ts';
import { type RunRow, waitsOn } from './run-row.ts';
import { findSchedule } from './schedule-lookup.ts';
import type { IndexSource } from './sorted-index.ts';

export type RetryTiming = Pick<EnqueueOptions, 'atMs' | 'concurrencyKey'>;

/** `run` is undefined for the root of a workflow run whose time was missed, or whose run is gone. */
export function retryTiming(source: IndexSource, row: JobRow, run: RunRow | undefined, nowMs: number): RetryTiming {
  const atMs = run?.phase === 'cancelled' && (run.beginsMs ?? 0) > nowMs ? run.beginsMs : undefined;
  return definedFields({ atMs, concurrencyKey: serialKeyOf(source, row, run) });
}

/** Taking turns orders the retries among themselves, but cannot make them wait for a run that takes none. */
export function overlapRefusal(
  source: IndexSource,
  { uid, job }: JobRow,
  { atMs, concurrencyKey }: RetryTiming,
): Refusal | undefined {
  if (concurrencyKey !== '' || atMs !== undefined) return undefined;
  for (const id of openRunIds(source, uid)) {
    const run = findRun(source, id);
    if (run === undefined || run.line === '' || waitsOn(run, 'overlap')) continue;
    const message = `run ${id} of job '${job.name}' is active, and a retry would overlap with it: try again when it has finished`;
    return { type: 'refused', code: 'conflict', message };
  }
  return undefined;
}

/** The empty key is the job-wide serial queue. A queue schedule's runs exclude only each other. */
function serialKeyOf(
  source: IndexSource,
  { uid, job }: JobRow,
  { line, schedule, cause, options }: Partial<RunRow> = {},
): string | undefined {
  if (!forbidsOverlap(job) || line) return undefined;
  if (schedule === undefined) return cause === CAUSE.hand && isManualOnly(job) ? undefined : '';
  return job.concurrency === 'forbid' && findSchedule(source, uid, schedule, options?.type)?.timing.inherit
    ? schedule
    : undefined;
}
