/**
 * Helpers for losing a cluster and starting its successor from a backup (`restore.ts`) or from one server
 * (`quorum-loss.ts`).
 */
import { idIndex } from '../../../src/scheduler/state/cluster/id-index.ts';
import type { LostCluster } from '../checks/lost-cluster.ts';
import { checkAllRows } from '../checks/row-checks.ts';
import { check } from '../checks/violation.ts';
import { stateOf } from '../runtime/node-status.ts';
import { untilLeader } from '../runtime/quiet-world.ts';
import { World, type WorldOptions } from '../runtime/world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { unblockAll } from '../workload/pause.ts';
import { Workload } from '../workload/workload.ts';

/** With the same seed, the successor's IDs would collide with stored responses of the lost cluster. */
const SEED_OFFSET = 1_000_000_007;
const OPERATE_EVERY_MS = 200;
const WRITE_TIMEOUT_MS = 5_000;
/** Longer than lease plus margin, so that all previously active runs have an outcome. */
const SETTLE_MS = 10_000;

/** Starts a workload, so that runs are active when the cluster is lost. */
export async function runWorkload(world: World, forMs: number): Promise<void> {
  world.plan = { ...world.plan, operateEveryMs: OPERATE_EVERY_MS };
  const workload = new Workload(world, 'busy');
  workload.start();
  await world.runFor(forMs);
}

/** The runs that the cluster started, and the highest index that it used for IDs. */
export function runsStartedBy(lostWorld: World): Pick<LostCluster, 'runs' | 'index'> {
  const runs = new Set(
    [...lostWorld.invariants.starts.keys()].map((execution) => execution.split('-').slice(0, -2).join('-')),
  );
  // An earlier copy of the state cannot know that such a run has started, and runs it at its original time.
  for (const run of lostWorld.invariants.promotedRuns) runs.delete(run);
  return { runs, index: idIndex(stateOf(lostWorld.steadyLeader).meta) };
}

/** A second restore from the same copy must not reuse the first successor's runs or IDs either. */
export function mergeLost(lost: LostCluster, firstSuccessor: World): LostCluster {
  const { runs, index } = runsStartedBy(firstSuccessor);
  return { ...lost, runs: new Set([...lost.runs, ...runs]), index: Math.max(lost.index, index) };
}

/** Creates a cluster of new nodes after an outage. It appends to the old cluster's trace. */
export function successorOf(
  lostWorld: World,
  { outageMs, ...options }: Pick<WorldOptions, 'plan' | 'cluster'> & { readonly outageMs: number },
): World {
  const world = new World({
    ...options,
    seed: lostWorld.seed + SEED_OFFSET,
    // Skipped time must not cost events.
    startMs: lostWorld.clock.now() - Math.floor(lostWorld.clock.monotonic()),
    sink: (line) => lostWorld.trace.append(line),
  });
  world.clock.advance(lostWorld.clock.now() - world.clock.now() + outageMs);
  return world;
}

export async function checkSuccessor(world: World, workload: Workload): Promise<void> {
  const job = { ...PLAIN_JOB, name: 'after', schedule: '@every 1s' };
  let isSaved = false;
  await untilLeader(world);
  await unblockAll(world, workload, []);
  workload.submit(world.steadyLeader, workload.make({ type: 'put-job', job, runOnCreate: false }), (answer) => {
    isSaved = answer?.type === 'done' && answer.result.type === 'job';
  });
  await world.runUntil(
    () => isSaved,
    WRITE_TIMEOUT_MS,
    () => 'a write to the successor cluster',
  );
  await world.runFor(SETTLE_MS);
  world.invariants.checkRows(world);
  await checkAllRows(world);
  check(world.invariants.starts.size > 0, () => 'no run started in the successor cluster');
}
