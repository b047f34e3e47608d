/**
 * Seeded random tests of Raft clusters. Faults: lost, duplicated, delayed and reordered messages, partitions, crashes
 * (keeping any subset of unsynced writes), hanging disks, and true or false unreachability hints. The workload includes
 * leadership transfers, membership changes and linearizable reads. `world.ts` checks invariants throughout; once the
 * faults end, all members must converge and make progress.
 *
 * `SEEDS=1000 FROM=1 node --test dist/test/raft/cluster.test.js` runs more seeds; a failure reports its seed.
 */
import assert from 'node:assert/strict';
import { type Random, randomInteger, seededRandom } from '../../src/base/random.ts';
import type { Configuration, ConfigurationChange, RaftAnswer } from '../../src/raft/model/raft-protocol.ts';
import { test } from '../helpers/slow.ts';
import { type Node, World } from './world.ts';

const SEEDS = Number(process.env['SEEDS'] ?? 40);
const FROM = Number(process.env['FROM'] ?? 1);
const STEPS = 150;
/** Response counts by type, across all seeds. */
const responseCounts = new Map<string, number>();

for (let seed = FROM; seed < FROM + SEEDS; seed += 1) {
  test(`a Raft cluster stays safe under random faults and then converges, seed ${seed}`, {
    slow: seed > 10,
  }, async () => {
    await runSeed(seed);
  });
}

test('the same seed makes a simulated Raft cluster send the same frames, byte for byte', async () => {
  const digests = [await runSeed(7), await runSeed(7)];

  assert.equal(digests[0], digests[1]);
});

// Needs the totals of all seeds.
test('the randomised Raft simulations exercise accepted and rejected membership changes and reads', {
  slow: true,
}, () => {
  for (const type of ['configured', 'configure-refused', 'read', 'read-refused'])
    assert((responseCounts.get(type) ?? 0) > 20);
});

async function runSeed(seed: number): Promise<string> {
  const random = seededRandom(seed * 7919);
  const chance = (probability: number): boolean => random() < probability;
  const world = new World({
    seed,
    voters: [1, 2, 3, 3, 3, 5, 5, 7][randomInteger(random, 0, 7)] as number,
    network: { loss: random() * 0.3, duplicate: random() * 0.3, delayMsMax: random() * 300 },
    writeDelayMsMax: random() * 60,
    joiners: seed % 3,
    stateLag: randomInteger(random, 0, 20),
    ...(seed % 2 === 0 ? { hintDelayMsMax: 50 } : {}),
    actor: {
      ...(chance(0.5) ? { keepEntries: randomInteger(random, 0, 16), logBytesMax: chance(0.5) ? 1 : 10_000 } : {}),
      // Often allow only one entry per message and a small window, so that faults interrupt replication.
      limits: chance(0.5) ? { appendBytesMax: 60, inflightMessagesMax: randomInteger(random, 1, 4) } : {},
    },
  });
  await world.start();
  const acknowledged = new Map<number, number>();
  const requests: { answer?: RaftAnswer }[] = [];

  const pick = (): Node => world.nodes[randomInteger(random, 0, world.nodes.length - 1)] as Node;

  for (let step = 0; step < STEPS; step += 1) {
    const node = pick();
    const fault = random();
    if (fault < 0.05) {
      if (node.isUp) node.crash(chance(0.5) ? 'prefix' : 'any-subset');
      else await node.start();
    } else if (fault < 0.1) {
      if (!world.cut.delete(node.name)) world.cut.add(node.name);
    } else if (fault < 0.12 && node.isUp) {
      node.database.freeze();
      world.clock.after(randomInteger(random, 10, 2_000), () => node.database.thaw());
    } else if (fault < 0.16) {
      // Send every node a hint that this node is unreachable, whether or not it is.
      for (const other of world.nodes) other.ref?.send({ type: 'unreachable', node: node.name });
    } else if (fault < 0.2) {
      node.ask(chance(0.5) ? { type: 'transfer' } : { type: 'transfer', to: pick().name });
    } else if (fault < 0.26) {
      requests.push((world.leader ?? node).configure(drawChange(random, pick)));
    }
    if (chance(0.5)) requests.push(node.read());
    for (let count = randomInteger(random, 0, 4); count > 0; count -= 1) {
      const pending = node.propose(`${seed}/${step}/${count}`);
      world.clock.after(1, () => {
        if (pending.answer?.type === 'accepted') acknowledged.set(pending.answer.index, pending.answer.term);
      });
    }
    world.advance(random() * 120);
    world.checkLogs();
    for (const { name, stops } of world.nodes) assert.deepEqual(stops, [], `${name} stopped itself`);
  }

  world.cut.clear();
  for (const node of world.nodes) {
    node.database.thaw();
    if (!node.isUp) await node.start();
  }
  Object.assign(world.options.network ?? {}, { loss: 0, duplicate: 0, delayMsMax: 5 });
  world.electLeader().propose('the end');
  // Only current members must receive the last command.
  const members = (): Node[] => {
    const { voters, outgoing, learners } = world.leader?.configuration?.configuration ?? EMPTY_CONFIGURATION;
    const names = [...voters, ...outgoing, ...learners.map((learner) => learner.node)];
    return world.nodes.filter(({ name }) => names.includes(name));
  };
  const hasConverged = (): boolean => {
    const { configuration, isCommitted } = world.leader?.configuration ?? {
      configuration: EMPTY_CONFIGURATION,
      isCommitted: false,
    };
    const isSettled = isCommitted && configuration.outgoing.length === 0 && configuration.voters.length > 0;
    const isCaughtUp = members().every(({ state }) => state.meta.index === world.history.size);
    return isSettled && isCaughtUp && members()[0]?.state.commands.at(-1) === 'the end';
  };
  for (let attempt = 0; attempt < 5 && !hasConverged(); attempt += 1) {
    world.advance(3_000);
    if (!hasConverged()) world.electLeader().propose('the end');
  }
  world.advanceUntil(hasConverged, 'all members have the last command');
  world.checkLogs();
  for (const node of members()) assert.deepEqual(node.state.commands, world.leader?.state.commands);
  for (const { answer } of requests) {
    if (answer !== undefined) responseCounts.set(answer.type, (responseCounts.get(answer.type) ?? 0) + 1);
  }
  return `${world.frames}/${world.digest}/${world.history.size}/${acknowledged.size}`;
}

function drawChange(random: Random, pick: () => Node): ConfigurationChange {
  const node = pick().name;
  const kind = random();
  if (kind < 0.2) return { type: 'promote', node };
  if (kind < 0.5) return { type: 'remove', node };
  if (kind < 0.7) return { type: 'add', node, becomesVoter: true, replaces: pick().name };
  return { type: 'add', node, becomesVoter: random() < 0.7, replaces: null };
}

const EMPTY_CONFIGURATION: Configuration = { voters: [], outgoing: [], learners: [] };
