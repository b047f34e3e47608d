/** Reads what older feature levels have left in the slots of half-finished joins. */
import type { State } from '../core/state.ts';
import { keys } from '../model/row-keys.ts';
import type { ParentRunEnd } from '../model/status-row.ts';
import { MATCH_TIMEOUT_MS } from './matching.ts';

/** Whether a recent parent run belongs to a chain that started below feature level 10, without a workflow run. */
export function spansUpgrade(state: State, { atMs, workflow }: ParentRunEnd): boolean {
  if (atMs + MATCH_TIMEOUT_MS <= state.meta.loggedMs) return false;
  if (workflow === undefined) return true;
  const root = state.get(keys.workflow(workflow))?.job;
  const step = root === undefined ? undefined : state.get(keys.step(workflow, root));
  return step?.parents?.some((parent) => parent.workflow === undefined) === true;
}
