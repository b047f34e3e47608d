/**
 * Parent-child links between jobs. A job refers to its parents by name, and a parent's status row lists its children.
 * When an ephemeral parent is deleted, its children become "orphans", which the next job of that name adopts.
 */

import type { Job } from '../../../jobs/job.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import { type ApplyContext, jobRow, patchStatus, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { NEW_STATUS } from '../model/status-row.ts';

/** Jobs with `@reboot` are listed as children of this name, which no job can have. */
export const BOOT = '@reboot';

function listsOf(job: Job): readonly string[] {
  const { parents, isOnBoot } = triggersOf(job);
  return isOnBoot ? [...parents, BOOT] : parents;
}

export function attachToParent(applying: ApplyContext, row: Pick<JobRow, 'uid' | 'job'>): void {
  for (const parent of listsOf(row.job)) {
    const children = childrenOf(applying, parent);
    if (!children.includes(row.uid)) storeChildren(applying, parent, [...children, row.uid]);
  }
}

export function detachFromParent(applying: ApplyContext, row: Pick<JobRow, 'uid' | 'job'>): void {
  for (const parent of listsOf(row.job)) {
    const children = childrenOf(applying, parent).filter((child) => child !== row.uid);
    storeChildren(applying, parent, children);
  }
}

/** Removes and returns the children left by an earlier job of this name. */
export function adoptOrphans({ state }: ApplyContext, name: string): readonly string[] {
  const orphans = orphansOf(state, name);
  storeOrphans(state, name, []);
  return orphans.length === 0 ? NEW_STATUS.children : orphans;
}

/** Keeps the children of a deleted job under its name. */
export function orphanChildren({ state }: ApplyContext, name: string, children: readonly string[]): void {
  storeOrphans(state, name, children);
}

/** Maximum number of ancestors that a put examines. */
const ANCESTORS_MAX = 1_000;

/** Returns an error message if the parents form a cycle. Works by name, since a new job may adopt orphans. */
export function findDependencyCycle(state: State, job: Job): string | undefined {
  /** Maps each ancestor to the child through which it was found. */
  const ancestors = new Map(triggersOf(job).parents.map((parent) => [parent, job.name]));
  for (const one of ancestors.keys()) {
    if (one === job.name) return `descends from '${job.name}' itself: ${formatCycle(ancestors, one)}`;
    if (ancestors.size > ANCESTORS_MAX) return `has more than ${ANCESTORS_MAX} jobs above it`;
    const uid = state.get(keys.name(one))?.uid;
    const parents = uid === undefined ? [] : triggersOf((jobRow(state, uid) as JobRow).job).parents;
    for (const parent of parents) if (!ancestors.has(parent)) ancestors.set(parent, one);
  }
  return undefined;
}

/** Formats a cycle as `a → b → c → a`, where each job starts the next. */
function formatCycle(childOf: ReadonlyMap<string, string>, name: string): string {
  const cycle = [name];
  do cycle.push(childOf.get(cycle.at(-1) as string) as string);
  while (cycle.at(-1) !== name);
  return cycle.join(' → ');
}

export function childrenOf({ state }: Pick<ApplyContext, 'state'>, parent: string): readonly string[] {
  const name = state.get(keys.name(parent));
  return name === undefined ? orphansOf(state, parent) : statusRow(state, name.uid).children;
}

function storeChildren({ state }: ApplyContext, parent: string, children: readonly string[]): void {
  const name = state.get(keys.name(parent));
  if (name === undefined) storeOrphans(state, parent, children);
  else patchStatus(state, name.uid, { children });
}

/** Orphans are rare, and checking their count first saves a disk read for each new job. */
function orphansOf(state: State, name: string): readonly string[] {
  if (state.meta.orphans === 0) return [];
  return state.get(keys.orphans(name))?.children ?? [];
}

function storeOrphans(state: State, name: string, children: readonly string[]): void {
  const change = Math.sign(children.length) - Math.sign(orphansOf(state, name).length);
  if (children.length > 0) state.put(keys.orphans(name), { type: 'orphans', children });
  else if (change < 0) state.delete(keys.orphans(name));
  if (change !== 0) state.meta = { ...state.meta, orphans: state.meta.orphans + change };
}
