/**
 * Converts the cluster-wide list of pending triggers. It becomes the list of a uid that no job has, which is drained
 * before any job's own. Workflow runs, steps and joins are valid as they are, but joins need an index.
 */
import { CONVERTED_LIST, triggerTimerOf } from '../scheduler/state/dependencies/trigger-lists.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { TriggerListRow } from '../scheduler/state/model/workflow-rows.ts';

/** The field `triggers` of the old `meta` row. */
export type OldTriggerBounds = Pick<TriggerListRow, 'first' | 'next'>;

export interface ConvertedTriggerList {
  readonly key: string;
  readonly row: TriggerListRow;
  readonly timer: { readonly id: string; readonly atMs: number };
}

/** Returns the new key of a `trigger/<n>` row, whose value stays. */
export function convertTriggerKey(key: string): string {
  return keys.trigger(CONVERTED_LIST, Number(key.slice('trigger/'.length)));
}

/** Returns undefined if no trigger is pending. */
export function convertTriggerList(bounds: OldTriggerBounds | undefined): ConvertedTriggerList | undefined {
  if (bounds === undefined || bounds.first === bounds.next) return undefined;
  return {
    key: keys.triggers(CONVERTED_LIST),
    row: { type: 'triggers', first: bounds.first, next: bounds.next, timerMs: 0 },
    timer: { id: triggerTimerOf(CONVERTED_LIST), atMs: 0 },
  };
}

/** Returns the index entry for the `join/…` row with this key. */
export function indexEntryOfJoin(key: string): { readonly index: string; readonly entry: string } {
  const cut = key.lastIndexOf('/');
  return { index: keys.joins(keys.uidAtEnd(key.slice(0, cut))), entry: key.slice(cut + 1) };
}
