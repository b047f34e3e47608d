/**
 * Tests large fan-out and retry counts: a parent with hundreds of children succeeds many times at once, and a run is
 * retried hundreds of times on several nodes. No entry may take long enough to cause a leader election.
 */

import { partsOfRun } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { DEFAULT_RETRY } from '../../../src/jobs/runs/retry.ts';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { stateOf } from '../runtime/node-status.ts';
import type { World } from '../runtime/world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { unblockAll } from '../workload/pause.ts';
import type { Workload } from '../workload/workload.ts';

/** Starting them all in one entry would exceed the row limit in `costs.ts`. */
const CHILDREN = 360;
const CHILDREN_PER_CALL = 30;
const SUCCESSES = 10;
const RETRIES = 250;
const WRITE_TIMEOUT_MS = 5_000;
const RETRIES_TIMEOUT_MS = 120_000;

export async function testLargeFanOut(world: World, workload: Workload): Promise<void> {
  const { plan } = world;
  if (!plan.hasLargeFanOut) return;
  await unblockAll(world, workload, []);
  const submit = (intents: readonly Intent[]): Promise<readonly string[]> => submitAll(world, workload, intents);

  world.plan = { ...plan, runMsMax: 0, failedShare: 0 };
  const parent: Job = { ...PLAIN_JOB, name: 'crowd' };
  await submit([{ type: 'put-job', job: parent, runOnCreate: false }]);
  // Each child has one pending run, with a tag that matches no node.
  const child: Job = {
    ...PLAIN_JOB,
    schedule: '',
    parentJob: parent.name,
    concurrency: 'forbid',
    tags: { my_role: 'none' },
  };
  for (let first = 0; first < CHILDREN; first += CHILDREN_PER_CALL) {
    const jobs = Array.from({ length: CHILDREN_PER_CALL }, (_, index) => ({
      job: { ...child, name: `crowd-${first + index}` },
      runOnCreate: false,
    }));
    await submit([{ type: 'put-jobs', jobs }]);
  }
  await untilEnded(
    world,
    await submit(Array.from({ length: SUCCESSES }, () => ({ type: 'run-job', name: parent.name }))),
  );

  world.plan = { ...plan, runMsMax: 0, failedShare: 1 };
  const retry = { ...DEFAULT_RETRY, delayMs: 0, factor: 1 };
  const failingJob: Job = { ...PLAIN_JOB, name: 'stubborn', tags: { my_role: 'web' }, retries: RETRIES, retry };
  await submit([{ type: 'put-job', job: failingJob, runOnCreate: false }]);
  await untilEnded(world, await submit([{ type: 'run-job', name: failingJob.name }]));
  world.plan = plan;
}

function untilEnded(world: World, runs: readonly string[]): Promise<void> {
  const isEnded = (run: string): boolean =>
    stateOf(world.steadyLeader).get(keys.run(...partsOfRun(run)))?.finishedMs != null;
  return world.runUntil(
    () => runs.every(isEnded),
    RETRIES_TIMEOUT_MS,
    () => `${runs.join()} to finish`,
  );
}

/** Submits all requests to the leader at once, and returns the IDs of the created runs. */
async function submitAll(world: World, workload: Workload, intents: readonly Intent[]): Promise<readonly string[]> {
  const runs: string[] = [];
  let responseCount = 0;
  for (const intent of intents)
    workload.submit(world.steadyLeader, workload.make(intent), (answer) => {
      if (answer?.type !== 'done' || answer.result.type === 'refused') return;
      responseCount += 1;
      if (answer.result.type === 'run') runs.push(answer.result.run.id);
    });
  await world.runUntil(
    () => responseCount === intents.length,
    WRITE_TIMEOUT_MS,
    () => `${intents.length} responses to ${intents[0]?.type} (got ${responseCount})`,
  );
  return runs;
}
