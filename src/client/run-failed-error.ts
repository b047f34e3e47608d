import type { Execution, Run } from '../api/runs/schemas.ts';
import { ResultOmittedError } from './result-omitted-error.ts';

type FinishedRun = Pick<Run, 'id' | 'state' | 'reason'> & { readonly executions: readonly Execution[] };

/** A run has no result, because it failed after all its retries, was cancelled or was missed. */
export class RunFailedError extends Error {
  override readonly name = 'RunFailedError';
  readonly code = 'run-failed';
  /** The run's ID. */
  readonly run: string;
  readonly state: Run['state'];
  /** For a failed run, the error of its last attempt. May be empty. */
  readonly reason: string;
  /** Its attempts, with their output. */
  readonly executions: readonly Execution[];

  constructor({ id, state, reason: runReason, executions }: FinishedRun) {
    const reason = (state === 'failed' && executions.at(-1)?.reason) || runReason;
    super(`run ${id} ${state}${reason === '' ? '' : `: ${reason}`}`);
    this.run = id;
    this.state = state;
    this.reason = reason;
    this.executions = executions;
  }
}

export function resultOf(run: FinishedRun): unknown {
  if (run.state !== 'succeeded') throw new RunFailedError(run);
  // A lost attempt may succeed after its retry was recorded.
  const attempt = run.executions.findLast(({ success }) => success);
  if (attempt?.result_omitted === true) throw new ResultOmittedError(run.id, attempt.reason);
  return attempt?.result ?? null;
}
