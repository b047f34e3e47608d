/**
 * Jobs on all nodes whose runs must not overlap (`concurrency: forbid`). While an earlier run still goes on at some nodes, the next one
 * goes to the others, and notes which nodes it has left out. A time is skipped only if no node is free of the job.
 */
import { partsOfRun } from '../../jobs/ids.ts';
import { isOnAll, RUN_TARGETS_MAX } from '../../jobs/placement.ts';
import { CAUSE, type LeftOut } from '../../jobs/run.ts';
import { hasUnits } from '../../jobs/shared-limit.ts';
import { statusRow } from './applying.ts';
import type { Target } from './command.ts';
import { isAtLevel } from './feature-level.ts';
import { lastOfTarget } from './large-run.ts';
import { keys } from './row-keys.ts';
import type { JobRow, NodeRow, RunRow, WaitRow } from './rows.ts';
import type { State } from './state.ts';

export interface Beside {
  readonly targets: readonly Target[];
  readonly leftOut: LeftOut;
}

/** Of the open runs, below level 9. With more of them, or more targets, the time is skipped: no server does anything else meanwhile. */
const ATTEMPTS_MAX = 20_000;
const NAMES_MAX = 20;

/** Where a run can begin beside the open ones; null: nowhere. `targets`: all nodes that are there for the job. */
export function placeBeside(state: State, { uid, job }: JobRow, targets: readonly Target[]): Beside | null {
  const mayBe =
    isAtLevel(state, 7) &&
    hasUnits(state.limits, job.limits, state.meta.loggedMs, targets.length) &&
    isApart(state, job);
  return mayBe ? leaveOut(state, uid, targets) : null;
}

/** Whether runs of the job go on side by side, each on nodes of its own. */
export function isApart(state: State, job: JobRow['job']): boolean {
  return job.concurrency === 'forbid' && isOnAll(job, state.meta.settings.defaultTargets);
}

/** Whether a child can begin beside its open runs: on a node that one of them has left. The leader gives it all that are free later. */
export function canWaitBeside(state: State, { uid, job }: JobRow): boolean {
  if (!isAtLevel(state, 8) || !isApart(state, job)) return false;
  const nodes = [...(nodesOfOpen(state, uid) ?? [])];
  return nodes.some(([node, isBusy]) => !isBusy && isThere(state.get<NodeRow>(keys.node(node))));
}

/** In the row of a run that waits for its place beside others. */
export const LEFT_OUT_LATER: LeftOut = { nodes: [], count: 0 };

/** Where a run begins that has waited. Without targets: it waits beside others, which go on at all of these nodes. */
export function placeWaited(
  state: State,
  run: string,
  targets: readonly Target[],
): Pick<Beside, 'targets'> & Partial<Beside> {
  const [uid, key] = partsOfRun(run);
  const isBeside = state.get<RunRow>(keys.run(uid, key))?.leftOut !== undefined;
  return isBeside ? (leaveOut(state, uid, targets, key) ?? { targets: [] }) : { targets };
}

function leaveOut(state: State, uid: string, targets: readonly Target[], waiting?: string): Beside | null {
  const nodes = targets.length === 0 ? null : nodesOfOpen(state, uid, waiting);
  if (nodes === null) return null;
  const there = targets.flatMap((target) => {
    const row = state.get<NodeRow>(keys.node(target.node));
    return isThere(row) && row.session === target.session ? [{ target, name: row.name }] : [];
  });
  const free = there.filter(({ target }) => nodes.get(target.node) !== true);
  const names = there.filter(({ target }) => nodes.get(target.node) === true).map(({ name }) => name);
  if (free.length === 0) return null;
  const leftOut = { nodes: names.slice(0, NAMES_MAX), count: names.length };
  return { targets: free.map(({ target }) => target), leftOut };
}

function isThere(row: NodeRow | undefined): row is NodeRow {
  return row?.isOpen === true && row.isDrained !== true;
}

/**
 * Nodes that the open runs of the job have, but for the one that asks, and whether one of them goes on there or is to be tried again;
 * null: that may be so of all nodes, for a run waits as a whole.
 */
function nodesOfOpen(state: State, uid: string, asking?: string): ReadonlyMap<string, boolean> | null {
  const nodes = new Map<string, boolean>();
  let key = statusRow(state, uid).openHead;
  for (let looks = 0; key !== null; ) {
    const run: RunRow | undefined = state.get<RunRow>(keys.run(uid, key));
    if (run === undefined) break;
    const isAsking = key === asking;
    key = run.older;
    if (isAsking) continue;
    // A backfill that waits has its turn behind all others.
    if (run.state === 'pending' && run.cause !== CAUSE.backfill) return null;
    looks += Math.max(1, isAtLevel(state, 9) ? run.targets : run.targets * run.attempts);
    if (looks > (isAtLevel(state, 9) ? RUN_TARGETS_MAX : ATTEMPTS_MAX)) return null;
    for (const [node, isBusy] of nodesOf(state, run)) nodes.set(node, isBusy || nodes.get(node) === true);
  }
  return nodes;
}

function* nodesOf(state: State, run: RunRow): Iterable<readonly [string, boolean]> {
  for (let ordinal = 0; ordinal < run.targets; ordinal += 1) {
    const row = lastOfTarget(state, run, ordinal);
    if (row === undefined) continue;
    const wait = row.state === 'assigned' ? undefined : state.get<WaitRow>(keys.wait(run.id, ordinal));
    yield [wait?.node ?? row.node, row.state === 'assigned' || wait !== undefined];
  }
}
