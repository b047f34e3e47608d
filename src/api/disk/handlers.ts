import { CodedError } from '../../base/errors.ts';
import type { ApiContext, ApiRequest, ApiResponse } from '../request.ts';

export const DISK_HANDLERS = { 'disk-usage': getDiskUsage };

async function getDiskUsage({ diskUsage }: ApiContext, { rights }: ApiRequest): Promise<ApiResponse> {
  // Even the totals, or a job's absence from the largest ones, would tell a team about the others.
  if (rights?.token?.value.limits !== undefined)
    throw new CodedError(
      'forbidden',
      'disk usage covers all jobs, but this token is restricted to some: use an unrestricted token',
    );
  return { status: 200, headers: {}, body: await diskUsage() };
}
