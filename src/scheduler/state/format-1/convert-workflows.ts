/**
 * The cluster-wide list of pending triggers becomes the list of a uid that no job has, which is drained before any
 * job's own. Workflow runs, steps and joins are valid as they are, but joins need an index.
 */
import type { Writing } from '../core/apply-context.ts';
import { addTimer } from '../core/timers.ts';
import { CONVERTED_LIST } from '../dependencies/trigger-lists.ts';
import { afterPrefix, keys } from '../model/row-keys.ts';
import { timerId } from '../model/timer-kinds.ts';
import type { JoinRow, TriggerRow } from '../model/workflow-rows.ts';
import type { OldMeta } from './old-rows.ts';

export function storeTrigger({ state }: Writing, key: string, old: TriggerRow): void {
  state.put(keys.trigger(CONVERTED_LIST, Number(afterPrefix(key))), old);
}

export function storeTriggerList(writing: Writing, bounds: OldMeta['triggers']): void {
  const { first = 0, next = 0 } = bounds ?? {};
  if (first === next) return;
  writing.state.put(keys.triggers(CONVERTED_LIST), { type: 'triggers', first, next, timerMs: 0 });
  addTimer(writing, timerId('triggers', CONVERTED_LIST), 0);
}

export function storeJoin({ state }: Writing, key: string, old: JoinRow): void {
  const cut = key.lastIndexOf('/');
  state.put(key, old);
  state.index(keys.joins(keys.uidAtEnd(key.slice(0, cut)))).add(key.slice(cut + 1));
}
