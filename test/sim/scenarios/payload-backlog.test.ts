import assert from 'node:assert/strict';
import { jobNamed, statusRow } from '../../../src/scheduler/state/core/apply-context.ts';
import type { ClientResult, Intent } from '../../../src/scheduler/state/model/intent.ts';
import { PAYLOAD_QUOTA } from '../../../src/scheduler/state/model/payload-rows.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { test } from '../../helpers/slow.ts';
import { shrinkPayloadQuota } from '../../helpers/small-payload-quota.ts';
import { makeJob } from '../../scheduler/machine.ts';
import { checkAllRows } from '../checks/row-checks.ts';
import { between, pick, STREAMS, streamFor } from '../draw.ts';
import { followsLeader, hasSession, stateOf } from '../runtime/node-status.ts';
import { healthyWorld } from '../runtime/quiet-world.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import { SimWorker } from '../runtime/sim-worker.ts';
import { Workload } from '../workload/workload.ts';

const name = 'documents';
const RUNS_PER_REQUEST = 10;
const WAIT_MS = 120_000;

for (const seed of [1, 2])
  test(`a backlog of stored payloads outlives crashes, low disk space and its failure, seed ${seed}`, {
    slow: true,
  }, async (context) => {
    shrinkPayloadQuota(context, 40);
    await simulateBacklog(seed);
  });

async function simulateBacklog(seed: number): Promise<void> {
  const world = await healthyWorld(seed, { voters: 3, agents: 0, runMsMax: 20, failedShare: 1 });
  const [random, workload] = [streamFor(seed, STREAMS.queues), new Workload(world)];
  const state = () => stateOf(world.steadyLeader);
  const until = (what: string, isMet: () => boolean) => world.runUntil(isMet, WAIT_MS, () => what);
  const submit = async (intent: Intent): Promise<ClientResult> => {
    let result: ClientResult | undefined;
    workload.submit(world.steadyLeader, workload.makeWithPayloads(intent, state()), (answer) => {
      if (answer?.type === 'done') result = answer.result;
    });
    await until(`a response to ${intent.type}`, () => result !== undefined);
    return result as ClientResult;
  };
  const crash = async (server: SimNode): Promise<void> => {
    server.crash(random, 'any-subset');
    await world.runFor(between(random, 0, 2_000));
    server.start();
    await until('all servers', () => world.servers.every((one) => followsLeader(world, one) && hasSession(world, one)));
  };
  const runs: string[] = [];
  /** Returns whether all runs were accepted. */
  const enqueue = async (): Promise<boolean> => {
    const result = await submit({ type: 'run-jobs', name, runs: Array(RUNS_PER_REQUEST).fill({}), isLast: true });
    assert.ok(result.type === 'runs');
    runs.push(...result.runs.flatMap((outcome) => (outcome.type === 'run' ? outcome.run.id : [])));
    return result.runs.every(({ type }) => type === 'run');
  };
  await world.levels.untilRaised();
  const job = makeJob({ name, schedule: '@manually', executor: 'worker', executorConfig: {}, targets: 1, retries: 0 });
  await submit({ type: 'put-job', job, runOnCreate: false });
  const uid = jobNamed(state(), name)?.uid ?? assert.fail();
  const status = () => statusRow(state(), uid);
  const pinned = () => state().get(keys.payloads(uid))?.pinned?.count ?? 0;

  while (pinned() <= PAYLOAD_QUOTA.count) assert.ok(await enqueue());

  const small = pick(random, world.servers);
  small.drive.setFreeBytes(2 ** 30);
  await until('a payload shortage', () => state().meta.payloadShortage?.[0] === small.name);
  assert.deepEqual([await enqueue(), state().meta.shortage], [false, undefined]);
  small.drive.setFreeBytes(Number.POSITIVE_INFINITY);
  await until('the end of the shortage', () => state().meta.payloadShortage === undefined);
  assert.ok(await enqueue());

  const startWorker = (worker: string) =>
    new SimWorker(world, random, { name: worker, job: name, slots: 10, tags: {} });
  const worker = startWorker('worker');
  await until('the failure of all runs', () => status().failedRuns === runs.length);
  await crash(world.steadyLeader);
  await checkAllRows(world);
  world.plan = { ...world.plan, failedShare: 0 };
  for (const server of world.servers) worker.reconnect(server);
  while (runs.length > 0) {
    const result = await submit({
      type: 'settle-failures',
      name,
      action: 'retry',
      runs: runs.slice(0, RUNS_PER_REQUEST),
    });
    assert.ok(result.type === 'settled' && result.outcomes.every(({ type }) => type === 'retried'));
    runs.splice(0, result.outcomes.length);
  }
  await until('the success of all retries', () => status().openRuns === 0);

  assert.deepEqual([pinned(), status().failedRuns, status().evictedFailedPayloads], [0, 0, 0]);
  world.invariants.payloads.verify(new Set());
  await checkAllRows(world);
}
