/** Backpressure: requested runs are refused at this share of `pendingRunsMax`; the rest is for scheduled runs. */

import type { State } from '../core/state.ts';
import { TIMERS_MAX } from '../core/timers.ts';
import { isAtLevel } from '../model/feature-level.ts';
import type { Refusal } from '../model/intent.ts';

const REFUSED_SHARE = 0.9;

export function hasWaitCapacity(state: State): boolean {
  const { waits, settings } = state.meta;
  return waits < (isAtLevel(state, 9) ? Math.ceil(REFUSED_SHARE * settings.pendingRunsMax) : settings.pendingRunsMax);
}

export function tooManyWaiting(state: State): Refusal {
  const { waits } = state.meta;
  const remedy = isAtLevel(state, 9)
    ? 'runs wait for a place already, as many as the cluster takes: stop some, add nodes, or try again later'
    : 'runs wait for a slot already: try again later';
  return { type: 'refused', code: 'overloaded', message: `${waits} ${remedy}` };
}

/** Returns a refusal if the limit on delayed runs is reached. */
export function tooManyDelayed({ meta: { later = 0 } }: State): Refusal | undefined {
  if (later < TIMERS_MAX) return undefined;
  const message = `${later} runs are delayed already, as many as the cluster takes: stop some, or try again later`;
  return { type: 'refused', code: 'overloaded', message };
}
