/** Refuses a worker's exact retry delay while an older server would take it for a minimum. */
import { CodedError } from '../../base/errors.ts';
import { levelOf } from '../../base/features.ts';
import type { WorkerCall } from '../../executors/workers/worker-call.ts';
import { type ApiContext, untilLevel } from '../request.ts';

const LEVEL = levelOf('run-policies');

export function requireExactDelays(context: ApiContext, call: Pick<WorkerCall, 'runs'>): void {
  const refusal = exactDelayRefusal(context, call);
  if (refusal !== undefined) throw refusal;
}

/** Does not wait for the level, since the lines of a stream must stay in order. */
export function exactDelayRefusal(context: ApiContext, { runs }: Pick<WorkerCall, 'runs'>): CodedError | undefined {
  if (!runs.some(({ end }) => end?.isExact) || context.backend.cluster.facts(LEVEL).level >= LEVEL) return undefined;
  return new CodedError('conflict', `cannot use exact ${untilLevel(context, LEVEL)}`, { reason: 'upgrade-pending' });
}
