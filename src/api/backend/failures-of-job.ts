/** The failures of one job since some time: runs that failed, and times that nothing could start. */
import { historyOf } from '../../scheduler/state/reader.ts';
import type { FireRow, RunRow } from '../../scheduler/state/rows.ts';
import type { StatusRow } from '../../scheduler/state/status-row.ts';
import { ledgerTimeOf } from '../../scheduler/state/triggers.ts';
import type { DiskReader } from './disk-reader.ts';
import type { JobEntry } from './job-entry.ts';
import { newestFires } from './read-fires.ts';
import { finishedRuns } from './runs-of-job.ts';

export interface FailuresOfJob {
  readonly job: string;
  /** Runs that failed, on one node at least. */
  readonly failed: number;
  /** Nominal times, and runs by hand or by a parent, that nothing could start. */
  readonly missed: number;
  /** The last run of the job failed, or its last time was missed. Of runs that overlap, the one that began last counts. */
  readonly isLasting: boolean;
  /** The end of the newest failed run, or the newest time that was missed. */
  readonly lastMs: number;
  /** Null: a time was missed, or the run is no longer kept. */
  readonly run: RunRow | null;
  /** '' unless the newest is one that was missed. */
  readonly missReason: string;
  /** Runs are counted from here on, since older ones are no longer kept; null: since the time that was asked for. */
  readonly countedFromMs: number | null;
  /** Between two times of the job, about. */
  readonly intervalMs: number;
}

/** What is older is not counted. */
const RUNS_MAX = 250;
/** Likewise. A job whose runs overlap has two rows for each run. */
const FIRES_MAX = 5_000;

interface Wanted {
  readonly sinceMs: number;
  readonly nowMs: number;
  /** Null: none of its runs can have failed. */
  readonly status: StatusRow | null;
}

/** `failures` undefined: all went well. `looks`: rows that were read. */
export async function failuresOfJob(
  reader: DiskReader,
  job: JobEntry,
  { sinceMs, nowMs, status }: Wanted,
): Promise<{ readonly failures: FailuresOfJob | undefined; readonly looks: number }> {
  const [isOfRun, isOfTime] = [isFailing(job) && !job.isMissed, isFailing(job) && job.isMissed];
  const runs = status === null ? NO_RUNS : await failedRuns(reader, job.uid, status, { sinceMs, isWanted: isOfRun });
  const times = await missedTimes(reader, job.uid, { sinceMs, isWanted: isOfTime });
  return { failures: sumOf(job, { runs, times }, { sinceMs, nowMs }), looks: runs.looks + times.looks };
}

export function isLasting(job: JobEntry): boolean {
  return isFailing(job) || job.quarantinedMs !== undefined;
}

/** Nobody waits for a disabled job. */
function isFailing({ disabled, status, isMissed }: JobEntry): boolean {
  return !disabled && (status === 'failed' || status === 'partially_failed' || isMissed);
}

/** Null: the job has no schedule, or no next time. */
export function plannedIntervalMs({ nextMs, newest }: JobEntry): number | null {
  return nextMs === null || newest === null || nextMs <= newest.lastMs ? null : nextMs - newest.lastMs;
}

function sumOf(
  job: JobEntry,
  { runs, times }: { readonly runs: FailedRuns; readonly times: MissedTimes },
  { sinceMs, nowMs }: Pick<Wanted, 'sinceMs' | 'nowMs'>,
): FailuresOfJob | undefined {
  const { name, lastErrorMs, quarantinedMs } = job;
  const { newest } = runs;
  // An attempt failed in a run that is no longer kept.
  const forgottenMs = runs.countedFromMs === null || (lastErrorMs ?? 0) >= runs.countedFromMs ? 0 : (lastErrorMs ?? 0);
  const runMs = newest?.finishedMs ?? (forgottenMs >= sinceMs ? forgottenMs : 0);
  if (runMs === 0 && times.lastMs === 0 && quarantinedMs === undefined) return undefined;
  const isRun = runMs >= times.lastMs;
  const run = isRun && newest !== undefined ? newest : null;
  const failures = {
    job: name,
    failed: runs.failed,
    missed: times.missed + runs.missed,
    isLasting: isLasting(job) || (!job.disabled && runs.isLasting),
    lastMs: Math.max(runMs, times.lastMs),
    run,
    missReason: isRun ? (run?.state === 'missed' ? run.reason : '') : times.reason,
    countedFromMs: runs.countedFromMs,
    intervalMs: plannedIntervalMs(job) ?? (nowMs - (runs.countedFromMs ?? sinceMs)) / Math.max(1, runs.looks),
  };
  if (quarantinedMs === undefined) return failures;
  return { ...failures, lastMs: quarantinedMs, run: null, missReason: 'quarantined' };
}

interface Since {
  readonly sinceMs: number;
  /** The newest one is wanted, however old it is. */
  readonly isWanted: boolean;
}

interface FailedRuns extends Pick<FailuresOfJob, 'failed' | 'missed' | 'countedFromMs' | 'isLasting'> {
  readonly looks: number;
  readonly newest: RunRow | undefined;
}

const NO_RUNS: FailedRuns = {
  ...{ failed: 0, missed: 0, countedFromMs: null, looks: 0 },
  ...{ newest: undefined, isLasting: false },
};

async function failedRuns(
  reader: DiskReader,
  uid: string,
  status: StatusRow,
  { sinceMs, isWanted }: Since,
): Promise<FailedRuns> {
  const sum = { failed: 0, missed: 0, looks: 0, newest: undefined as RunRow | undefined, isLasting: false };
  let newestBeganMs = 0;
  let oldestMs = Number.POSITIVE_INFINITY;
  for await (const { run } of finishedRuns(reader, uid, status, status.finishedNext)) {
    const isOld = (run.finishedMs ?? 0) < sinceMs;
    if (isOld && !(isWanted && sum.newest === undefined)) return { ...sum, countedFromMs: null };
    if (sum.looks === RUNS_MAX) return { ...sum, countedFromMs: oldestMs };
    sum.looks += 1;
    oldestMs = run.finishedMs ?? oldestMs;
    const hasFailed = run.state === 'failed' || run.state === 'partially-failed';
    // A run that is not as its job says tells nothing of the job.
    if ((hasFailed || run.state === 'succeeded') && run.change === undefined && run.createdMs > newestBeganMs) {
      newestBeganMs = run.createdMs;
      sum.isLasting = hasFailed && run.isStopped !== true;
    }
    // The others are missed times.
    const isMissed = run.state === 'missed' && ledgerTimeOf(run) === null;
    if (!hasFailed && !isMissed) continue;
    sum.newest ??= run;
    if (hasFailed) sum.failed += 1;
    else sum.missed += 1;
  }
  const { failuresMs } = historyOf(reader, uid, status);
  return { ...sum, countedFromMs: failuresMs !== null && failuresMs >= sinceMs ? failuresMs : null };
}

interface MissedTimes extends Pick<FailuresOfJob, 'missed' | 'lastMs'> {
  readonly looks: number;
  readonly reason: string;
}

async function missedTimes(reader: DiskReader, uid: string, { sinceMs, isWanted }: Since): Promise<MissedTimes> {
  const sum = { missed: 0, lastMs: 0, reason: '', looks: 0 };
  for await (const fire of newestFires(reader, uid, Number.POSITIVE_INFINITY)) {
    const isOld = fire.lastMs < sinceMs;
    if ((isOld && !(isWanted && sum.lastMs === 0)) || sum.looks === FIRES_MAX) break;
    sum.looks += 1;
    if (fire.outcome !== 'missed' || fire.isMadeUp === true) continue;
    if (sum.lastMs === 0) Object.assign(sum, { lastMs: fire.lastMs, reason: fire.reason });
    sum.missed += countSince(fire, isOld ? fire.lastMs : sinceMs);
  }
  return sum;
}

/** Of a stretch that began before, the part that is its share of the time. */
function countSince({ firstMs, lastMs, count }: FireRow, sinceMs: number): number {
  if (firstMs >= sinceMs || count === 1) return count;
  return 1 + Math.floor(((lastMs - sinceMs) / (lastMs - firstMs)) * (count - 1));
}
