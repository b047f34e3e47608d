/** What the result of a request says about its effects. */
import { isFinished } from '../../../src/jobs/run.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { Result } from '../../../src/scheduler/state/model/intent.ts';
import { stateOfRun } from '../../../src/scheduler/state/model/run-lookup.ts';
import type { JobView } from '../../../src/scheduler/state/model/views.ts';
import { check } from './violation.ts';

/** Whether a request ID created a second run, which is allowed only if the first ended without success. */
export function isAnotherRun(state: State, before: Result, now: Result): boolean {
  if (before.type !== 'run' || now.type !== 'run' || before.run.id === now.run.id) return false;
  const end = stateOfRun(state, before.run.id);
  check(
    end === undefined || (isFinished(end) && end !== 'succeeded'),
    () => `${now.run.id} reuses the request ID of ${before.run.id}, which is ${end}`,
  );
  return true;
}

/** The jobs that a request may have changed. */
export function jobsOf(result: Result): readonly JobView[] {
  if (result.type === 'job') return [result.job];
  if (result.type !== 'jobs') return [];
  return result.jobs.flatMap((put) => (put.type === 'job' && put.change !== 'unchanged' ? [put.job] : []));
}
