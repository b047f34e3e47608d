/**
 * Enforces a token's `max_waiting` without reading the jobs in its scope. Each scope has a counter of the waiting runs
 * that capped tokens have added, which only grows. The server that receives a request reads the counter and the scope's
 * backlog, and sends `ceiling = counter + max_waiting − backlog` along. Whatever other servers admit in the meantime
 * raises the counter, so concurrent requests cannot exceed the cap.
 */
import type { ApplyContext } from '../core/apply-context.ts';
import type { Refusal } from '../model/intent.ts';
import { keys } from '../model/row-keys.ts';

/** Returns the refusal of runs that would wait, or undefined if there is room for them. */
export function capRefusal({ state, cap }: ApplyContext, runs = 1): Refusal | undefined {
  if (cap === undefined || admittedRuns(state, cap.counter) + runs <= cap.ceiling) return undefined;
  const message = `the jobs of this token have reached its max_waiting of ${cap.max} waiting or delayed runs: add workers, cancel runs, or try again later`;
  return { type: 'refused', code: 'overloaded', message };
}

export function countAdmitted({ state, cap }: ApplyContext, runs: number): void {
  if (cap === undefined) return;
  state.put(keys.admitted(cap.counter), { type: 'admitted', runs: admittedRuns(state, cap.counter) + runs });
}

export function admittedRuns(source: Pick<ApplyContext['state'], 'get'>, counter: string): number {
  return source.get(keys.admitted(counter))?.runs ?? 0;
}
