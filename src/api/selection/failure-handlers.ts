/** Handlers that list a job's kept failures and retrying runs. */
import { unescapeKey } from '../../jobs/runs/repeat-key.ts';
import { failureRetentionMs } from '../../jobs/runs/retention-policy.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { ErrorGroup } from '../../scheduler/state/model/failure-rows.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { FAILURE_FILTERS, FAILURE_OPERATIONS, writeFailureCursor } from '../failures/definitions.ts';
import type { FoundFailure } from '../failures/kept-failures.ts';
import type { KeptFailures } from '../failures/schemas.ts';
import { checkRetries } from '../failures/start-review.ts';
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
import { requireJob } from '../require-job.ts';
import type { RunSelector } from '../runs/selector.ts';
import { ALL_FAILURES } from '../state/failure-rows.ts';
import { replayRuns } from './replay-runs.ts';
import { readSelector } from './scan.ts';

export const FAILURE_HANDLERS = {
  'queue-failures': listFailures,
  'queue-retrying': listRetrying,
  'run-again': replayRuns,
};

const LISTED_DEFAULT = 100;

async function listFailures(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name, query } = request;
  const {
    limit = LISTED_DEFAULT,
    cursor: range = ALL_FAILURES,
    missing,
  } = readFields(FAILURE_OPERATIONS['queue-failures'].query, query);
  if (missing === 'empty' && (await context.backend.jobs.get(name)) === undefined)
    return { status: 200, headers: {}, body: noFailures(name) };
  const { job: view } = await requireJob(context, name);
  const filter = readFilter(context, request, view);
  const page = await context.backend.failures.kept(name, { filter, range, limit });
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
    items: items.map((item) => ({
      ...writeFailure(item),
      expires_at: writeInstant(item.atMs + failureRetentionMs(view.job, item)),
      retry_obstacle: obstacles?.get(item.run)?.code,
    })),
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
  const filter = readFilter(context, request, (await requireJob(context, name)).job);
  const page = await context.backend.failures.retrying(name, { filter, limit, isSample: sample === 'true' });
  if (page === undefined) throw unknownJob(name);
  const items = page.items.map((item) => ({
    ...writeFailure(item),
    attempts: item.attempts,
    retry_at: writeInstant(item.retryMs),
  }));
  const { total, count, groups, isCut } = page;
  const body = { job: name, total, count, groups: groups.map(writeGroup), items, is_cut: isCut };
  return { status: 200, headers: indexHeader(page.index), body };
}

function writeGroup({ id, type, error, count, messages = {}, firstMs, lastMs }: ErrorGroup): JsonOut {
  const counted = Object.values(messages);
  const compared = counted.reduce((sum, runs) => sum + runs, 0);
  return {
    ...{ id, type, error, count, first_at: writeInstant(firstMs), last_at: writeInstant(lastMs) },
    messages: Math.max(1, counted.length),
    has_more_messages: count > Math.max(1, compared),
  };
}

function writeFailure({ run, group, error = '', atMs, key, concurrencyKey, attributes }: FoundFailure) {
  return {
    ...{ run, ...attributes, group, error, failed_at: writeInstant(atMs) },
    key: key && unescapeKey(key),
    concurrency_key: concurrencyKey,
  };
}

export function readFilter(context: ApiContext, { query }: ApiRequest, { zone }: JobView): RunSelector {
  const { key, ...selector } = readSelector(query, wallClockIn(context, zone), FAILURE_FILTERS);
  return { ...selector, eitherKey: key };
}

function noFailures(job: string): KeptFailures {
  return { job, count: 0, groups: [], items: [], next: null, dropped: 0, expired: 0, dropped_results: 0 };
}
