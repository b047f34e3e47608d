/** `stream_position`: a job from a backup continues in its stream where it had stopped. */
import { levelOf } from '../../base/features.ts';
import type { Job } from '../../jobs/job.ts';
import type { JobRemains } from '../../scheduler/state/model/audit-rows.ts';
import { invalidField, readFields } from '../query.ts';
import type { ApiContext, ApiRequest } from '../request.ts';
import { requireFeatureLevel } from '../request.ts';
import { POSITION_PARAMS } from './definitions.ts';

export async function restoredPosition(
  context: ApiContext,
  { query }: ApiRequest,
  { natsStream: stream }: Job,
): Promise<JobRemains | undefined> {
  const { stream_position: position } = readFields(POSITION_PARAMS, query);
  if (position === undefined) return undefined;
  if (stream === '') throw invalidField('stream_position', null, 'a job with nats_stream', 'needs a stream');
  await requireFeatureLevel(context, 'stream_position', levelOf('corrected-defaults'));
  return { stream: { cursor: { stream, ...position }, ledger: null } };
}
