/**
 * An isolated leader appends more entries than its successor, which then compacts its log. The old leader gets a
 * snapshot whose index lies within its conflicting entries, and must discard them. Random faults rarely cause this.
 *
 * Uses a separate small cluster, because it needs a short log and few other entries.
 */
import { randomInteger } from '../../../src/base/random.ts';
import { writeOn } from '../checks/service.ts';
import { check } from '../checks/violation.ts';
import { between, pick, STREAMS, streamFor } from '../draw.ts';
import { cutAllBut } from '../faults/network-faults.ts';
import { followsLeader } from '../runtime/node-status.ts';
import { ELECTION_WAIT_MS, healthyWorld } from '../runtime/quiet-world.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { Workload } from '../workload/workload.ts';

const LOST_WRITES = 50;
/** Long enough for an entry per write, and short enough for all writes to arrive before the leader steps down. */
const WRITE_EVERY_MS = 8;
const NEW_WRITES = 6;
const COMPACTION_MS = 10_000;
const REJOIN_MS = 30_000;

export async function testConflictingLog({ seed, plan, trace }: World): Promise<void> {
  const random = streamFor(seed, STREAMS.conflictingLog);
  trace.add('world', 'starts the conflicting-log scenario');
  const shape = { voters: pick(random, [3, 5]), agents: 0, isThreaded: plan.isThreaded };
  const compaction = { keepEntries: randomInteger(random, 1, 3), logBytesMax: 0 };
  const changes = {
    ...shape,
    ...compaction,
    delayMsMax: between(random, 1, 20),
    writeDelayMsMax: between(random, 0, 5),
  };
  const world = await healthyWorld(seed, changes, { sink: (line) => trace.append(line) });
  const { invariants, network, raftChecks, servers, steadyLeader: oldLeader } = world;
  const workload = new Workload(world);
  const others = servers.filter((server) => server !== oldLeader);

  cutAllBut(network, servers, (left, right) => left !== oldLeader && right !== oldLeader);
  const sharedIndex = raftChecks.durableHead(oldLeader).durable.index;
  await writeWithoutQuorum(world, workload, oldLeader);
  await world.runUntil(
    () => world.leader !== oldLeader && others.every((server) => followsLeader(world, server)),
    ELECTION_WAIT_MS,
    () => `a successor of ${oldLeader.name}`,
  );
  await writeOn(others, { world, workload, name: 'kept', writes: NEW_WRITES });
  await world.runUntil(
    () => raftChecks.durableHead(world.steadyLeader).base.index > sharedIndex + 1,
    COMPACTION_MS,
    () => `the new leader to compact its log beyond entry ${sharedIndex}`,
  );
  const { lastIndex } = invariants;
  const { durable } = raftChecks.durableHead(oldLeader);
  check(durable.index > lastIndex, () => `the conflicting entries end at ${durable.index}, before entry ${lastIndex}`);

  network.heal();
  await world.runUntil(
    () => (oldLeader.running?.progress()?.appliedIndex ?? 0) >= lastIndex && followsLeader(world, oldLeader),
    REJOIN_MS,
    () => `${oldLeader.name} to catch up from a snapshot`,
  );
  await writeOn(servers, { world, workload, name: 'rejoined', writes: NEW_WRITES });
}

async function writeWithoutQuorum(world: World, workload: Workload, leader: SimNode): Promise<void> {
  for (let number = 1; number <= LOST_WRITES; number += 1) {
    const job = { ...PLAIN_JOB, name: `lost-${number}` };
    workload.submit(leader, workload.make({ type: 'put-job', job, runOnCreate: false }));
    await world.runFor(WRITE_EVERY_MS);
  }
}
