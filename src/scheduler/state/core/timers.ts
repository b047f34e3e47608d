/**
 * The timer index for delayed runs, run keys and batches. It is sorted by time on disk, and a timer is loaded only
 * shortly before it is due.
 *
 *   run-job ──► later/<ms>/<run> ──► leader/timer-poller.ts ──► end-delays ──► wait/<run>
 */

import { keys } from '../model/row-keys.ts';
import type { ApplyContext } from './apply-context.ts';

/** Cluster-wide limit. */
export const TIMERS_MAX = 2_000_000;

export function addTimer({ state, events }: ApplyContext, id: string, atMs: number): void {
  state.create(keys.later(atMs, id), { type: 'later' });
  state.meta = { ...state.meta, later: (state.meta.later ?? 0) + 1 };
  events.push({ type: 'later', id, atMs });
}

export function removeTimer({ state, events }: ApplyContext, id: string, atMs: number): void {
  state.delete(keys.later(atMs, id));
  state.meta = { ...state.meta, later: (state.meta.later ?? 0) - 1 };
  events.push({ type: 'later', id, atMs: null });
}
