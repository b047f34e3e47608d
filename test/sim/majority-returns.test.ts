/** The majority of the servers is lost for a while, and an agent that fits lives all the time: no run is missed for it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { FireRow } from '../../src/scheduler/state/model/rows.ts';
import type { StatusRow } from '../../src/scheduler/state/model/status-row.ts';
import { SOURCES, sourceFor } from './draw.ts';
import { PLAIN_JOB } from './job-draws.ts';
import { LEADER_MS, quietWorld, untilLeader } from './quiet-world.ts';
import type { SimNode } from './sim-node.ts';
import { Workload } from './workload.ts';
import type { World } from './world.ts';

const OUTAGE_MS = 10_000;
/** The leader appends for about a second more, in vain: at each of these moments something else is due in it. */
const MOMENTS_MS = [0, 250, 500, 750];
const AGENT = 'a2';

test('what a leader began as it lost its majority runs when the majority is back', async () => {
  for (const momentMs of MOMENTS_MS) {
    const { world, outcomes } = await setup(momentMs);
    const followers = world.servers.filter((server) => server !== world.leader);

    for (const server of followers) server.crash(sourceFor(world.seed, SOURCES.faults), 'prefix');
    await world.runFor(OUTAGE_MS);
    for (const server of followers) server.start();
    await world.runFor(LEADER_MS);

    assert.deepEqual([...outcomes()], ['ran '], `${momentMs} ms after the second`);
  }
});

test('a new leader gives nothing up before an agent that lives had the time to be heard', async () => {
  const { world, outcomes } = await setup(0);
  const agent = world.nodes.find(({ name }) => name === AGENT) as SimNode;

  world.network.goDown();
  for (const server of world.servers) world.network.cut(agent.id, server.id);
  await world.runFor(OUTAGE_MS);
  world.network.comeUp();
  await untilLeader(world);
  await world.runFor(4_000);
  world.network.heal();
  await world.runFor(LEADER_MS);

  assert.deepEqual([...outcomes()], ['ran ']);
});

/** A job that only one agent can do is due each second, and the time is so long after one. */
async function setup(momentMs: number) {
  const world = await quietWorld(1, { voters: 3, agents: 2, runMsMax: 100, failedShare: 0 });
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
  await world.runFor(1_000 - (world.clock.now() % 1_000) + momentMs);
  return { world, outcomes: () => decided(world) };
}

/** How the nominal times ended, without those that are still open. */
function decided(world: World): Set<string> {
  const state = world.steadyLeader.running?.consensus?.state;
  assert.ok(state != null);
  const found = new Set<string>();
  for (const uid of world.invariants.ledger.uids) {
    let key = state.get<StatusRow>(keys.status(uid))?.fireHead ?? null;
    while (key !== null) {
      const fire: FireRow | undefined = state.get<FireRow>(keys.fire(uid, key));
      assert.ok(fire !== undefined);
      if (fire.outcome !== 'open') found.add(`${fire.outcome} ${fire.reason}`);
      key = fire.older;
    }
  }
  return found;
}
