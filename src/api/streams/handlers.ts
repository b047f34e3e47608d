/** Lists, runs and dismisses the ranges of stream messages that started no run. */
import { explainRange } from '../../jobs/runs/describe-ranges.ts';
import { visibleRanges } from '../../jobs/runs/stream-ledger.ts';
import { needsAttention } from '../../jobs/runs/stream-ranges.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { invalidField, readFields } from '../query.ts';
import type { ApiContext, ApiRequest, ApiResponse } from '../request.ts';
import { requireJob } from '../require-job.ts';
import { expectResult, submit } from '../submit.ts';
import { RANGE_OPERATIONS } from './definitions.ts';
import type { StreamRanges } from './schemas.ts';

export const RANGE_HANDLERS = {
  ranges: listRanges,
  'ranges-run': (context: ApiContext, request: ApiRequest) => settle(context, request, 'run'),
  'ranges-dismiss': (context: ApiContext, request: ApiRequest) => settle(context, request, 'dismiss'),
};

const QUERY = RANGE_OPERATIONS['ranges-run'].query;

async function listRanges(context: ApiContext, { name }: ApiRequest): Promise<ApiResponse> {
  const found = await requireJob(context, name);
  return { status: 200, headers: {}, body: writeRanges(found.job, context.clock.now()) };
}

async function settle(context: ApiContext, request: ApiRequest, action: 'run' | 'dismiss'): Promise<ApiResponse> {
  const { range } = readFields(QUERY, request.query);
  if (range === undefined) throw invalidField('range', '', QUERY.range.allowed, 'is required');
  const intent = { type: 'settle-ranges', name: request.name, action, ...(range !== 'all' && range) } as const;
  const { job } = expectResult(await submit(context, request, intent, { body: JSON.stringify(intent) }), 'job');
  return { status: action === 'run' ? 202 : 200, headers: {}, body: writeRanges(job, context.clock.now()) };
}

function writeRanges({ streamLedger }: JobView, nowMs: number): StreamRanges {
  const items = visibleRanges(streamLedger).map((range) => ({
    stream: range.stream,
    first: range.first,
    last: range.last,
    reason: range.reason,
    state: range.state,
    explanation: explainRange(range),
    recorded_at: writeInstant(range.recordedMs),
    needs_attention: needsAttention(range, nowMs),
  }));
  return { items };
}
