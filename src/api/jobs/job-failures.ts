/** Summarises one job's recent failed runs and missed scheduled times. */

import { hasFailed } from '../../jobs/run.ts';
import { fireTimeOf } from '../../scheduler/state/history/fires.ts';
import { isSuperseded } from '../../scheduler/state/model/owed-work.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { FireRow } from '../../scheduler/state/model/rows.ts';
import { hasExpired } from '../../scheduler/state/model/run-expiry.ts';
import { historyOf, parseHistoryEntry } from '../../scheduler/state/model/run-history.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import { type RunRow, stateOf } from '../../scheduler/state/model/run-row.ts';
import { entriesOf } from '../../scheduler/state/model/sorted-index.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import { newestFires } from '../fires/fire-history.ts';
import { finishedRuns } from '../runs/job-runs.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobEntry } from '../state/job-entry.ts';

export interface JobFailureSummary {
  readonly job: string;
  /** Runs that failed on at least one node. */
  readonly failed: number;
  /** Scheduled times, manual runs and dependent runs that could not start. */
  readonly missed: number;
  /** The counted runs that are no longer open failures. Absent if none. */
  readonly repaired?: number;
  /** The job is still failing: its last run (by start time) failed, its last time was missed, or it is quarantined. */
  readonly isLasting: boolean;
  /** When the latest failed run finished, or the latest missed time. */
  readonly lastMs: number;
  /** Null if the latest failure is a missed time, or its run is no longer retained. */
  readonly run: RunRow | null;
  /** The history reaches back to `lastMs`, even if `run` is null. */
  readonly isRunKept?: boolean;
  /** '' unless the latest failure is a miss. */
  readonly missReason: string;
  /** Where counting starts if older runs were pruned; null if the whole requested period is covered. */
  readonly countedFromMs: number | null;
  /** Approximate interval between the job's runs. */
  readonly intervalMs: number;
}

/** Runs read per job; older ones are not counted. */
const RUNS_MAX = 250;
/** Bounds the search for the latest failure among the older runs. */
const OLDER_MAX = { entries: 10_000, rows: 1_000 };
/** Maximum outcome ranges ("fire rows") read per job. A job with overlapping runs has two per run. */
const FIRES_MAX = 5_000;

interface Wanted {
  readonly sinceMs: number;
  readonly nowMs: number;
  /** The job's status row, or null to skip reading its runs because none can have failed. */
  readonly status: StatusRow | null;
}

/** Counts a job's failed runs and missed times since `sinceMs`. `failures` is undefined if there were none. */
export async function summarizeFailures(
  reader: DiskReader,
  entry: JobEntry,
  { sinceMs, nowMs, status }: Wanted,
): Promise<{ readonly failures: JobFailureSummary | undefined; readonly rowsRead: number }> {
  const lastFailed = status?.lastFailure ? findRun(reader, status.lastFailure.run) : undefined;
  const job: JobEntry =
    lastFailed && isMarkedDone(reader, lastFailed) ? { ...entry, hasUnresolvedFailure: false } : entry;
  const [isRunFailing, isTimeMissed] = [isFailing(job) && !job.isMissed, isFailing(job) && job.isMissed];
  const runs =
    status === null ? NO_RUNS : await failedRuns(reader, job.uid, status, { sinceMs, isWanted: isRunFailing });
  const times = await missedTimes(reader, job.uid, { sinceMs, isWanted: isTimeMissed });
  return { failures: sumOf(job, { runs, times }, { sinceMs, nowMs }), rowsRead: runs.rowsRead + times.rowsRead };
}

export function isLasting(job: JobEntry): boolean {
  return isFailing(job) || job.quarantinedMs !== undefined;
}

function isFailing({ disabled, hasUnresolvedFailure, isMissed }: JobEntry): boolean {
  return !disabled && (hasUnresolvedFailure || isMissed);
}

/** A mark changes neither the run nor its job's status. */
function isMarkedDone(reader: DiskReader, { workflow, job }: RunRow): boolean {
  const mark = workflow && reader.get(keys.step(workflow.id, job, workflow.branch))?.mark;
  return mark?.as === 'succeeded' || mark?.as === 'skipped';
}

/** Null if the job has no schedule or no next time. */
export function plannedIntervalMs({ nextMs, newest }: JobEntry): number | null {
  return nextMs === null || newest === null || nextMs <= newest.lastMs ? null : nextMs - newest.lastMs;
}

function sumOf(
  job: JobEntry,
  { runs, times }: { readonly runs: FailedRuns; readonly times: MissedTimes },
  { sinceMs, nowMs }: Pick<Wanted, 'sinceMs' | 'nowMs'>,
): JobFailureSummary | undefined {
  const { name, lastErrorMs, quarantinedMs } = job;
  const { newest } = runs;
  // The time of a failed attempt whose run has been pruned.
  const forgottenMs = runs.countedFromMs === null || (lastErrorMs ?? 0) >= runs.countedFromMs ? 0 : (lastErrorMs ?? 0);
  const runMs = newest?.finishedMs ?? (forgottenMs >= sinceMs ? forgottenMs : 0);
  if (runMs === 0 && times.lastMs === 0 && quarantinedMs === undefined) return undefined;
  const isRun = runMs >= times.lastMs;
  const run = isRun && newest !== undefined ? newest : null;
  const failures = {
    job: name,
    failed: runs.failed,
    missed: times.missed + runs.missed,
    ...(runs.repaired > 0 && { repaired: runs.repaired }),
    isLasting: isLasting(job) || (!job.disabled && runs.isLasting),
    lastMs: Math.max(runMs, times.lastMs),
    run,
    ...(run === null && runs.isRunKept && { isRunKept: true }),
    missReason: isRun ? (run?.phase === 'missed' ? run.reason : '') : times.reason,
    countedFromMs: runs.countedFromMs,
    intervalMs: plannedIntervalMs(job) ?? (nowMs - (runs.countedFromMs ?? sinceMs)) / Math.max(1, runs.rowsRead),
  };
  if (quarantinedMs === undefined) return failures;
  return { ...failures, lastMs: quarantinedMs, run: null, missReason: 'quarantined' };
}

interface Since {
  readonly sinceMs: number;
  /** Find the latest failure even if it is older than `sinceMs`. */
  readonly isWanted: boolean;
}

interface FailedRuns
  extends Pick<JobFailureSummary, 'failed' | 'missed' | 'countedFromMs' | 'isLasting' | 'isRunKept'> {
  readonly rowsRead: number;
  readonly repaired: number;
  readonly newest: RunRow | undefined;
}

const NO_RUNS: FailedRuns = {
  ...{ failed: 0, missed: 0, repaired: 0, countedFromMs: null, rowsRead: 0 },
  ...{ newest: undefined, isLasting: false },
};

async function failedRuns(
  reader: DiskReader,
  uid: string,
  status: StatusRow,
  { sinceMs, isWanted }: Since,
): Promise<FailedRuns> {
  const sum = {
    failed: 0,
    missed: 0,
    repaired: 0,
    rowsRead: 0,
    newest: undefined as RunRow | undefined,
    isLasting: false,
  };
  let newestBeganMs = 0;
  let oldestMs = Number.POSITIVE_INFINITY;
  for await (const { run } of finishedRuns(reader, uid, status, status.finishedNext)) {
    const isOld = (run.finishedMs ?? 0) < sinceMs;
    if (isOld && !(isWanted && sum.newest === undefined)) return { ...sum, countedFromMs: null };
    if (sum.rowsRead === RUNS_MAX) {
      const older = sum.newest === undefined ? await newestFailedRun(reader, uid, status) : undefined;
      const isShown = older !== undefined && (isWanted || (older.finishedMs ?? 0) >= sinceMs);
      const isRunKept = (historyOf(reader, uid, status).allMs ?? 0) <= (status.lastErrorMs ?? 0);
      return { ...sum, ...(isShown && { newest: older, failed: 1 }), isRunKept, countedFromMs: oldestMs };
    }
    sum.rowsRead += 1;
    oldestMs = run.finishedMs ?? oldestMs;
    const isFailure = hasFailed(stateOf(run));
    // A run with overrides says nothing about the job's health.
    if ((isFailure || run.phase === 'succeeded') && run.change === undefined && run.createdMs > newestBeganMs) {
      newestBeganMs = run.createdMs;
      sum.isLasting = isFailure && run.isStopped !== true && !isMarkedDone(reader, run);
    }
    // Missed scheduled runs are counted by `missedTimes`.
    const isMissed = run.phase === 'missed' && fireTimeOf(run) === null && !hasExpired(run);
    if (!isFailure && !isMissed) continue;
    sum.newest ??= run;
    if ((run.retriedAs ?? run.isDiscarded) !== undefined || isSuperseded(reader, run)) sum.repaired += 1;
    if (isFailure) sum.failed += 1;
    else sum.missed += 1;
  }
  const { failuresMs } = historyOf(reader, uid, status);
  return { ...sum, countedFromMs: failuresMs !== null && failuresMs >= sinceMs ? failuresMs : null };
}

/** Skips sealed entries of the history, which are successes, without reading their runs. */
async function newestFailedRun(reader: DiskReader, uid: string, status: StatusRow): Promise<RunRow | undefined> {
  const kept = status.newestFailure === null ? undefined : reader.get(keys.failure(uid, status.newestFailure));
  if (kept !== undefined) return reader.get(keys.run(uid, kept.run));
  let [entries, rows] = [0, 0];
  for (const text of entriesOf(reader, keys.history(uid), { isReversed: true })) {
    const { number, run: key, seal } = parseHistoryEntry(text);
    if (number < status.finishedFirst) break;
    if (++entries > OLDER_MAX.entries || (seal === undefined && ++rows > OLDER_MAX.rows)) return undefined;
    const run = seal === undefined ? reader.get(keys.run(uid, key)) : undefined;
    if (run !== undefined && hasFailed(stateOf(run))) return run;
  }
  for await (const { run } of finishedRuns(reader, uid, status, status.finishedFirst))
    if (hasFailed(stateOf(run))) return run;
  return undefined;
}

interface MissedTimes extends Pick<JobFailureSummary, 'missed' | 'lastMs'> {
  readonly rowsRead: number;
  readonly reason: string;
}

async function missedTimes(reader: DiskReader, uid: string, { sinceMs, isWanted }: Since): Promise<MissedTimes> {
  const sum = { missed: 0, lastMs: 0, reason: '', rowsRead: 0 };
  for await (const fire of newestFires(reader, uid, Number.POSITIVE_INFINITY)) {
    const isOld = fire.lastMs < sinceMs;
    if ((isOld && !(isWanted && sum.lastMs === 0)) || sum.rowsRead === FIRES_MAX) break;
    sum.rowsRead += 1;
    if (fire.outcome !== 'missed' || fire.isMadeUp === true) continue;
    if (sum.lastMs === 0) Object.assign(sum, { lastMs: fire.lastMs, reason: fire.reason });
    sum.missed += countSince(fire, isOld ? fire.lastMs : sinceMs);
  }
  return sum;
}

/** Prorates a range that started before `sinceMs`. */
function countSince({ firstMs, lastMs, count }: FireRow, sinceMs: number): number {
  if (firstMs >= sinceMs || count === 1) return count;
  return 1 + Math.floor(((lastMs - sinceMs) / (lastMs - firstMs)) * (count - 1));
}
