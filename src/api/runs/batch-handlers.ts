/** Handlers that report the progress of a batch and the results of its runs. */
import { pauseOn } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { unescapeKey } from '../../jobs/runs/repeat-key.ts';
import type { FollowUp } from '../../scheduler/state/model/queue-rows.ts';
import { isFollowUpDue } from '../../scheduler/state/queue/batches.ts';
import type { JsonOut } from '../json.ts';
import { problem } from '../problem.ts';
import { readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, whileWaiting } from '../request.ts';
import { readResult, writeInstantOrNull } from '../view-json.ts';
import type { BatchRange, FoundBatch } from './batch-results.ts';
import { RUN_OPERATIONS } from './definitions.ts';

export const BATCH_HANDLERS = { batch: getBatch, 'batch-results': listResults };

const POLL_MS = 250;
const PAGE_SIZE = 100;

async function getBatch(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { clock } = context;
  const { wait: waitMs = 0 } = readFields(RUN_OPERATIONS.batch.query, request.query);
  const untilMs = clock.monotonic() + waitMs;
  const poll = async (): Promise<FoundBatch> => {
    for (;;) {
      const found = await findBatch(context, request.id);
      if ((found.endedMs !== null && !isFollowUpDue(found)) || clock.monotonic() >= untilMs) return found;
      await pauseOn(clock, POLL_MS);
    }
  };
  const batch = await (waitMs === 0 ? poll() : whileWaiting(context, poll));
  const { job, runs, succeeded, failed, cancelled, missed, createdMs, endedMs, followUp } = batch;
  const body = {
    ...{ id: request.id, job, runs, succeeded, failed, cancelled, missed },
    refused: followUp?.refusedRuns,
    created_at: writeInstantOrNull(createdMs),
    ended_at: writeInstantOrNull(endedMs),
    follow_up: followUp && writeFollowUp(followUp, batch.followUpType),
  };
  return { status: 200, headers: {}, body };
}

function writeFollowUp({ job, run, refusal, needsSuccess, isSkipped: skipped }: FollowUp, type?: string): JsonOut {
  const wanted = { job, type, only_if: needsSuccess && 'succeeded' };
  if (refusal !== undefined)
    return { ...wanted, state: 'refused', skipped, run: null, problem: problem(refusal.code, refusal.message).body };
  return { ...wanted, state: run === undefined ? 'waiting' : 'started', run: run ?? null };
}

async function listResults(context: ApiContext, { id, query }: ApiRequest): Promise<ApiResponse> {
  const { cursor: start = 0, limit = PAGE_SIZE } = readFields(RUN_OPERATIONS['batch-results'].query, query);
  // The follow-up run may ask a server that has not applied the end of the batch yet.
  await context.backend.catchUp();
  const { followUp, runs, outcomes = [] } = await findBatch(context, id, { start, limit });
  if (followUp === undefined)
    throw new CodedError('conflict', `batch ${id} has no list of its runs, because it was enqueued without then`);
  const items = outcomes.map(({ id: run, state, result, isOmitted, error, key, retriedAs }) => ({
    ...{ run, state, result: readResult(result), result_omitted: isOmitted, error },
    key: key && unescapeKey(key),
    retried_as: retriedAs,
  }));
  const end = start + items.length;
  return { status: 200, headers: {}, body: { items, next: items.length > 0 && end < runs ? String(end) : null } };
}

async function findBatch({ backend }: ApiContext, id: string, range?: BatchRange): Promise<FoundBatch> {
  const found = await backend.runs.batch(id, range);
  if (found !== undefined) return found;
  throw new CodedError('not-found', 'there is no such batch, or it finished more than a week ago');
}
