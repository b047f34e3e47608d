/** Finds the queue and the schedule that a request refers to. */

import { CodedError } from '../../base/errors.ts';
import type { ScheduleRow } from '../../scheduler/state/model/schedule-rows.ts';
import { quotedName, unknownJob } from '../problem.ts';
import { invalidField, readFields } from '../query.ts';
import type { ApiContext, ApiRequest } from '../request.ts';
import { ONE_SCHEDULE } from './definitions.ts';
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

/** Without a type, a key means its only schedule, or else the one that has no type. */
export function requireSchedule(reads: ScheduleReads, request: ApiRequest): ScheduleRow {
  const rows = requireSchedules(reads, request);
  const row = rows.length === 1 ? rows[0] : rows.find(({ terms }) => terms?.type === undefined);
  if (row !== undefined) return row;
  const types = rows.map(({ terms }) => terms?.type).join(', ');
  throw invalidField('type', '', types, 'is required, because several types have a schedule with this key');
}

/** Returns at least one schedule. */
export function requireSchedules(reads: ScheduleReads, { name, query }: ApiRequest): readonly ScheduleRow[] {
  const key = readKey(query);
  const { type } = readFields(ONE_SCHEDULE, query);
  const rows = reads.withKey(key).filter(({ terms }) => type === undefined || terms?.type === type);
  if (rows.length > 0) return rows;
  const ofType = type === undefined ? '' : ` of type ${type}`;
  throw new CodedError('not-found', `queue ${name} has no schedule ${quotedName(key)}${ofType}`);
}
