/**
 * Deferred child starts. A run may trigger a thousand children, so an entry starts only some and stores the rest in a
 * row. The leader proposes further entries one at a time, which keeps each entry short and survives failover.
 *
 *   a run succeeds ─► the first children ─► trigger/<n> ─► start-children ─► start-children ─► gone
 */
import { forbidsOverlap } from '../../../jobs/job.ts';
import { type ApplyContext, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { isAtLevel } from '../model/feature-level.ts';
import type { TriggerCounts, TriggerRow } from '../model/queue-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import type { ParentRunEnd } from '../model/status-row.ts';

const STARTED_PER_ENTRY = 50;

/** Returns the number of trigger rows. */
export function pendingTriggers({ meta }: Pick<State, 'meta'>): number {
  return meta.triggers === undefined ? 0 : meta.triggers.next - meta.triggers.first;
}

export function mayStartChild({ state, work }: ApplyContext): boolean {
  return work.children < STARTED_PER_ENTRY || !isAtLevel(state, 9);
}

/** Charges a child to the entry's budget, including the active runs that its overlap check examines. */
export function countChild({ state, work }: ApplyContext, { uid, job }: JobRow): void {
  work.children += 1 + (forbidsOverlap(job) ? statusRow(state, uid).openRuns : 0);
}

export function deferChildren({ state }: ApplyContext, ended: ParentRunEnd, children: readonly string[]): void {
  const { first, next } = state.meta.triggers ?? { first: 0, next: 0 };
  state.create(keys.trigger(next), { type: 'trigger', ended, children });
  state.meta = { ...state.meta, triggers: { first, next: next + 1 } };
}

/** Processes trigger rows in order. `start` returns the children that did not fit into this entry. */
export function drainTriggers({ state }: ApplyContext, start: (trigger: TriggerRow) => readonly string[]): void {
  while (pendingTriggers(state) > 0) {
    const { first, next } = state.meta.triggers as TriggerCounts;
    const trigger = state.get<TriggerRow>(keys.trigger(first)) as TriggerRow;
    const children = start(trigger);
    if (children.length > 0) return state.put(keys.trigger(first), { ...trigger, children });
    state.delete(keys.trigger(first));
    state.meta = { ...state.meta, triggers: { first: first + 1, next } };
  }
}
