/** Keeps a cancellation from reporting success for a run whose work has passed to another run. */
import { CodedError } from '../../base/errors.ts';
import { isClaimed } from '../../jobs/runs/work-state.ts';
import type { RunView } from '../../scheduler/state/model/views.ts';
import type { ApiContext } from '../request.ts';

/** `run` is the result of the request. A run that had already been cancelled is unchanged, so this can still refuse. */
export async function requireCancelled({ backend }: ApiContext, run: RunView): Promise<void> {
  if (run.phase !== 'cancelled' || run.retriedAs === undefined) return;
  await backend.catchUp();
  const work = (await backend.runs.get(run.id))?.run.repair;
  // Without a later run, retention has removed the one that took over.
  if (work?.run !== undefined && !isClaimed(work)) return;
  const copy = work?.run ?? run.retriedAs;
  const fate =
    work?.state === 'in-progress'
      ? `continues as run ${copy}: cancel that run instead`
      : `${work?.state === 'done' ? 'has' : 'may have'} been done by run ${copy}`;
  throw new CodedError(
    'conflict',
    `run ${run.id} was cancelled earlier, and then retried or restored. Its work ${fate}`,
  );
}
