/** The bulk actions on the runs of one job: its kept failures, or its delayed and retrying runs. */

import { CodedError } from '../../../base/errors.ts';
import { levelOf } from '../../../base/features.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { PROMOTED_KINDS } from '../../../scheduler/state/model/promotion.ts';
import { FAILURE_OPERATIONS, QUEUE_STEP_PARAMS } from '../../failures/definitions.ts';
import { retryOne } from '../../failures/retry-one.ts';
import { startReview } from '../../failures/start-review.ts';
import { afterWrite, readAfterWrite } from '../../partial-write.ts';
import { readFields } from '../../query.ts';
import { REPAIR_OPERATIONS } from '../../repairs/definitions.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, hasFeatureLevel, warningHeader } from '../../request.ts';
import { requireJob } from '../../require-job.ts';
import { writeResolvedEnd } from '../../resolved-ends.ts';
import { skipWarnings } from '../../runs/repair-warnings.ts';
import { writeScanCursor } from '../../runs/scan-cursor.ts';
import { type RunSelector, selectsBeyond } from '../../runs/selector.ts';
import { visibilityFor } from '../../runs/visibility.ts';
import { readFilter } from '../failure-handlers.ts';
import { actOnSelection } from './act.ts';
import { BulkWriter } from './bulk-writer.ts';

export const QUEUE_ACTION_HANDLERS = {
  'queue-retry': (context: ApiContext, request: ApiRequest) => settle(context, request, 'retry'),
  'queue-discard': (context: ApiContext, request: ApiRequest) => settle(context, request, 'discard'),
  'queue-run-now': runMatchingNow,
};

const OPERATIONS = { retry: 'queue-retry', discard: 'queue-discard', now: 'queue-run-now' } as const;
const TIMEOUT_DEFAULT_MS = 3_600_000;

async function settle(context: ApiContext, request: ApiRequest, action: 'retry' | 'discard'): Promise<ApiResponse> {
  const { name, query } = request;
  const { all } = readFields(FAILURE_OPERATIONS[OPERATIONS[action]].query, query);
  await context.backend.catchUp();
  const { job: view } = await requireJob(context, name);
  const selector = readFilter(context, request, view);
  if (all !== 'true' && !selectsBeyond(selector))
    throw new CodedError('invalid', 'select failures with group, since, until, type, key or run, or set all to true');
  if (action === 'retry' && selector.run !== undefined) return retryOne(context, request, view, selector, selector.run);
  const { writer, next, warnings } = await act(context, request, action, selector);
  const { matched, changed, skipped, skippedBecause, blockedBy } = writer;
  const { 'already-done': superseded = 0, gone = 0 } = skipped;
  const contents = await readAfterWrite(context.backend.jobs.contents(name));
  const retries = { retried: changed, skipped: matched - changed - superseded - gone, skipped_because: skippedBecause };
  const body = {
    job: name,
    ...(action === 'retry' ? retries : { discarded: changed }),
    resolved_until: writeResolvedEnd(selector.untilMs),
    problem: blockedBy && { code: blockedBy.code, detail: blockedBy.message },
    remaining: contents?.keptFailures ?? 0,
    next,
  };
  return { status: 200, headers: warningHeader(warnings ? [...skipWarnings(superseded), ...warnings] : []), body };
}

async function runMatchingNow(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { all, only, group, key } = readFields(REPAIR_OPERATIONS['queue-run-now'].query, request.query);
  await context.backend.catchUp();
  await requireJob(context, request.name);
  if (all !== 'true' && (only ?? group ?? key) === undefined)
    throw new CodedError('invalid', 'select runs with only, group or key, or set all to true');
  const phases = only === undefined ? PROMOTED_KINDS : [only];
  const { writer, next } = await act(context, request, 'now', { phases, group, eitherKey: key });
  if (writer.blockedBy !== undefined)
    throw afterWrite(writer.blockedBy, `the request has already promoted ${pluralize(writer.changed, 'run')}`);
  return { status: 200, headers: {}, body: { job: request.name, promoted: writer.changed, next } };
}

async function act(context: ApiContext, request: ApiRequest, action: keyof typeof OPERATIONS, selector: RunSelector) {
  const { name: job, query } = request;
  const { cursor = null, timeout: timeoutMs = TIMEOUT_DEFAULT_MS } = readFields(QUEUE_STEP_PARAMS, query);
  const { phases } = selector;
  const isNamed = await hasFeatureLevel(context, levelOf('queue-actions'));
  const review = action === 'retry' ? startReview(context, request) : undefined;
  const writer = new BulkWriter(
    context,
    { ...request, query: { ...query, job } },
    { action, ...(phases && { phases }), ...(isNamed && { operation: OPERATIONS[action] }) },
    { review, isOfQueue: true },
  );
  const scan = { selector: { ...selector, job }, visible: visibilityFor(request), cursor, timeoutMs };
  const order = action === 'now' ? 'due' : 'failure';
  const { next } = await actOnSelection(context, { ...scan, order, nowMs: Math.floor(context.clock.now()) }, writer);
  return { writer, next: next && writeScanCursor(next), warnings: review?.warnings };
}
