/** Ties the idempotency key of a bulk action to the jobs that its caller can reach. */

import { CodedError } from '../../../base/errors.ts';
import type { ActOnRuns } from '../../../scheduler/state/model/bulk-action.ts';
import type { ApiContext, ApiRequest } from '../../request.ts';
import { expectResult, submitPart } from '../../submit.ts';

/**
 * With another team's key, a request would inherit that team's start, and spare all later runs. The claim has an entry
 * of its own, so that stored starts without a claim stay valid. A token's replacement has the same scope.
 */
export async function claimKey(
  context: ApiContext,
  request: ApiRequest,
  shared: Pick<ActOnRuns, 'action' | 'phases' | 'selector'>,
): Promise<void> {
  // One job has the same runs for every caller.
  if (request.query['job']) return;
  const { jobs = ['*'], labels = {}, nodes = {} } = request.rights?.token?.value.limits ?? {};
  const body = JSON.stringify([jobs.toSorted(), Object.entries(labels).sort(), Object.entries(nodes).sort()]);
  const intent = { type: 'act-on-runs', ...shared, name: '', runs: [] } as const;
  const result = await submitPart(context, request, intent, { part: [shared.action, 'scope'], body });
  if (result.type === 'refused' && result.code === 'request-id-reused')
    throw new CodedError(result.code, 'this request id was used lately with a token for other jobs: use a new id');
  expectResult(result, 'acted');
}
