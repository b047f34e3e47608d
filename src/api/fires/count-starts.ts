/**
 * Counts scheduled starts per time step: actual ones in the past, planned ones in the future. Times are counted rather
 * than enumerated, and only once for all jobs with the same schedule.
 */

import { pause } from '../../base/system-clock.ts';
import { pausedThroughMs, pausesOf, type SharedPause } from '../../jobs/pause.ts';
import { hasFailed } from '../../jobs/run.ts';
import { lastRunMs, type ScheduleInContext } from '../../jobs/schedule/catch-up.ts';
import { countInstants, nextInstant } from '../../jobs/schedule/next.ts';
import type { ScheduledJob } from '../../jobs/schedule/schedule-settings.ts';
import { timelinePeriods } from '../../jobs/schedule/timeline.ts';
import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import { HISTORY_MS, RESOLUTIONS, type Resolution } from '../../scheduler/state/model/activity-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { FireRow } from '../../scheduler/state/model/rows.ts';
import { endedRuns, jobMatcher } from '../runs/list-runs.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobEntry } from '../state/job-entry.ts';
import type { JobScope } from '../state/job-filters.ts';
import { readActivity } from '../state/queue-activity.ts';

export interface StartsRange extends JobScope {
  readonly fromMs: number;
  readonly stepMs: number;
  readonly steps: number;
  /** Also count enqueued runs. */
  readonly hasQueues?: boolean;
}

const JOBS_PER_TURN = 5_000;
const READS_PER_TURN = 100;
const READS_PER_QUEUE = 10;
/** Maximum outcome ranges ("fire rows") read per job. Only a job whose outcomes alternate very often has more. */
const FIRES_MAX = 1_000;

export async function countStarts(
  reader: DiskReader,
  schedules: Schedules,
  jobs: Iterable<JobEntry>,
  range: StartsRange,
  nowMs: number,
): Promise<readonly number[]> {
  const counts = new Array<number>(range.steps).fill(0);
  const ranges = new TimeRanges(schedules, range);
  const { pauses } = reader;
  let [visited, reads] = [0, 0];
  for (const job of jobs) {
    if (range.fits?.(job) === false) continue;
    if (range.hasQueues && isActiveQueue(job, range) && readQueuePast(counts, reader, job.uid, range, nowMs)) {
      reads += READS_PER_QUEUE;
    } else if (!addPast(ranges, job, range)) {
      readPast(counts, reader, schedules, job.uid, range);
      reads += 1;
    }
    addFuture(ranges, schedules, job, pauses, range, nowMs);
    visited += 1;
    if (visited % JOBS_PER_TURN === 0 || reads >= READS_PER_TURN) {
      reads = 0;
      await pause();
    }
  }
  await ranges.addTo(counts);
  return counts;
}

/** Time ranges by schedule, with the number of jobs that share each. */
class TimeRanges {
  readonly #schedules: Schedules;
  readonly #range: StartsRange;
  readonly #byTiming = new Map<
    ScheduledJob,
    Map<string, { readonly afterMs: number; readonly untilMs: number; jobs: number }>
  >();

  constructor(schedules: Schedules, range: StartsRange) {
    this.#schedules = schedules;
    this.#range = range;
  }

  /** Adds the range of times after `afterMs`, up to and including `untilMs`. */
  add(timing: ScheduledJob, afterMs: number, untilMs: number): void {
    const { fromMs, stepMs, steps } = this.#range;
    const [after, until] = [Math.max(afterMs, fromMs - 1), Math.min(untilMs, fromMs + steps * stepMs - 1)];
    if (until <= after) return;
    const known = this.#byTiming.getOrInsertComputed(timing, () => new Map());
    const key = `${after} ${until}`;
    const same = known.get(key);
    if (same === undefined) known.set(key, { afterMs: after, untilMs: until, jobs: 1 });
    else same.jobs += 1;
  }

  async addTo(counts: number[]): Promise<void> {
    let visited = 0;
    for (const [timing, ranges] of this.#byTiming) {
      const source = this.#schedules.sourceOf(timing, 0);
      for (const { afterMs, untilMs, jobs } of ranges.values()) {
        add(counts, source, afterMs, untilMs, this.#range, jobs);
        visited += 1;
        if (visited % READS_PER_TURN === 0) await pause();
      }
    }
  }
}

/** Adds a job's past starts from its in-memory entry. Returns false if its outcomes must be read from disk. */
function addPast(ranges: TimeRanges, { newest, timing }: JobEntry, { fromMs }: StartsRange): boolean {
  if (newest === null || newest.lastMs < fromMs) return true;
  if (!newest.isCurrent || newest.firstMs > fromMs) return false;
  if (newest.hasRun) ranges.add(timing, newest.firstMs - 1, newest.lastMs);
  return true;
}

function readPast(counts: number[], reader: DiskReader, schedules: Schedules, uid: string, range: StartsRange): void {
  const row = reader.get(keys.job(uid));
  let key = reader.get(keys.status(uid))?.fireHead ?? null;
  for (let visited = 0; row !== undefined && key !== null && visited < FIRES_MAX; visited += 1) {
    const fire: FireRow | undefined = reader.get(keys.fire(uid, key));
    if (fire === undefined || fire.lastMs < range.fromMs) return;
    if (fire.isTrigger !== true && (fire.outcome === 'ran' || fire.outcome === 'open'))
      add(counts, schedules.timesOf(reader, row, fire.generation), fire.firstMs - 1, fire.lastMs, range, 1);
    key = fire.older;
  }
}

/** Saves reading the history of jobs that have none, or have been idle throughout the range. */
function isActiveQueue({ queue, timing, lastSuccessMs, lastErrorMs }: JobEntry, { fromMs }: StartsRange): boolean {
  if (queue?.isLasting !== true && timing.job.schedule !== '@manually') return false;
  return (queue?.unfinished ?? 0) > 0 || Math.max(lastSuccessMs ?? 0, lastErrorMs ?? 0) >= fromMs;
}

/** A queue's history includes its scheduled runs, if it has any. Returns false if there is no history. */
function readQueuePast(
  counts: number[],
  reader: DiskReader,
  uid: string,
  { fromMs, stepMs, steps }: StartsRange,
  nowMs: number,
): boolean {
  const resolution = RESOLUTIONS.find(({ keptMs }) => keptMs >= Math.min(nowMs - fromMs, HISTORY_MS)) as Resolution;
  const untilMs = Math.min(nowMs + 1, fromMs + steps * stepMs);
  const intervals = readActivity(reader, uid, { sinceMs: fromMs, untilMs, stepMs, resolution });
  for (const [atMs, , , , [started]] of intervals) {
    const step = (atMs - fromMs) / stepMs;
    counts[step] = (counts[step] ?? 0) + started;
  }
  return intervals.length > 0;
}

function addFuture(
  ranges: TimeRanges,
  schedules: Schedules,
  { nextMs, paused, metadata, timing, runsLeft: runs = Number.POSITIVE_INFINITY }: JobEntry,
  pauses: readonly SharedPause[],
  { fromMs, stepMs, steps }: StartsRange,
  nowMs: number,
): void {
  const endMs = fromMs + steps * stepMs - 1;
  if (nextMs === null || nextMs > endMs) return;
  const pausedUntilMs = pausedThroughMs(pausesOf({ metadata }, paused, pauses));
  const source = { ...schedules.sourceOf(timing, 0), pausedUntilMs };
  for (const period of timelinePeriods(source, nowMs, lastRunMs(source, { fromMs: nowMs, toMs: endMs, runs })))
    if (period.verdict === 'runs') ranges.add(timing, period.fromMs, period.toMs);
}

function add(
  counts: number[],
  { schedule, context }: ScheduleInContext,
  afterMs: number,
  untilMs: number,
  { fromMs, stepMs, steps }: StartsRange,
  jobs: number,
): void {
  const first = Math.max(0, Math.floor((afterMs + 1 - fromMs) / stepMs));
  const last = Math.min(steps - 1, Math.floor((untilMs - fromMs) / stepMs));
  for (let step = first; step <= last; step += 1) {
    const startMs = Math.max(afterMs, fromMs + step * stepMs - 1);
    const endMs = Math.min(untilMs, fromMs + (step + 1) * stepMs - 1);
    const { count } = countInstants(schedule, context, startMs, endMs);
    counts[step] = (counts[step] ?? 0) + jobs * count;
    if (count > 0) continue;
    // Skip ahead over empty steps.
    const nextMs = nextInstant(schedule, context, endMs);
    if (nextMs === null || nextMs > untilMs) return;
    step = Math.floor((nextMs - fromMs) / stepMs) - 1;
  }
}

export interface FinishedCount {
  readonly succeeded: number;
  readonly failed: number;
}

/** Only this many of the newest runs are counted. */
const FINISHED_RUNS_MAX = 1_000_000;

/** Counts finished runs per time step, using the index of runs by finish time. */
export async function countFinished(
  reader: DiskReader,
  { fromMs, stepMs, steps, fits }: StartsRange,
): Promise<readonly FinishedCount[]> {
  const counts = Array.from({ length: steps }, () => ({ succeeded: 0, failed: 0 }));
  const isOfWantedJob = jobMatcher(reader, { metadata: {}, text: '', fits });
  let runs = 0;
  for await (const { place, state } of endedRuns(reader, {
    after: null,
    sinceMs: fromMs,
    untilMs: null,
    states: null,
  })) {
    const count = isOfWantedJob(place.run) ? counts[Math.floor((Number(place.at) - fromMs) / stepMs)] : undefined;
    if (count !== undefined && state === 'succeeded') count.succeeded += 1;
    else if (count !== undefined && state !== undefined && hasFailed(state)) count.failed += 1;
    runs += 1;
    if (runs === FINISHED_RUNS_MAX) break;
  }
  return counts;
}
