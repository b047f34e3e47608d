/** Handlers that end the delay or backoff of one run, or of a job's matching runs. */
import { definedFields } from '../../base/defined-fields.ts';
import { CodedError } from '../../base/errors.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import type { Promoted, PromoteRuns } from '../../scheduler/state/model/promotion.ts';
import { afterWrite } from '../partial-write.ts';
import { unknownJob } from '../problem.ts';
import { readFields } from '../query.ts';
import type { ApiContext, ApiRequest, ApiResponse } from '../request.ts';
import { expectResult, submitPart } from '../submit.ts';
import { REPAIR_OPERATIONS, writePromotionCursor } from './definitions.ts';
import { runToRepair } from './run-to-repair.ts';

const QUERY = REPAIR_OPERATIONS['queue-run-now'].query;
const TIMEOUT_DEFAULT_MS = 3_600_000;

export async function runNow(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = await runToRepair(context, request.id);
  const { runs } = await promote(context, request, { name, run: request.id });
  return { status: 200, headers: {}, body: { job: name, promoted: runs, next: null } };
}

export async function runMatchingNow(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { clock } = context;
  const { name, query } = request;
  const { all, only, group, key, cursor: first, timeout: timeoutMs = TIMEOUT_DEFAULT_MS } = readFields(QUERY, query);
  await context.backend.catchUp();
  if ((await context.backend.jobs.get(name)) === undefined) throw unknownJob(name);
  if (all !== 'true' && (only ?? group ?? key) === undefined)
    throw new CodedError('invalid', 'select runs with only, group or key, or set all to true');
  const untilMs = clock.monotonic() + timeoutMs;
  let [promoted, cursor] = [0, first];
  try {
    do {
      const { runs, next } = await promote(context, request, { name, ...definedFields({ only, group, key, cursor }) });
      promoted += runs;
      cursor = next ?? undefined;
    } while (cursor !== undefined && clock.monotonic() < untilMs);
  } catch (error) {
    throw promoted === 0 ? error : afterWrite(error, `the request has already promoted ${pluralize(promoted, 'run')}`);
  }
  const next = cursor === undefined ? null : writePromotionCursor(cursor);
  return { status: 200, headers: {}, body: { job: name, promoted, next } };
}

/** A repeated request gets each entry's stored result, and so follows the same cursors. */
async function promote(context: ApiContext, request: ApiRequest, wanted: PromoteRuns): Promise<Promoted> {
  const identity = { part: [wanted.run, wanted.cursor], body: JSON.stringify(wanted) };
  return expectResult(await submitPart(context, request, { type: 'promote-runs', ...wanted }, identity), 'promoted');
}
