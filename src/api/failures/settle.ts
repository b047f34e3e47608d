import type { Settled, SettleFailures } from '../../scheduler/state/model/intent.ts';
import { runsPerEntry } from '../../scheduler/state/runs/settle-failures.ts';
import type { ApiContext, ApiRequest } from '../request.ts';
import { expectResult, submitPart } from '../submit.ts';

/** Settles the first of `runs`, as many as fit into one entry. The outcomes are in the order of `runs`. */
export async function settleSome(
  context: ApiContext,
  request: ApiRequest,
  { name, action, runs: all, ...options }: Omit<SettleFailures, 'edit'>,
): Promise<Settled> {
  const runs = all.slice(0, runsPerEntry(action));
  // A repeated request finds other failures than the first one, so each part's id depends on its runs.
  const part = [action === 'discard', runs];
  const intent = { type: 'settle-failures', name, action, runs, ...options } as const;
  return expectResult(await submitPart(context, request, intent, { part }), 'settled');
}
