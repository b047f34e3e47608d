/**
 * Timers end delays and backoffs, and expire keys, batches and retained runs. Each job has its own index of them, and
 * one row for the earliest, so a job with a million due timers takes turns with the others.
 *
 *   timers/<owner> ──earliest──► later/<ms>/<owner> ──► leader/timer-poller.ts ──► end-delays
 */

import { keys } from '../model/row-keys.ts';
import { ownerOfTimer, partsOfTimer, timerEntry } from '../model/run-index.ts';
import { countInMeta, type Writing } from './apply-context.ts';

export function addTimer(applying: Writing, id: string, atMs: number): void {
  changeTimer(applying, timerEntry(id, atMs), 1);
}

/** Does nothing if there is no such timer. */
export function removeTimer(applying: Writing, id: string, atMs: number): void {
  changeTimer(applying, timerEntry(id, atMs), -1);
}

const LATER = { type: 'later' } as const;

export function changeTimer({ state, events }: Writing, entry: string, sign: 1 | -1): void {
  const [id, atMs] = partsOfTimer(entry);
  const owner = ownerOfTimer(id);
  const index = state.index(keys.timers(owner));
  const earliestMs = (): number | undefined => {
    const first = index.first();
    return first === undefined ? undefined : partsOfTimer(first)[1];
  };
  const beforeMs = earliestMs();
  if (!(sign === 1 ? index.add(entry) : index.delete(entry))) return;
  const afterMs = earliestMs();
  if (beforeMs !== afterMs && beforeMs !== undefined) state.remove(keys.later(beforeMs, owner), LATER);
  if (beforeMs !== afterMs && afterMs !== undefined) state.create(keys.later(afterMs, owner), LATER, true);
  countInMeta(state, 'later', sign);
  events.push({ type: 'later', id, atMs: sign === 1 ? atMs : null });
}
