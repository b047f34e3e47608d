/** Handlers that list, retry and discard a job's kept failures. */
import { CodedError } from '../../base/errors.ts';
import { forbidsOverlap, fullJob } from '../../jobs/job.ts';
import { isProblem } from '../../jobs/run.ts';
import { unescapeKey } from '../../jobs/runs/repeat-key.ts';
import { failureRetentionMs } from '../../jobs/runs/retention-policy.ts';
import type { Work } from '../../jobs/runs/work-state.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { ErrorGroup } from '../../scheduler/state/model/failure-rows.ts';
import type { Settled } from '../../scheduler/state/model/intent.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import type { JsonOut } from '../json.ts';
import { unknownJob } from '../problem.ts';
import { readFields } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  indexHeader,
  wallClockIn,
  warningHeader,
} from '../request.ts';
import { writeResolvedEnd } from '../resolved-ends.ts';
import { repeatWarnings, skipWarnings } from '../runs/repair-warnings.ts';
import { unknownRun } from '../runs/unknown-run.ts';
import { readSelector } from '../selection/scan.ts';
import { type RunSelector, selectsBeyond } from '../selection/selector.ts';
import { ALL_FAILURES, type FailureRange } from '../state/failure-rows.ts';
import { FAILURE_FILTERS, FAILURE_OPERATIONS, writeFailureCursor } from './definitions.ts';
import type { FoundFailure } from './kept-failures.ts';
import { missingParentsError } from './missing-parents.ts';
import { replayRuns } from './replay-runs.ts';
import type { RetryReview } from './retry-review.ts';
import { settleInParts, settleSome } from './settle.ts';
import { checkRetries, startReview } from './start-review.ts';

export const FAILURE_HANDLERS = {
  'queue-failures': listFailures,
  'queue-retrying': listRetrying,
  'queue-retry': retryFailures,
  'queue-discard': discardFailures,
  'run-again': replayRuns,
};

const LISTED_DEFAULT = 100;
const TIMEOUT_DEFAULT_MS = 3_600_000;
/** Failures selected per read. Each read waits for the state to be flushed. */
const SELECTED_MAX = 5_000;

async function listFailures(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name, query } = request;
  const { limit = LISTED_DEFAULT, cursor: range = ALL_FAILURES } = readFields(
    FAILURE_OPERATIONS['queue-failures'].query,
    query,
  );
  const view = await jobOf(context, name);
  const filter = readFilter(context, request, view);
  const page = await context.backend.failures.kept(name, { filter, range, limit, purpose: 'list' });
  if (page === undefined) throw unknownJob(name);
  const { groups, items, next, status } = page;
  const { obstacles, warnings } = await checkRetries(
    context,
    request,
    items.map(({ run }) => run),
  );
  const body = {
    job: name,
    count: groups.reduce((sum, { count }) => sum + count, 0),
    groups: groups.toSorted((left, right) => right.count - left.count).map(writeGroup),
    items: items.map((item) => writeFailure(item, failureRetentionMs(view.job, item), obstacles?.get(item.run)?.code)),
    next: next && writeFailureCursor(next),
    dropped: status.droppedFailures,
    expired: status.expiredFailures,
    dropped_results: status.droppedResults,
    evicted_payloads: status.evictedFailedPayloads || undefined,
  };
  return { status: 200, headers: { ...indexHeader(page.index), ...warningHeader(warnings) }, body };
}

async function listRetrying(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name, query } = request;
  const { limit = LISTED_DEFAULT, sample } = readFields(FAILURE_OPERATIONS['queue-retrying'].query, query);
  const filter = readFilter(context, request, await jobOf(context, name));
  const page = await context.backend.failures.retrying(name, { filter, limit, isSample: sample === 'true' });
  if (page === undefined) throw unknownJob(name);
  const items = page.items.map(
    ({ run, group, error, attempts, atMs, retryMs, key, concurrencyKey, runType: type }) => ({
      ...{ run, type, group, error, attempts, failed_at: writeInstant(atMs), retry_at: writeInstant(retryMs) },
      key: key && unescapeKey(key),
      concurrency_key: concurrencyKey,
    }),
  );
  const { total, count, groups, isCut } = page;
  const body = { job: name, total, count, groups: groups.map(writeGroup), items, is_cut: isCut };
  return { status: 200, headers: indexHeader(page.index), body };
}

function writeGroup({ id, type, error, count, firstMs, lastMs }: ErrorGroup): JsonOut {
  return { id, type, error, count, first_at: writeInstant(firstMs), last_at: writeInstant(lastMs) };
}

function writeFailure(
  { run, group, error = '', atMs, key, concurrencyKey, runType: type }: FoundFailure,
  forMs: number,
  obstacle?: string,
): JsonOut {
  return {
    ...{ run, type, group, error, failed_at: writeInstant(atMs), expires_at: writeInstant(atMs + forMs) },
    retry_obstacle: obstacle,
    key: key && unescapeKey(key),
    concurrency_key: concurrencyKey,
  };
}

async function retryFailures(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const selection = await readSelection(context, request, 'queue-retry');
  const { run } = selection.filter;
  const isSingle = run !== undefined && !selectsBeyond(selection.filter, 'run');
  const tally = await (isSingle ? retryOne(context, request, selection, run) : settleAll(context, request, selection));
  const { done: retried, skipped, skippedBecause, lastRun } = tally;
  const own = { retried, skipped, skipped_because: skippedBecause, run: run && lastRun };
  const headers = warningHeader([
    ...skipWarnings(tally.superseded ?? 0),
    ...repeatWarnings(`run ${run}`, tally.repeats),
    ...selection.review.warnings,
  ]);
  return { status: 200, headers, body: { job: request.name, ...own, ...writeProgress(selection, tally) } };
}

async function discardFailures(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const selection = await readSelection(context, request, 'queue-discard');
  const tally = await settleAll(context, request, selection);
  const body = { job: request.name, discarded: tally.done, ...writeProgress(selection, tally) };
  return { status: 200, headers: {}, body };
}

function writeProgress(
  { filter }: Selection,
  { error, remaining, next }: Tally,
): Readonly<Record<string, JsonOut | undefined>> {
  return {
    resolved_until: writeResolvedEnd(filter.untilMs),
    problem: error && { code: error.code, detail: error.message },
    remaining,
    next: next && writeFailureCursor(next),
  };
}

interface Selection {
  readonly view: JobView;
  readonly review: RetryReview;
  readonly action: 'retry' | 'discard';
  readonly filter: RunSelector;
  readonly cursor: FailureRange | undefined;
  readonly timeoutMs: number;
}

async function readSelection(
  context: ApiContext,
  request: ApiRequest,
  operation: 'queue-retry' | 'queue-discard',
): Promise<Selection> {
  const { query: params } = FAILURE_OPERATIONS[operation];
  const { all, cursor, timeout: timeoutMs = TIMEOUT_DEFAULT_MS } = readFields(params, request.query);
  await context.backend.catchUp();
  const view = await jobOf(context, request.name);
  const filter = readFilter(context, request, view);
  if (all !== 'true' && !selectsBeyond(filter))
    throw new CodedError('invalid', 'select failures with group, since, until, type, key or run, or set all to true');
  const review = startReview(context, request);
  return { view, review, action: operation === 'queue-retry' ? 'retry' : 'discard', filter, cursor, timeoutMs };
}

function readFilter(context: ApiContext, { query }: ApiRequest, { zone }: JobView): RunSelector {
  const { key, ...selector } = readSelector(query, wallClockIn(context, zone), FAILURE_FILTERS);
  return { ...selector, eitherKey: key };
}

async function jobOf({ backend }: ApiContext, name: string): Promise<JobView> {
  const found = await backend.jobs.get(name);
  if (found === undefined) throw unknownJob(name);
  return found.job;
}

interface Tally {
  done: number;
  skipped: number;
  skippedBecause?: string;
  lastRun?: string;
  superseded?: number;
  repeats?: Work | undefined;
  remaining: number;
  next: FailureRange | null;
  /** What stopped the request after it had changed something. */
  error?: CodedError;
}

function count(tally: Tally, { outcomes, failedRuns }: Settled): Tally {
  tally.remaining = failedRuns;
  for (const outcome of outcomes) {
    if (outcome.type === 'retried') [tally.lastRun, tally.repeats] = [outcome.run, outcome.repeats];
    if (outcome.type === 'superseded') tally.superseded = (tally.superseded ?? 0) + 1;
    if (outcome.type === 'discarded' || (outcome.type === 'retried' && outcome.isRepeated !== true)) tally.done += 1;
    if (outcome.type !== 'refused') continue;
    tally.skipped += 1;
    tally.skippedBecause ??= outcome.message;
  }
  return tally;
}

async function settleAll(context: ApiContext, request: ApiRequest, selection: Selection): Promise<Tally> {
  const { backend, clock } = context;
  const { name } = request;
  const { view, review, action, filter, cursor, timeoutMs } = selection;
  const job = fullJob(view.job);
  const untilMs = clock.monotonic() + timeoutMs;
  // An empty first entry fixes the end of the range, also for a repeated request. Retries that fail again lie beyond it.
  const first = await settleSome(context, request, { name, action, runs: [] });
  const next = cursor ?? { from: 0, to: first.finishedNext };
  const tally: Tally = { done: 0, skipped: 0, remaining: first.failedRuns, next };
  try {
    while (tally.next !== null) {
      const range = tally.next;
      const page = await backend.failures.kept(name, { filter, range, limit: SELECTED_MAX, purpose: 'settle' });
      if (page === undefined) throw unknownJob(name);
      tally.remaining = page.status.failedRuns;
      const runs = page.items.map(({ run }) => run);
      // Reading each run would slow down the retry of an ordinary queue.
      if (action === 'retry' && (forbidsOverlap(job) || job.targets !== 1 || view.dependentJobs.length > 0))
        await review.add(runs, 'write');
      for await (const { settled, from } of settleInParts(context, request, {
        name,
        action,
        runs,
        ...review.options,
      })) {
        count(tally, settled);
        const following = page.items[from + settled.outcomes.length];
        if (following === undefined) break;
        tally.next = { ...range, from: following.number };
        if (clock.monotonic() >= untilMs) return tally;
      }
      tally.next = page.next;
      if (clock.monotonic() >= untilMs) break;
    }
  } catch (error) {
    if (!(error instanceof CodedError) || tally.done === 0) throw error;
    tally.error = error;
  }
  return tally;
}

/** Also retries a failed run that is not a kept failure, such as a scheduled run. */
async function retryOne(
  context: ApiContext,
  request: ApiRequest,
  { view, review }: Selection,
  id: string,
): Promise<Tally> {
  const { name } = request;
  const { run } = (await context.backend.runs.get(id)) ?? {};
  if (run?.job === name && !isProblem(run.state) && (run.repair?.state ?? 'dismissed') === 'dismissed')
    throw new CodedError('conflict', `run ${id} has not failed: its state is ${run.state}`);
  const missing = run && missingParentsError(run, view);
  if (missing !== undefined) throw missing;
  if (run?.job === name) await review.add([id], 'by-id');
  // Submit even if the run is unknown: its retry may have removed it, and a repeated request gets the stored response.
  const settled = await settleSome(context, request, {
    name,
    action: run === undefined ? 'retry' : 'replay',
    runs: [id],
    ...review.options,
  });
  if (settled.outcomes[0]?.type === 'gone') throw await unknownRun(context, id, name);
  return count({ done: 0, skipped: 0, remaining: 0, next: null }, settled);
}
