/** Ends the delay or backoff of one run. */
import type { ApiContext, ApiRequest, ApiResponse } from '../request.ts';
import { expectResult, submitPart } from '../submit.ts';
import { runToRepair } from './run-to-repair.ts';

export async function runNow(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { name } = await runToRepair(context, request.id);
  const wanted = { name, run: request.id };
  // 0.17 derives the same request ID.
  const identity = { part: [request.id, null], body: JSON.stringify(wanted) };
  const result = await submitPart(context, request, { type: 'promote-runs', ...wanted }, identity);
  return { status: 200, headers: {}, body: { job: name, promoted: expectResult(result, 'promoted').runs, next: null } };
}
