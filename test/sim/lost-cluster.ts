/** A cluster that is about to be lost, and the one that goes on after it: from a backup (`way-back.ts`) or one server (`last-server.ts`). */
import { idIndex } from '../../src/scheduler/state/cluster/id-index.ts';
import type { Lost } from './invariants.ts';
import { PLAIN_JOB } from './job-draws.ts';
import { letAllRun } from './pause.ts';
import { untilLeader } from './quiet-world.ts';
import { checkAllRows } from './row-checks.ts';
import { stateOf } from './standing.ts';
import { check } from './violation.ts';
import { Workload } from './workload.ts';
import { World, type WorldOptions } from './world.ts';

/** Whose ids are drawn from the same numbers would meet answers to calls of the lost cluster. */
const SEEDS_APART = 1_000_000_007;
const OPERATE_EVERY_MS = 200;
const WRITE_MS = 5_000;
/** Longer than lease and margin: by then all is decided that was open. */
const AFTERWARDS_MS = 10_000;

/** From now on, so that runs are open and wait when the cluster is lost. */
export async function beBusy(world: World, forMs: number): Promise<void> {
  world.plan = { ...world.plan, operateEveryMs: OPERATE_EVERY_MS };
  const workload = new Workload(world, 'busy');
  workload.start();
  await world.runFor(forMs);
}

/** All that it has begun, and the highest index of which it has made ids. */
export function begunBy(old: World): Pick<Lost, 'runs' | 'index'> {
  const runs = new Set(
    [...old.invariants.starts.keys()].map((execution) => execution.split('-').slice(0, -2).join('-')),
  );
  return { runs, index: idIndex(stateOf(old.steadyLeader).meta) };
}

/** A second life from the same copy begins nothing of the first one either, and uses none of its ids. */
export function lostTwice(lost: Lost, first: World): Lost {
  const { runs, index } = begunBy(first);
  return { ...lost, runs: new Set([...lost.runs, ...runs]), index: Math.max(lost.index, index) };
}

/** Some time later, with new nodes. Its story goes on in the trace of the old one. */
export function successorOf(
  old: World,
  { outageMs, ...options }: Pick<WorldOptions, 'plan' | 'cluster'> & { readonly outageMs: number },
): World {
  const world = new World({ ...options, seed: old.seed + SEEDS_APART, sink: (line) => old.trace.append(line) });
  world.clock.advance(old.clock.now() - world.clock.now() + outageMs);
  return world;
}

export async function goOn(world: World, workload: Workload): Promise<void> {
  const job = { ...PLAIN_JOB, name: 'after', schedule: '@every 1s' };
  let isPut = false;
  await untilLeader(world);
  await letAllRun(world, workload, []);
  workload.submit(world.steadyLeader, workload.make({ type: 'put-job', job, runOnCreate: false }), (answer) => {
    isPut = answer?.type === 'done' && answer.result.type === 'job';
  });
  await world.runUntil(
    () => isPut,
    WRITE_MS,
    () => 'a put in the cluster that goes on',
  );
  await world.runFor(AFTERWARDS_MS);
  world.invariants.checkRows(world);
  await checkAllRows(world);
  check(world.invariants.starts.size > 0, () => 'nothing runs in the cluster that goes on');
}
