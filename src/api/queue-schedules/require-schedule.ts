/** Finds the queue and the schedule that a request refers to. */
import { CodedError } from '../../base/errors.ts';
import type { ScheduleRow } from '../../scheduler/state/model/schedule-rows.ts';
import { quotedName, unknownJob } from '../problem.ts';
import type { ApiContext, ApiRequest } from '../request.ts';
import { readKey } from './read-request.ts';
import type { ScheduleReads } from './reads.ts';

export async function readsOf(
  { backend }: ApiContext,
  { name }: ApiRequest,
): Promise<ScheduleReads & { readonly index: number }> {
  const reads = await backend.queueSchedules.of(name);
  if (reads === undefined) throw unknownJob(name);
  return reads;
}

export function requireSchedule(reads: ScheduleReads, { name, query }: ApiRequest): ScheduleRow {
  const key = readKey(query);
  const row = reads.find(key);
  if (row === undefined) throw new CodedError('not-found', `queue ${name} has no schedule ${quotedName(key)}`);
  return row;
}
