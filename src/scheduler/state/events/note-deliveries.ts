/** Records webhook deliveries that started no run, and problems with JetStream, in their jobs' status rows. */
import { withRefusedDelivery } from '../../../jobs/runs/refused-deliveries.ts';
import { type Applied, type ApplyContext, jobNamed, patchStatus, statusRow } from '../core/apply-context.ts';
import type { NotedDeliveries } from '../model/intent.ts';

export function noteDeliveries({ state, loggedMs }: ApplyContext, jobs: readonly NotedDeliveries[]): Applied {
  for (const { name, deliveries, natsProblem } of jobs) {
    const uid = jobNamed(state, name)?.uid;
    if (uid === undefined) continue;
    const refusedDeliveries = deliveries.reduceRight(withRefusedDelivery, statusRow(state, uid).refusedDeliveries);
    patchStatus(state, uid, { refusedDeliveries });
    if (natsProblem === undefined) continue;
    const isNew = natsProblem !== null && statusRow(state, uid).natsProblem === null;
    patchStatus(state, uid, { natsProblem, ...(isNew && { natsProblemMs: loggedMs }) });
  }
  return { result: { type: 'noted' }, answer: { type: 'noted' } };
}
