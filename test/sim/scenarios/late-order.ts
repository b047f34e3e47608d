/**
 * An agent is paused just before an order reaches it, and resumes after the leader has closed its session. It then
 * reads the order, but must not start it on its expired lease. The run starts in the agent's next session instead.
 *
 * Uses a separate small cluster, because random faults rarely pause a node that long with such an order pending.
 */
import type { RunState } from '../../../src/jobs/run.ts';
import { check } from '../checks/violation.ts';
import { between, STREAMS, streamFor } from '../draw.ts';
import { hasSession } from '../runtime/node-status.ts';
import { healthyWorld } from '../runtime/quiet-world.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { Workload } from '../workload/workload.ts';

const TIMEOUT_MS = 30_000;

export async function testLateOrder({ seed, plan, trace }: World): Promise<void> {
  const random = streamFor(seed, STREAMS.lateOrder);
  trace.add('world', 'starts the late-order scenario');
  const changes = { voters: 1, agents: 2, isThreaded: plan.isThreaded, failedShare: 0 };
  const world = await healthyWorld(seed, changes, { sink: (line) => trace.append(line) });
  const agent = world.nodes.find(({ config }) => config.tags['zone'] === 'far') as SimNode;
  const until = (isDone: () => boolean, what: string): Promise<void> => world.runUntil(isDone, TIMEOUT_MS, () => what);
  let isAssigned = false;
  let outcome: RunState | undefined;
  world.onCommitted = (_state, _command, events) => {
    for (const event of events) {
      if (event.type === 'assigned') isAssigned = true;
      if (event.type === 'run-ended') outcome = event.state;
    }
  };
  await until(() => hasSession(world, agent), `a session for ${agent.name}`);

  agent.block('process');
  const job = { ...PLAIN_JOB, name: 'late', tags: { zone: 'far' }, startWithinMs: null };
  const workload = new Workload(world);
  workload.submit(world.steadyLeader, workload.make({ type: 'put-job', job, runOnCreate: true }));
  await until(() => isAssigned, `an order for ${agent.name}`);
  await until(() => !hasSession(world, agent), `the leader to close the session of ${agent.name}`);
  await world.runFor(between(random, 0, 5_000));

  agent.resume();
  await until(() => outcome !== undefined, 'the run with the late order to end');
  check(outcome === 'succeeded', () => `the run with the late order is ${outcome}`);
}
