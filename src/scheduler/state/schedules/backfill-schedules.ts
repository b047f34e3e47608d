/**
 * Backfills times of queue schedules. One entry enqueues a time's run and marks the time, so it never runs twice.
 *
 *   [missed Mon…Fri, 5] ──► [missed Mon, 1] [made up Tue…Wed, 2] [missed Thu…Fri, 2]
 */

import { noSuch } from '../../../base/errors.ts';
import { requiredInputs } from '../../../jobs/values/inputs.ts';
import { type Applied, type ApplyContext, jobNamed, refused, statusRow } from '../core/apply-context.ts';
import type { Refusal } from '../model/intent.ts';
import type { JobRow } from '../model/rows.ts';
import { findRun } from '../model/run-lookup.ts';
import { scheduleAt } from '../model/schedule-lookup.ts';
import type { BackfillSchedules, BackfillSlice } from '../model/schedule-misses.ts';
import type { ScheduleFire } from '../model/schedule-rows.ts';
import { markRetried, markSettled } from '../runs/record-repairs.ts';
import { scheduleRetention } from '../runs/retention.ts';
import { noteScheduleBackfill } from '../stores/backfill-skips.ts';
import { notePositions, replaceFire } from '../stores/schedule-history.ts';
import { enqueueTime } from './fire-schedules.ts';

/** Stops at the first slice that is stale or does not fit the backlog. The caller plans again from its key. */
export function backfillSchedules(applying: ApplyContext, { name, slices, next }: BackfillSchedules): Applied {
  const queue = jobNamed(applying.state, name);
  if (queue === undefined) return refused('not-found', noSuch('job', name));
  if (slices.length > 0 && queue.job.disabled) return refused('conflict', `job '${name}' is disabled: enable it first`);
  if (slices.length > 0 && requiredInputs(queue.job.inputs).length > 0)
    return refused('conflict', `job '${name}' requires an input, which a schedule cannot supply`);
  let enqueued = 0;
  const stopAt = (key: string | null, full: string | null): Applied => {
    const result = { type: 'schedules', outcomes: [], backfill: { enqueued, next: key, full } } as const;
    return { result, answer: result };
  };
  for (const slice of slices) {
    const { count, refusal } = backfillSlice(applying, queue, slice);
    enqueued += count;
    if (refusal?.code === 'overloaded') return stopAt(slice.key, refusal.message);
    if (refusal !== undefined && enqueued === 0) return { result: refusal, answer: refusal };
    if (count < slice.times.length) return stopAt(slice.key, null);
  }
  return stopAt(next, null);
}

function backfillSlice(
  applying: ApplyContext,
  queue: JobRow,
  slice: BackfillSlice,
): { readonly count: number; readonly refusal?: Refusal | undefined } {
  const { state } = applying;
  const { key, range, times } = slice;
  const row = scheduleAt(state, queue.uid, slice);
  const fire = row?.fires.find(({ firstMs, lastMs }) => firstMs === range.firstMs && lastMs === range.lastMs);
  if (row === undefined || fire?.generation !== range.generation || fire.isMadeUp || fire.outcome === 'ran')
    return { count: 0 };
  const original = fire.run === undefined ? undefined : findRun(state, fire.run);
  // A retry stored before level 13 has not marked its time.
  if (original?.retriedAs !== undefined) {
    replaceFire(applying, queue.uid, row, split(fire, slice, [original.retriedAs]));
    return { count: 0 };
  }
  const hasChildren = statusRow(state, queue.uid).children.length > 0;
  // Skipping overlaps would defeat the backfill, so its runs take turns instead.
  const isSerial = row.timing.inherit === true && queue.job.concurrency === 'forbid';
  const source = isSerial ? { ...row, terms: { ...row.terms, concurrencyKey: row.terms?.concurrencyKey ?? key } } : row;
  const runs: string[] = [];
  let refusal: Refusal | undefined;
  for (const [firstMs, offsetMs] of times) {
    const outcome = enqueueTime(applying, queue, source, {
      firstMs,
      ...(hasChildren && offsetMs !== 0 && { offsetMs }),
    });
    if (outcome.type !== 'run') {
      refusal = outcome;
      break;
    }
    runs.push(outcome.run.id);
    noteScheduleBackfill(state, outcome.run);
  }
  notePositions(state, queue.uid, row, fire, runs, slice);
  if (runs.length > 0) replaceFire(applying, queue.uid, row, split(fire, slice, runs));
  // Retrying the queue's failures must not run the time again.
  if (original !== undefined && runs[0] !== undefined) {
    if (original.workflow === undefined) markRetried(applying, original.id, runs[0]);
    else markSettled(applying, original.id, { isDiscarded: true });
    scheduleRetention(applying, queue);
  }
  return { count: runs.length, refusal };
}

function split(
  { run: _run, ...fire }: ScheduleFire,
  { before, times, nextMs }: BackfillSlice,
  runs: readonly string[],
): readonly ScheduleFire[] {
  const timeAt = (place: number): number => times[place]?.[0] ?? nextMs ?? fire.lastMs;
  const count = runs.length;
  const left = Math.max(1, fire.count - (before?.count ?? 0) - count);
  // A link for each time of a long range would push other misses out of the history.
  const link = fire.count === 1 && { run: runs[0] as string };
  return [
    ...(before === undefined ? [] : [{ ...fire, ...before }]),
    { ...fire, firstMs: timeAt(0), lastMs: timeAt(count - 1), count, isMadeUp: true, ...link },
    ...(timeAt(count - 1) < fire.lastMs ? [{ ...fire, firstMs: timeAt(count), count: left }] : []),
  ];
}
