/** The outcome of a request to cancel one run. */

import type { RunState } from '../run.ts';

export const CANCEL_OUTCOMES = ['cancelled', 'stopping', 'already-finished'] as const;
export type CancelOutcome = (typeof CANCEL_OUTCOMES)[number];

/** `state` is the run's state after the request. A resent request does not know whether the run `hadEnded`. */
export function cancelOutcomeOf(state: RunState, hadEnded: boolean): CancelOutcome {
  if (state === 'running') return 'stopping';
  return state === 'cancelled' && !hadEnded ? 'cancelled' : 'already-finished';
}
