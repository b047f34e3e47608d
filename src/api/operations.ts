/**
 * Dispatches requests to their handlers, for all transports. Transports differ only in how they find the operation and
 * write the response.
 *
 *   HTTP ─┐
 *         ├─► ApiRequest ─► perform ─► authorize ─► handler ─► Backend
 *   NATS ─┘                    └─ turns errors into problem responses and records metrics
 */
import { CodedError } from '../base/errors.ts';
import { stalenessHeaders, stalenessWarning } from '../jobs/staleness.ts';
import { admit, whileValid } from './access/authorize.ts';
import { ACCESS } from './access/token-operations.ts';
import { AUDIT_CODE } from './audit-operations.ts';
import { BACKUPS } from './backup-operations.ts';
import { CALENDARS } from './calendar-operations.ts';
import {
  type Answer,
  type ApiContext,
  type Call,
  type Door,
  mustBeKnownToAll,
  type Operation,
  withWarnings,
} from './call.ts';
import { CLUSTER_SETTINGS } from './cluster-settings.ts';
import { DKRON } from './dkron-operations.ts';
import { explainTime } from './explain-time.ts';
import { getEvents } from './follow-changes.ts';
import { getLogs } from './follow-run.ts';
import { hideSecrets } from './hide-secrets.ts';
import { ignoredWarnings } from './ignored-input.ts';
import { MEMBERSHIP } from './membership-operations.ts';
import { MESSAGE_CODE } from './message-operations.ts';
import { openApiDocument } from './openapi.ts';
import { OPERATION_ROWS, type OperationName, QUERY_EVERYWHERE } from './operation-table.ts';
import { planJobs } from './plan-jobs.ts';
import { previewSchedule } from './preview-schedule.ts';
import { problemOf } from './problem.ts';
import { checkDocument, putJob } from './put-jobs.ts';
import { applyList, putList } from './put-list.ts';
import { isConsistent } from './query.ts';
import { readFailures, readMissedTimes } from './read-failures.ts';
import { READS } from './read-operations.ts';
import { readScore, readStarts } from './read-score.ts';
import { MANY } from './run-many.ts';
import { RUNS } from './run-operations.ts';
import { SECRETS } from './secret-operations.ts';
import { EVENT_CODE } from './start-by-event.ts';
import { refuseLate } from './until.ts';
import { doWork } from './work-operation.ts';
import { WRITES } from './write-operations.ts';

/** Never rejects: errors become problem responses. */
export async function perform(context: ApiContext, door: Door, operation: Operation, call: Call): Promise<Answer> {
  const { name } = operation;
  const startedMs = context.clock.monotonic();
  const answer = withWarnings(await attempt(context, door, operation, call), ignoredWarnings(door, operation, call));
  context.metrics.count('carillon_requests_total', { door, operation: name, status: String(answer.status) });
  context.metrics.observe('carillon_request_seconds', (context.clock.monotonic() - startedMs) / 1_000, {
    door,
    operation: name,
  });
  return answer;
}

async function describeApi({ operations, version }: ApiContext): Promise<Answer> {
  return { status: 200, headers: {}, body: openApiDocument(operations, QUERY_EVERYWHERE, version), isPlain: true };
}

const DONE_BY: Readonly<Record<OperationName, Operation['run']>> = {
  ...READS,
  ...WRITES,
  ...RUNS,
  ...MANY,
  ...EVENT_CODE,
  ...MEMBERSHIP,
  ...CLUSTER_SETTINGS,
  ...DKRON,
  ...BACKUPS,
  ...MESSAGE_CODE,
  ...ACCESS,
  ...AUDIT_CODE,
  ...SECRETS,
  ...CALENDARS,
  logs: getLogs,
  events: getEvents,
  put: putJob,
  'put-list': putList,
  plan: planJobs,
  apply: applyList,
  preview: previewSchedule,
  why: explainTime,
  failures: readFailures,
  missed: readMissedTimes,
  score: readScore,
  starts: readStarts,
  check: checkDocument,
  openapi: describeApi,
  work: doWork,
};

export const API: readonly Operation[] = OPERATION_ROWS.map(([name, row]) => ({ ...row, name, run: DONE_BY[name] }));

async function attempt(whole: ApiContext, door: Door, operation: Operation, given: Call): Promise<Answer> {
  const { name, run, isRead, level = 1 } = operation;
  try {
    const { context, call } = await admit(whole, door, operation, given);
    if (level > 1) await mustBeKnownToAll(context, `'${name}'`, level);
    const answer =
      isRead === true
        ? await read(context, operation, call)
        : (refuseLate(context, call) ?? (await run(context, call)));
    return whileValid(context, call, hideSecrets(call.rights, answer));
  } catch (error) {
    return problemOf(error, whole.log, 'a request failed', { operation: name });
  }
}

/** Marks the response of a server that has no leader or lags. Errors are marked too: "not found" may be out of date as well. */
async function read(context: ApiContext, { name, run }: Operation, call: Call): Promise<Answer> {
  const { backend, log } = context;
  if (isConsistent(call.query)) {
    await backend.catchUp();
    return run(context, call);
  }
  // Check staleness first, since the server may catch up during the read. A long poll is checked at its end instead.
  const isLongPoll = call.query['wait'] !== undefined;
  const before = isLongPoll ? null : await backend.staleness();
  const answer = await look(context, run, call).catch((error: unknown) =>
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
async function look(context: ApiContext, run: Operation['run'], call: Call): Promise<Answer> {
  const { backend } = context;
  try {
    return await run(context, call);
  } catch (error) {
    const isNotFound = error instanceof CodedError && error.code === 'not-found';
    if (!isNotFound) throw error;
    const isNewest = await backend.catchUp().then(
      () => true,
      () => false,
    );
    if (!isNewest) throw error;
    return run(context, call);
  }
}
