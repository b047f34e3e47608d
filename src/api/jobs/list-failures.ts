/**
 * Lists recent failures with one item per job. Infrequent jobs come first, so that a job failing every second never
 * crowds out a nightly one. Rows are read only for the candidates that the job index selects.
 */
import { pause } from '../../base/system-clock.ts';
import { parseRunId } from '../../jobs/ids.ts';
import { CAUSE } from '../../jobs/run.ts';
import { decisiveAttempt } from '../../jobs/runs/describe-outcome.ts';
import { attemptViewsOf, jobView } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { AttemptView, JobView } from '../../scheduler/state/model/views.ts';
import { endedRuns } from '../runs/list-runs.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobEntry } from '../state/job-entry.ts';
import { hasMetadata, type JobScope } from '../state/job-filters.ts';
import { selectPage } from '../state/page.ts';
import { isLasting, type JobFailureSummary, plannedIntervalMs, summarizeFailures } from './job-failures.ts';

export interface FailureFilter extends JobScope {
  readonly sinceMs: number;
  readonly nowMs: number;
  readonly metadata: Readonly<Record<string, string>>;
  readonly limit: number;
}

export interface JobFailures extends JobFailureSummary {
  readonly view: JobView;
  /** The attempt that explains why `run` failed. */
  readonly execution: AttemptView | null;
}

export interface FailuresPage {
  readonly items: readonly JobFailures[];
  /** More jobs may have failures. */
  readonly isCut: boolean;
}

/** Jobs examined per response. */
const JOBS_MAX = 2_000;
/** Maximum rows read per response. Infrequent jobs are read first, so the limit cuts off only frequent ones. */
const ROWS_MAX = 40_000;
/** Rows scanned in the index of finished runs. */
const ENDED_MAX = 20_000;
const JOBS_PER_TURN = 20;

export async function listFailures(
  reader: DiskReader,
  jobs: Iterable<JobEntry>,
  filter: FailureFilter,
): Promise<FailuresPage> {
  const { sinceMs, nowMs, metadata, limit } = filter;
  const unplanned = await missedUnplanned(reader, sinceMs);
  const candidates = await selectPage(jobs, {
    fits: (job) =>
      hasMetadata(job, metadata) &&
      filter.fits?.(job) !== false &&
      (mayHaveFailures(job, sinceMs) || unplanned.has(job.uid)),
    compare: (left, right) => byWeight(weightOf(left), weightOf(right)),
    start: 0,
    end: JOBS_MAX,
  });
  const found: (JobFailureSummary & { readonly uid: string })[] = [];
  let [examined, rows] = [0, 0];
  for (const [at, job] of candidates.items.entries()) {
    if (rows >= ROWS_MAX) break;
    const status = reader.get(keys.status(job.uid));
    examined += 1;
    // The job was deleted meanwhile.
    if (status === undefined) continue;
    const hasRuns = hasFailedRuns(job, sinceMs) || unplanned.has(job.uid);
    const { failures, rowsRead } = await summarizeFailures(reader, job, {
      sinceMs,
      nowMs,
      status: hasRuns ? status : null,
    });
    rows += rowsRead;
    if (failures !== undefined) found.push({ ...failures, uid: job.uid });
    if (at % JOBS_PER_TURN === JOBS_PER_TURN - 1) await pause();
  }
  const source = reader.asSource();
  const items = found
    .sort(byWeight)
    .slice(0, limit)
    .flatMap(({ uid, ...failures }): JobFailures[] => {
      const row = source.get(keys.job(uid));
      if (row === undefined || source.get(keys.status(uid)) === undefined) return [];
      const attempts = failures.run === null ? [] : attemptViewsOf(source, failures.run);
      return [
        {
          ...failures,
          view: jobView(source, row),
          execution: decisiveAttempt(attempts, ({ state }) => state) ?? null,
        },
      ];
    });
  return { items, isCut: found.length > limit || candidates.total > examined };
}

/** A cheap pre-check. Nothing was missed if the job's latest range of times ran and began before `sinceMs`. */
function mayHaveFailures(job: JobEntry, sinceMs: number): boolean {
  const { newest } = job;
  if (isLasting(job) || hasFailedRuns(job, sinceMs)) return true;
  return newest !== null && newest.lastMs >= sinceMs && !(newest.hasRun && newest.firstMs < sinceMs);
}

function hasFailedRuns({ hasUnresolvedFailure, lastErrorMs }: JobEntry, sinceMs: number): boolean {
  return hasUnresolvedFailure || (lastErrorMs ?? 0) >= sinceMs;
}

type Weight = Pick<JobFailureSummary, 'isLasting' | 'intervalMs' | 'job'>;

function weightOf(job: JobEntry): Weight {
  return { isLasting: isLasting(job), intervalMs: plannedIntervalMs(job) ?? Number.POSITIVE_INFINITY, job: job.name };
}

/** Jobs that are still failing come first, then infrequent jobs. */
function byWeight(left: Weight, right: Weight): number {
  if (left.isLasting !== right.isLasting) return left.isLasting ? -1 : 1;
  if (left.intervalMs !== right.intervalMs) return left.intervalMs > right.intervalMs ? -1 : 1;
  return left.job < right.job ? -1 : 1;
}

/** Finds jobs with a missed manual or dependent run. Such runs do not appear among the schedule outcomes. */
async function missedUnplanned(reader: DiskReader, sinceMs: number): Promise<ReadonlySet<string>> {
  const jobs = new Set<string>();
  const asked = { after: null, sinceMs, untilMs: null, states: ['missed'] as const };
  let rows = 0;
  for await (const { place, state, skipped = 0 } of endedRuns(reader, asked)) {
    const parts = state === 'missed' ? parseRunId(place.run) : undefined;
    if (parts !== undefined && parts.cause !== CAUSE.schedule) jobs.add(parts.uid);
    rows += 1 + skipped;
    if (rows >= ENDED_MAX) break;
  }
  return jobs;
}
