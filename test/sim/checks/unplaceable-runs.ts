/**
 * Accepted runs must eventually start. In a healthy, idle cluster, a run may still wait only if no node can take it,
 * and an operator then has to cancel it.
 */
import { hasUnits } from '../../../src/jobs/placement/concurrency-limit.ts';
import { isCandidate } from '../../../src/jobs/placement/placement.ts';
import { jobOfRun } from '../../../src/scheduler/state/core/apply-context.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { AttemptRow, NodeRow } from '../../../src/scheduler/state/model/rows.ts';
import { attemptOf, stateOfRun, waitOf } from '../../../src/scheduler/state/model/run-lookup.ts';
import type { RunRow, Wait } from '../../../src/scheduler/state/model/run-row.ts';
import { stateOf } from '../runtime/node-status.ts';
import type { World } from '../runtime/world.ts';
import type { Workload } from '../workload/workload.ts';
import { delayedRunsOf, openRunsOf } from './active-runs.ts';
import { check } from './violation.ts';

/** The time within which the leader assigns every run that can be placed. */
const PLACEMENT_MS = 20_000;

export async function cancelUnplaceable(world: World, workload: Workload): Promise<void> {
  const state = stateOf(world.steadyLeader);
  const runs = [...world.invariants.ledger.uids].flatMap((uid) => openRunsOf(state, uid));
  if (runs.some((run) => isRunning(state, run))) return;
  const { lastChangeIndex } = world;
  const waits = runs.map((run) => ({ run, waiting: waitsOf(state, run) }));
  const isOld = ({ fromMs }: Wait) => fromMs + PLACEMENT_MS <= world.clock.now();
  const unplaceable = waits.filter(({ waiting }) => waiting.length > 0 && waiting.every(isOld));
  if (unplaceable.length === 0) return;
  // The remaining runs may have been waiting for those that just ended.
  await world.runFor(PLACEMENT_MS);
  if (world.lastChangeIndex !== lastChangeIndex) return;
  for (const { run } of unplaceable) {
    // Check this run once the run ahead of it has ended or been cancelled.
    if (waitsForOverlap(state, run, runs)) continue;
    const candidate = eligibleNode(world, state, run);
    check(candidate === undefined, () => `${run.id} of ${run.job} is waiting although ${candidate?.name} could run it`);
    workload.submit(world.steadyLeader, workload.make({ type: 'stop-run', run: run.id }));
  }
}

/** Whether another run of the job is between attempts, and the job forbids overlap. */
function waitsForOverlap(state: State, run: RunRow, runs: readonly RunRow[]): boolean {
  if (stateOfRun(state, run.id) !== 'pending' || jobOfRun(state, run.id)?.concurrency === 'allow') return false;
  return runs.some((other) => other.job === run.job && stateOfRun(state, other.id) === 'running');
}

/** Cancels delayed runs, which may not be due for days. */
export function stopDelayed(world: World, workload: Workload): void {
  const state = stateOf(world.steadyLeader);
  const runs = [...world.invariants.ledger.uids].flatMap((uid) => delayedRunsOf(state, uid));
  for (const { id } of runs) workload.submit(world.steadyLeader, workload.make({ type: 'stop-run', run: id }));
}

function waitsOf(state: State, run: RunRow): readonly Wait[] {
  const ordinals = [null, ...Array.from({ length: run.targets }, (_, ordinal) => ordinal)];
  return ordinals.flatMap((ordinal) => waitOf(state, run, ordinal) ?? []);
}

function isRunning(state: State, run: RunRow): boolean {
  return lastAttempts(state, run).some((row) => row.state === 'assigned');
}

function lastAttempts(state: State, run: RunRow): readonly AttemptRow[] {
  const { targets, attempts } = run;
  return Array.from({ length: targets }).flatMap((_, ordinal) => {
    for (let attempt = attempts; attempt > 0; attempt -= 1) {
      const row = attemptOf(state, run, ordinal, attempt);
      if (row !== undefined) return [row];
    }
    return [];
  });
}

/** Attempts that may have started. Their nodes cannot take another target of the run. */
function startedAttempts(state: State, run: RunRow): readonly AttemptRow[] {
  const { targets, attempts } = run;
  return Array.from({ length: targets * attempts }).flatMap((_, index) => {
    const [ordinal, attempt] = [Math.floor(index / attempts), (index % attempts) + 1];
    const row = attemptOf(state, run, ordinal, attempt);
    return row === undefined || row.state === 'refused' ? [] : [row];
  });
}

/** A node that takes work, matches the job, and has no other part of the run. */
function eligibleNode(world: World, state: State, run: RunRow): NodeRow | undefined {
  const job = jobOfRun(state, run.id);
  const usedNodes = new Set(run.targets > 1 ? startedAttempts(state, run).map(({ node }) => node) : []);
  // A disabled job holds its waiting runs, and an operator may have left a limit without units.
  if (job === undefined || job.disabled || !hasUnits(state.limits, job.limits, state.meta.loggedMs)) return undefined;
  return world.nodes
    .flatMap(({ id }) => state.get(keys.node(id)) ?? [])
    .filter(({ name }) => job.node === undefined || job.node === name)
    .find((node) => node.isOpen && !node.isDrained && !usedNodes.has(node.node) && isCandidate(node, job));
}
