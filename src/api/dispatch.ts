/**
 * Dispatches requests to their handlers, for all transports. Transports differ only in how they find the operation and
 * write the response.
 *
 *   HTTP ─┐
 *         ├─► ApiRequest ─► dispatchRequest ─► authorize ─► handler ─► Backend
 *   NATS ─┘                    └─ turns errors into problem responses and records metrics
 */

import { CodedError } from '../base/errors.ts';
import { writeInstant } from '../jobs/schedule/time/instant.ts';
import { stalenessHeaders, stalenessWarning } from '../jobs/staleness.ts';
import { authorizeRequest, whileValid } from './access/authorize.ts';
import { ACCESS_HANDLERS } from './access/handlers.ts';
import { redactSecrets } from './access/redact.ts';
import { AGENT_HANDLERS } from './agents/handlers.ts';
import { AUDIT_HANDLERS } from './audit/handlers.ts';
import { BACKFILL_HANDLERS } from './backfills/handlers.ts';
import { unlessAwaitingRestore } from './backup/await-restore.ts';
import { BACKUP_HANDLERS } from './backup/handlers.ts';
import { JOB_RESTORE_HANDLERS } from './backup/job-restore-handlers.ts';
import { CALENDAR_HANDLERS } from './calendars/handlers.ts';
import { getEvents } from './cluster/change-stream.ts';
import { CLUSTER_HANDLERS } from './cluster/handlers.ts';
import { MEMBERSHIP_HANDLERS } from './cluster/membership-handlers.ts';
import { DISK_HANDLERS } from './disk/handlers.ts';
import { DKRON_HANDLERS } from './dkron/handlers.ts';
import { DOCTOR_HANDLERS } from './doctor/handlers.ts';
import { UNTIL_HEADER } from './http-constants.ts';
import { ignoredWarnings, jsonOf, rejectIgnoredInput } from './ignored-input.ts';
import { explainTime } from './jobs/explain-time.ts';
import { readFailures, readMissedTimes } from './jobs/failures.ts';
import { JOB_HANDLERS } from './jobs/handlers.ts';
import { planJobs } from './jobs/plan-jobs.ts';
import { previewSchedule } from './jobs/preview-schedule.ts';
import { checkDocument, putJob } from './jobs/put-job.ts';
import { applyList, putList } from './jobs/put-list.ts';
import { readStarts, readTimeline } from './jobs/timeline.ts';
import { keepPayloadsOpaque, shorten } from './json.ts';
import { NOTIFICATION_HANDLERS } from './notifications/handlers.ts';
import { openApiDocument } from './openapi.ts';
import { COMMON_QUERY, OPERATION_ENTRIES, type OperationName } from './operation-table.ts';
import { invalid, problem, problemOf } from './problem.ts';
import { listAttention } from './problems/handlers.ts';
import { isConsistent } from './query.ts';
import { absoluteTime } from './query-parsers.ts';
import { QUEUE_SCHEDULE_HANDLERS } from './queue-schedules/handlers.ts';
import { QUEUE_HANDLERS } from './queues/handlers.ts';
import { PURGE_HANDLERS } from './queues/purge-handlers.ts';
import { retryRun } from './repairs/retry-run.ts';
import { runNow } from './repairs/run-now.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  type ApiTransport,
  type Operation,
  wallClockIn,
  withWarnings,
} from './request.ts';
import { BATCH_HANDLERS } from './runs/batch-handlers.ts';
import { ENQUEUE_HANDLERS } from './runs/enqueue-handlers.ts';
import { getLogs } from './runs/follow-run.ts';
import { RUN_READ_HANDLERS } from './runs/read-handlers.ts';
import { countRefusedRun } from './runs/refused-runs.ts';
import { handleRequestStream } from './runs/request-stream.ts';
import { RUN_START_HANDLERS } from './runs/start-handlers.ts';
import { withUploads } from './runs/unused-uploads.ts';
import { SEARCH_HANDLERS } from './search/handlers.ts';
import { SECRET_HANDLERS } from './secrets/handlers.ts';
import { DELETE_HANDLERS } from './selection/actions/delete-handlers.ts';
import { ACTION_HANDLERS } from './selection/actions/handlers.ts';
import { QUEUE_ACTION_HANDLERS } from './selection/actions/queue-handlers.ts';
import { FAILURE_HANDLERS } from './selection/failure-handlers.ts';
import { SELECTION_HANDLERS } from './selection/handlers.ts';
import { rejectEmptySelectors, SELECTORS } from './selectors.ts';
import { SIGN_IN_HANDLERS } from './sign-in/handlers.ts';
import { STATISTICS_HANDLERS } from './statistics/handlers.ts';
import { RANGE_HANDLERS } from './streams/handlers.ts';
import { readUpcoming } from './upcoming/read-upcoming.ts';
import { WEBHOOK_HANDLERS } from './webhooks/handlers.ts';
import { handleWorkerHeartbeat, handleWorkerPoll } from './workers/handlers.ts';
import { saveCheckpoint } from './workers/save-checkpoint.ts';
import { handleWorkerStream } from './workers/stream-handler.ts';
import { WORKFLOW_HANDLERS } from './workflows/handlers.ts';

/** Never rejects: errors become problem responses. */
export async function dispatchRequest(
  context: ApiContext,
  transport: ApiTransport,
  operation: Operation,
  request: ApiRequest,
): Promise<ApiResponse> {
  const { name } = operation;
  const startedMs = context.clock.monotonic();
  keepPayloadsOpaque(operation, request.body);
  const response = await attempt(context, transport, operation, request);
  // A refused write has not ignored its body.
  const isRefusedWrite = response.status === 400 && operation.changes !== undefined;
  const answer = isRefusedWrite ? response : withWarnings(response, ignoredWarnings(transport, operation, request));
  context.metrics.count('carillon_requests_total', { door: transport, operation: name, status: String(answer.status) });
  countRefusedRun(context.metrics, name, answer);
  context.metrics.observe('carillon_request_seconds', (context.clock.monotonic() - startedMs) / 1_000, {
    door: transport,
    operation: name,
  });
  return answer;
}

async function describeApi({ operations, version }: ApiContext): Promise<ApiResponse> {
  return { status: 200, headers: {}, body: openApiDocument(operations, COMMON_QUERY, version), isPlain: true };
}

const HANDLERS: Readonly<Record<OperationName, Operation['run']>> = {
  ...RUN_READ_HANDLERS,
  ...JOB_HANDLERS,
  ...STATISTICS_HANDLERS,
  ...RUN_START_HANDLERS,
  ...ENQUEUE_HANDLERS,
  ...BATCH_HANDLERS,
  ...SEARCH_HANDLERS,
  ...SELECTION_HANDLERS,
  ...ACTION_HANDLERS,
  ...DELETE_HANDLERS,
  ...QUEUE_ACTION_HANDLERS,
  ...FAILURE_HANDLERS,
  ...WEBHOOK_HANDLERS,
  ...MEMBERSHIP_HANDLERS,
  ...CLUSTER_HANDLERS,
  ...DOCTOR_HANDLERS,
  ...DISK_HANDLERS,
  ...DKRON_HANDLERS,
  ...BACKFILL_HANDLERS,
  ...BACKUP_HANDLERS,
  ...JOB_RESTORE_HANDLERS,
  ...NOTIFICATION_HANDLERS,
  ...ACCESS_HANDLERS,
  ...AGENT_HANDLERS,
  ...SIGN_IN_HANDLERS,
  ...AUDIT_HANDLERS,
  ...SECRET_HANDLERS,
  ...CALENDAR_HANDLERS,
  ...QUEUE_HANDLERS,
  ...PURGE_HANDLERS,
  ...RANGE_HANDLERS,
  ...QUEUE_SCHEDULE_HANDLERS,
  ...WORKFLOW_HANDLERS,
  stream: handleRequestStream,
  logs: getLogs,
  'run-now': runNow,
  'run-retry': retryRun,
  events: getEvents,
  put: putJob,
  'put-list': putList,
  plan: planJobs,
  apply: applyList,
  preview: previewSchedule,
  why: explainTime,
  attention: listAttention,
  failures: readFailures,
  missed: readMissedTimes,
  score: readTimeline,
  starts: readStarts,
  upcoming: readUpcoming,
  check: checkDocument,
  openapi: describeApi,
  work: handleWorkerPoll,
  'work-socket': handleWorkerStream,
  'work-stream': handleWorkerStream,
  'work-heartbeat': handleWorkerHeartbeat,
  'work-checkpoint': saveCheckpoint,
};

export const API: readonly Operation[] = OPERATION_ENTRIES.map(([name, row]) => ({
  ...row,
  name,
  run: HANDLERS[name],
}));

async function attempt(
  fullContext: ApiContext,
  transport: ApiTransport,
  operation: Operation,
  given: ApiRequest,
): Promise<ApiResponse> {
  const { name, run, isRead } = operation;
  try {
    const authorization = authorizeRequest(fullContext, transport, operation, given);
    const { context, call: request } = await (fullContext.restoreGate?.isDecided === false
      ? unlessAwaitingRestore(fullContext, operation, authorization)
      : authorization);
    if (name in SELECTORS) {
      const isInBody = SELECTORS[name as OperationName]?.some((field) => field in (operation.fields ?? {}));
      rejectEmptySelectors(name as OperationName, isInBody ? Object(jsonOf(request)) : request.query);
    }
    rejectIgnoredInput(transport, operation, request);
    const answer =
      isRead === true
        ? await read(context, operation, request)
        : (rejectExpired(context, request) ?? (await withUploads(context, request, run)));
    return whileValid(context, request, operation.isUnredacted ? answer : redactSecrets(request.rights, answer));
  } catch (error) {
    return problemOf(error, fullContext.log, 'a request failed', { operation: name });
  }
}

/** Runs a read, and flags the response (even "not found") as stale if this server has no leader or lags behind. */
async function read(context: ApiContext, { name, run }: Operation, request: ApiRequest): Promise<ApiResponse> {
  const { backend, log } = context;
  if (isConsistent(request.query)) {
    await backend.catchUp();
    return run(context, request);
  }
  // Check staleness first, since the server may catch up during the read. A long poll is checked at its end instead.
  const isLongPoll = request.query['wait'] !== undefined;
  const before = isLongPoll ? null : await backend.staleness();
  const answer = await readWithCatchUp(context, run, request).catch((error: unknown) =>
    problemOf(error, log, 'a request failed', { operation: name }),
  );
  const staleness = isLongPoll ? await backend.staleness() : before;
  if (staleness === null) return answer;
  const headers = { ...answer.headers, ...stalenessHeaders(staleness) };
  return withWarnings({ ...answer, headers }, [stalenessWarning(staleness)]);
}

/**
 * Retries a "not found" after catching up with the leader: behind a load balancer, a client may ask for something that
 * another server has just created. Without a leader, the local result stands.
 */
async function readWithCatchUp(context: ApiContext, run: Operation['run'], request: ApiRequest): Promise<ApiResponse> {
  const { backend } = context;
  try {
    return await run(context, request);
  } catch (error) {
    const isNotFound = error instanceof CodedError && error.code === 'not-found';
    if (!isNotFound) throw error;
    const isNewest = await backend.catchUp().then(
      () => true,
      () => false,
    );
    if (!isNewest) throw error;
    return run(context, request);
  }
}

/**
 * Returns a 408 response if the `Carillon-Until` deadline has passed, and throws if it is invalid. A disconnected NATS
 * client may send buffered requests hours later, when the caller has given up and the request ID has expired.
 */
function rejectExpired(context: ApiContext, { until }: ApiRequest): ApiResponse | undefined {
  if (until === undefined) return undefined;
  const clock = wallClockIn(context);
  const untilMs = absoluteTime.read(until.trim())?.(clock);
  if (untilMs === undefined) {
    const fault = { field: UNTIL_HEADER, value: shorten(until, 100), allowed: absoluteTime.allowed };
    throw invalid('the headers', [{ ...fault, message: 'is not allowed' }]);
  }
  const { nowMs } = clock;
  if (nowMs <= untilMs) return undefined;
  const times = `its deadline was ${writeInstant(untilMs)}, and the server time is ${writeInstant(nowMs)}`;
  const detail = `nothing was done because the request expired: ${times}. Send it again, or check for clock skew`;
  return problem('invalid', detail, { status: 408 });
}
