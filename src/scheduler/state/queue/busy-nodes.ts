/**
 * Per-node overlap for all-nodes jobs with `concurrency: forbid`. While an earlier run is still running on some nodes,
 * the next run goes to the others and records the nodes that it skipped. A scheduled time is skipped only if every node
 * is busy with the job.
 */

import { partsOfRun } from '../../../jobs/ids.ts';
import { hasUnits } from '../../../jobs/placement/concurrency-limit.ts';
import { RUN_TARGETS_MAX, runsOnAllNodes } from '../../../jobs/placement/placement.ts';
import { takesType } from '../../../jobs/placement/worker-types.ts';
import { CAUSE, type SkippedNodes } from '../../../jobs/run.ts';
import { runRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { lastOfTarget } from '../history/large-run.ts';
import type { Target } from '../model/command.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, NodeRow } from '../model/rows.ts';
import { openRunIds } from '../model/run-index.ts';
import { waitOf } from '../model/run-lookup.ts';
import { type Run, type RunRequest, type RunRow, stateOf } from '../model/run-row.ts';

export interface PartialPlacement {
  readonly targets: readonly Target[];
  readonly leftOut: SkippedNodes;
}

const NAMES_MAX = 20;

/** Returns the `targets` on which a run can start alongside the active runs, or null if there are none. */
function placeOnFreeNodes(state: State, { uid, job }: JobRow, targets: readonly Target[]): PartialPlacement | null {
  const mayBe =
    hasUnits(state.limits, job.limits, state.meta.loggedMs, targets.length) && forbidsOverlapPerNode(state, job);
  return mayBe ? skipBusyNodes(state, uid, targets) : null;
}

/** Whether the job's runs may overlap as long as they use different nodes. */
export function forbidsOverlapPerNode(state: State, job: JobRow['job']): boolean {
  return job.concurrency === 'forbid' && runsOnAllNodes(job, state.meta.settings.defaultTargets);
}

/** Returns where a run can go although it overlaps others. A child run has no targets yet, and waits for all free nodes. */
export function freeNodesFor(
  state: State,
  row: JobRow,
  { cause }: RunRequest,
  targets: readonly Target[],
): PartialPlacement | null {
  if (cause === CAUSE.schedule) return placeOnFreeNodes(state, row, targets);
  if (cause !== CAUSE.parent || !forbidsOverlapPerNode(state, row.job)) return null;
  const nodes = [...(nodesOfActiveRuns(state, row.uid) ?? [])];
  const isAnyFree = nodes.some(([node, isBusy]) => !isBusy && isAvailable(state.get(keys.node(node))));
  return isAnyFree ? { targets: [], leftOut: { nodes: [], count: 0 } } : null;
}

/**
 * The check before every attempt, whoever has chosen its slot. Returns the targets' nodes, or null if there are none,
 * or if one has since changed its session, been drained or stopped taking the run's type.
 */
export function confirmTargets(
  state: State,
  job: string,
  { options }: Pick<Run, 'options'>,
  targets: readonly Target[],
): readonly NodeRow[] | null {
  const nodes = targets.map(({ node }) => state.get(keys.node(node)));
  const isConfirmed = nodes.every(
    (row, at): row is NodeRow =>
      isAvailable(row) && row.session === targets[at]?.session && takesType(row, job, options?.type),
  );
  return isConfirmed && nodes.length > 0 ? nodes : null;
}

/** Returns the targets for a run that has waited. They are empty if it skips busy nodes and all are busy. */
export function placeAfterWait(
  state: State,
  { id, leftOut }: Run,
  targets: readonly Target[],
): Pick<PartialPlacement, 'targets'> & Partial<PartialPlacement> {
  if (leftOut === undefined) return { targets };
  return skipBusyNodes(state, partsOfRun(id)[0], targets, id) ?? { targets: [] };
}

function skipBusyNodes(
  state: State,
  uid: string,
  targets: readonly Target[],
  waiting?: string,
): PartialPlacement | null {
  const nodes = targets.length === 0 ? null : nodesOfActiveRuns(state, uid, waiting);
  if (nodes === null) return null;
  const available = targets.flatMap((target) => {
    const row = state.get(keys.node(target.node));
    return isAvailable(row) && row.session === target.session ? [{ target, name: row.name }] : [];
  });
  const free = available.filter(({ target }) => nodes.get(target.node) !== true);
  const names = available.filter(({ target }) => nodes.get(target.node) === true).map(({ name }) => name);
  if (free.length === 0) return null;
  const leftOut = { nodes: names.slice(0, NAMES_MAX), count: names.length };
  return { targets: free.map(({ target }) => target), leftOut };
}

function isAvailable(row: NodeRow | undefined): row is NodeRow {
  return row?.isOpen === true && row.isDrained !== true;
}

/**
 * Maps each node of the job's active runs (except `asking`) to whether it is running an attempt or awaiting a retry.
 * Returns null if any node may be busy: a whole run is pending, or there are too many to examine.
 */
function nodesOfActiveRuns(state: State, uid: string, asking?: string): ReadonlyMap<string, boolean> | null {
  const nodes = new Map<string, boolean>();
  let examined = 0;
  for (const id of openRunIds(state, uid)) {
    if (id === asking) continue;
    const run = runRow(state, id);
    // A pending backfill goes after all other runs.
    if (stateOf(run) === 'pending' && run.cause !== CAUSE.backfill) return null;
    examined += Math.max(1, run.targets);
    if (examined > RUN_TARGETS_MAX) return null;
    for (const [node, isBusy] of nodesOf(state, run)) nodes.set(node, isBusy || nodes.get(node) === true);
  }
  return nodes;
}

function* nodesOf(state: State, run: RunRow): Iterable<readonly [string, boolean]> {
  for (let ordinal = 0; ordinal < run.targets; ordinal += 1) {
    const row = lastOfTarget(state, run, ordinal);
    if (row === undefined) continue;
    const wait = row.state === 'assigned' ? undefined : waitOf(state, run, ordinal);
    yield [wait?.node ?? row.node, row.state === 'assigned' || wait !== undefined];
  }
}
