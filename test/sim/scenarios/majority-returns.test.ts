/** A temporary loss of quorum must not cause missed runs while a matching agent stays alive. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { FireRow } from '../../../src/scheduler/state/model/rows.ts';
import { STREAMS, streamFor } from '../draw.ts';
import { ELECTION_WAIT_MS, healthyWorld, untilLeader } from '../runtime/quiet-world.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { Workload } from '../workload/workload.ts';

const OUTAGE_MS = 10_000;
/** The leader keeps appending for about a second without a quorum. These offsets vary what is due in that time. */
const OFFSETS_MS = [0, 250, 500, 750];
const AGENT = 'a2';

test('runs proposed as the leader loses its quorum are executed when the quorum returns', async () => {
  for (const offsetMs of OFFSETS_MS) {
    const { world, outcomes } = await setup(offsetMs);
    const followers = world.servers.filter((server) => server !== world.leader);

    for (const server of followers) server.crash(streamFor(world.seed, STREAMS.faults), 'prefix');
    await world.runFor(OUTAGE_MS);
    for (const server of followers) server.start();
    await world.runFor(ELECTION_WAIT_MS);

    assert.deepEqual([...outcomes()], ['ran '], `${offsetMs} ms after the second`);
  }
});

test('a new leader waits for live agents to reconnect before marking runs as missed', async () => {
  const { world, outcomes } = await setup(0);
  const agent = world.nodes.find(({ name }) => name === AGENT) as SimNode;

  world.network.goDown();
  for (const server of world.servers) world.network.cut(agent.id, server.id);
  await world.runFor(OUTAGE_MS);
  world.network.comeUp();
  await untilLeader(world);
  await world.runFor(4_000);
  world.network.heal();
  await world.runFor(ELECTION_WAIT_MS);

  assert.deepEqual([...outcomes()], ['ran ']);
});

/** Schedules a job every second for one specific agent, and advances to `offsetMs` after a scheduled time. */
async function setup(offsetMs: number) {
  const world = await healthyWorld(1, { voters: 3, agents: 2, runMsMax: 100, failedShare: 0 });
  await world.runFor(1_000);
  const workload = new Workload(world);
  const job = {
    ...PLAIN_JOB,
    name: 'each-second',
    schedule: '* * * * * *',
    tags: { zone: 'far' },
    startWithinMs: null,
  };
  workload.submit(world.steadyLeader, workload.make({ type: 'put-job', job, runOnCreate: false }));
  await world.runFor(3_000);
  await world.runFor(1_000 - (world.clock.now() % 1_000) + offsetMs);
  return { world, outcomes: () => finalOutcomes(world) };
}

/** The distinct outcomes of all scheduled times that are no longer open. */
function finalOutcomes(world: World): Set<string> {
  const state = world.steadyLeader.running?.consensus?.state;
  assert.ok(state != null);
  const found = new Set<string>();
  for (const uid of world.invariants.ledger.uids) {
    let key = state.get(keys.status(uid))?.fireHead ?? null;
    while (key !== null) {
      const fire: FireRow | undefined = state.get(keys.fire(uid, key));
      assert.ok(fire !== undefined);
      if (fire.outcome !== 'open') found.add(`${fire.outcome} ${fire.reason}`);
      key = fire.older;
    }
  }
  return found;
}
