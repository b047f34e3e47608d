/** Handlers that report recently failed jobs (`failures`) and scheduled times that did not run (`missed`). */

import { pluralize } from '../../base/text/pluralize.ts';
import { DAY_MS } from '../../base/time-units.ts';
import type { AttentionKind } from '../../jobs/attention.ts';
import { hasPauseEnded } from '../../jobs/pause.ts';
import { describeMiss } from '../../jobs/runs/describe-wait.ts';
import { surpriseWarnings } from '../../jobs/runs/repair-surprises.ts';
import { type WallClock, writeInstant } from '../../jobs/schedule/time/instant.ts';
import { triggersOf } from '../../jobs/triggers.ts';
import type { Warning } from '../../jobs/warning.ts';
import { runView } from '../../scheduler/state/model/reader.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { writeJob, writePause } from '../job-json.ts';
import type { JsonOut } from '../json.ts';
import { OPERATIONS } from '../operation-table.ts';
import { invalidField, readFields, readJobsQuery, readMetadata } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  clusterNow,
  indexHeader,
  type Query,
  wallClockIn,
  warningHeader,
  withWarnings,
} from '../request.ts';
import { requireJob } from '../require-job.ts';
import { writeErrorLines } from '../runs/output-text.ts';
import { RunExplainer } from '../runs/run-explainer.ts';
import { writeInstantOrNull } from '../view-json.ts';
import { unrecordedWarnings } from './deletion-gap.ts';
import type { FailureFilter, JobFailures } from './list-failures.ts';

export async function readFailures(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const filter = readFailuresQuery(request.query, wallClockIn(context));
  const { items, isCut, index } = await context.backend.jobs.failures(filter);
  const warnings = isCut
    ? [`the list ends after ${pluralize(items.length, 'job')}: there may be more with failures`]
    : [];
  const words = new RunExplainer(
    context,
    items.map(({ view }) => view),
  );
  const reasons = await Promise.all(items.map((item) => reasonOf(context, words, item)));
  const { problems } = await context.backend.attention.ofJobs(items.map(({ job }) => job));
  const body = {
    since: writeInstant(filter.sinceMs),
    items: items.map((item, position) =>
      writeFailures(withAcknowledgement(item, problems), reasons[position] ?? '', clusterNow(context)),
    ),
    is_cut: isCut,
  };
  return { status: 200, headers: { ...indexHeader(index), ...warningHeader(warnings) }, body };
}

type Problems = Awaited<ReturnType<ApiContext['backend']['attention']['ofJobs']>>['problems'];

const FAILURE_KINDS: readonly AttentionKind[] = [
  'quarantined',
  'failed-workflow',
  'failed-run',
  'missed',
  'unretried-failures',
];

/** A job's failures are acknowledged if all the problems that they cause are. */
function withAcknowledgement(item: JobFailures, problems: Problems): JobFailures {
  const all = problems.filter(({ job, kind }) => job.name === item.job && FAILURE_KINDS.includes(kind));
  // A failed workflow run stands for the failure of its root.
  const root = all.find(({ kind }) => kind === 'failed-workflow');
  const own = all.filter((problem) => root === undefined || problem === root || problem.workflow !== root.workflow);
  const { taken: ofJob, ...view } = item.view;
  const taken = own.every((problem) => problem.taken !== undefined) ? (own[0]?.taken ?? ofJob) : undefined;
  return { ...item, view: { ...view, ...(taken && { taken }) } };
}

function readFailuresQuery(query: Query, clock: WallClock): FailureFilter {
  const { since, limit = 100 } = readFields(OPERATIONS.failures.query, query);
  const { nowMs } = clock;
  return { sinceMs: since?.(clock) ?? nowMs - DAY_MS, nowMs, metadata: readMetadata(query), limit };
}

function writeFailures(item: JobFailures, reason: string, nowMs: number): JsonOut {
  const { view, run, failed, missed, isLasting, lastMs, missReason, countedFromMs, intervalMs } = item;
  const attempt = item.execution;
  const {
    displayname = '',
    next = null,
    paused = null,
    disabled = false,
    zone = '',
    taken,
    quarantine,
  } = writeJob(view, nowMs);
  return {
    job: view.job.name,
    ...{ displayname, zone, failed, missed },
    repaired: item.repaired,
    is_lasting: isLasting,
    last_at: writeInstant(lastMs),
    reason,
    last_line: '',
    ...writeErrorLines(attempt),
    run: run?.id ?? null,
    node_name: attempt?.nodeName ?? null,
    outcome: missReason === '' ? (run?.phase ?? 'failed') : 'missed',
    counted_from: writeInstantOrNull(countedFromMs),
    interval_ms: Math.round(intervalMs),
    ...{ next, paused, disabled },
    ...(taken === undefined ? {} : { taken }),
    ...(quarantine === undefined ? {} : { quarantine }),
  };
}

async function reasonOf({ backend }: ApiContext, words: RunExplainer, item: JobFailures): Promise<string> {
  const { view, run, execution: attempt, missReason, lastMs } = item;
  const name = view.job.name;
  if (missReason === '') {
    if (run === null && item.isRunKept) return 'an attempt of an earlier run failed';
    if (run === null) return 'an attempt failed, and its run is no longer kept';
    return words.why({ run: runView(run), telling: attempt ?? undefined });
  }
  // A time that was missed for lack of a node still has a run, which records the nodes that were available.
  const missed = run ?? (missReason === 'no-target' ? (await backend.fires.at(name, lastMs))?.run?.run : undefined);
  return describeMiss(missReason, await words.lacking({ ...missed, job: name, state: 'missed', reason: missReason }));
}

const RANGES_DEFAULT = 100;
const JOBS_MAX = 1_000;
/** Jobs read per batch before yielding to other requests. */
const JOBS_PER_BATCH = 10;

export async function readMissedTimes(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  if (request.name !== '') {
    const found = await requireJob(context, request.name);
    const { body, surprises } = await missedTimesByJob(context, request, [found.job], found.job.zone);
    return withWarnings({ status: 200, headers: indexHeader(found.index), body }, surprises);
  }
  const { filter, warnings } = readJobsQuery(request.query, clusterNow(context));
  const end = Math.min(filter.end ?? Number.POSITIVE_INFINITY, filter.start + JOBS_MAX);
  const { items, total, index } = await context.backend.jobs.list({ ...filter, end });
  const headers = { 'X-Total-Count': String(total), ...indexHeader(index) };
  const { body, surprises } = await missedTimesByJob(context, request, items);
  return withWarnings({ status: 200, headers, body }, [...warnings, ...surprises]);
}

async function missedTimesByJob(
  context: ApiContext,
  { query }: ApiRequest,
  jobs: readonly JobView[],
  zone?: string,
): Promise<{ readonly body: JsonOut[]; readonly surprises: readonly Warning[] }> {
  const clock = wallClockIn(context, zone);
  const {
    from,
    to,
    also = [],
    as_scheduled,
    limit = RANGES_DEFAULT,
    times: timesMax = 0,
    schedules,
  } = readFields(OPERATIONS.missed.query, query);
  const toMs = to?.(clock) ?? clock.nowMs;
  const fromMs = from?.(clock) ?? toMs - DAY_MS;
  if (fromMs > toMs) throw invalidField('from', query['from'], "a time before 'to'", "is later than 'to'");
  const withExcluded: string[] = [];
  const missedTimesOf = async ({ job, zone, paused }: JobView): Promise<readonly JsonOut[]> => {
    const found = await context.backend.fires.missed(job.name, {
      fromMs,
      toMs,
      also,
      isAsScheduled: as_scheduled === 'true',
      timesMax,
    });
    if (found === undefined) return [];
    if (found.hasExcluded) withExcluded.push(job.name);
    const { stretches, times, others, lackingParents, keyed } = found;
    const count = stretches.reduce((sum, range) => sum + range.count, 0);
    const isKeyed =
      keyed && (schedules === 'true' || keyed.misses.some((miss) => miss.lastMs >= fromMs && miss.firstMs <= toMs));
    if (!isKeyed && count + others.paused + others.restored + others.skipped === 0) return [];
    const shown = stretches.slice(0, limit).map(({ firstMs, lastMs, ...range }) => ({
      first: writeInstant(firstMs),
      last: writeInstant(lastMs),
      ...range,
    }));
    const [newest, oldest] = [stretches[0], stretches.at(-1)];
    return [
      {
        job: job.name,
        zone,
        parent_job: job.parentJob,
        parents: [...triggersOf(job).parents],
        lacking_parents: [...lackingParents],
        paused: paused && !hasPauseEnded(paused, clusterNow(context)) ? writePause(paused) : null,
        count,
        first: writeInstantOrNull(oldest?.firstMs ?? null),
        last: writeInstantOrNull(newest?.lastMs ?? null),
        stretches: shown,
        times: times.map(writeInstant),
        others: { ...others },
        ...(keyed && { schedules: keyed.count }),
      },
    ];
  };
  const lines: JsonOut[] = [];
  for (let at = 0; at < jobs.length; at += JOBS_PER_BATCH) {
    const some = await Promise.all(jobs.slice(at, at + JOBS_PER_BATCH).map(missedTimesOf));
    lines.push(...some.flat());
  }
  const unrecorded = await unrecordedWarnings(context, jobs, { fromMs, toMs });
  return { body: lines, surprises: [...surpriseWarnings('excluded', withExcluded.sort()), ...unrecorded] };
}
