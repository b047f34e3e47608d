/**
 * Seeded tests of cluster bootstrap under faults: servers start in any order, crash and restart at any time, and keep
 * or lose their disks; messages are lost, duplicated, delayed and reordered; NATS goes down. No two clusters may share
 * a server or exist in the servers' directories at the same time. Once the faults stop and an operator has followed the
 * advice in the logs, there is exactly one cluster.
 *
 * `SEEDS=1000 FROM=1 node --test dist/test/cluster/formation/formation-faults.test.js` runs more; a failure prints its seed.
 */
import assert from 'node:assert/strict';
import { quorumCaveat } from '../../../src/cluster/discovery/lost-quorum.ts';
import { type Random, randomInteger, seededRandom } from '../../../src/base/random.ts';
import { bySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';
import { TestNode, World } from '../formation-world.ts';

const SEEDS = Number(process.env['SEEDS'] ?? bySize({ quick: 10, all: 30, long: 30 }));
const FROM = Number(process.env['FROM'] ?? 1);
const BOOTSTRAP_EXPECT = 3;
const STEPS = 60;
const ROUNDS_MAX = 12;

for (let seed = FROM; seed < FROM + SEEDS; seed += 1) {
  test(`exactly one cluster forms after random faults, seed ${seed}`, { slow: seed > 1 }, async () => {
    await runScenario(seededRandom(seed * 7919));
  });
}

async function runScenario(random: Random): Promise<void> {
  const world = new World(random);
  world.loss = random() * 0.4;
  world.duplicates = random() * 0.3;
  world.delayMsMax = random() < 0.5 ? 20 : 700;
  world.writeDelayMsMax = random() < 0.5 ? 5 : 300;
  const count = randomInteger(random, BOOTSTRAP_EXPECT, 2 * BOOTSTRAP_EXPECT - 1);
  const servers = Array.from({ length: count }, (_, index) => new TestNode(world, { name: `s${index + 1}` }));
  const agent = new TestNode(world, { name: 'a1', isServer: false });
  const invariants = new Invariants();
  if (random() < 0.6)
    for (let pairs = count - BOOTSTRAP_EXPECT; pairs > 0; pairs -= 1) cutOneLink(world, random, count);
  // Limit the wipes: twice the expected number of data directories could legitimately form two clusters.
  let wipesLeft = count === BOOTSTRAP_EXPECT ? 3 : 2 * BOOTSTRAP_EXPECT - 1 - count;

  for (let step = 0; step < STEPS; step += 1) {
    const node = servers[randomInteger(random, 0, count - 1)];
    assert(node !== undefined);
    const event = random();
    if (event < 0.3 && !node.isUp) node.start();
    else if (event < 0.38 && node.isUp) {
      node.crash();
      if (wipesLeft > 0 && random() < 0.4) {
        wipesLeft -= 1;
        node.wipe();
      }
    } else if (event < 0.41 && !agent.isUp) agent.start();
    else if (event > (world.isDiscoveryUp ? 0.98 : 0.8)) world.isDiscoveryUp = !world.isDiscoveryUp;
    // Often long enough for the next bootstrap step, rarely for all steps.
    await world.advance(random() * (random() < 0.7 ? 200 : 1_500));
    invariants.check(servers);
  }

  Object.assign(world, { loss: 0, duplicates: 0, delayMsMax: 5, writeDelayMsMax: 5, isDiscoveryUp: true });
  world.cuts.clear();
  if (!agent.isUp) agent.start();
  await followLoggedAdvice(world, servers, invariants);
  const uuids = new Set(servers.flatMap(({ identity }) => identity?.clusterUuid ?? []));
  assert.equal(uuids.size, 1);
  await world.until(() => agent.formed !== undefined || !agent.isUp);
  if (agent.identity?.clusterUuid !== [...uuids][0]) {
    // The only server that knew the agent's cluster was wiped, so the agent reports that it is orphaned.
    const text = agent.formed?.presence.conflicts().join() ?? agent.refusal;
    assert.match(text, /two clusters are called demo.*start this agent with an empty directory/);
    if (agent.isUp) agent.crash();
    agent.wipe();
    agent.start();
    await world.until(() => agent.formed !== undefined);
  }
  assert.equal(agent.identity?.clusterUuid, [...uuids][0]);
  assert.deepEqual(agent.formed?.formation.voters, servers.find(({ formed }) => formed)?.formed?.formation.voters);
  // A full restart preserves the membership.
  const members = servers.filter(({ formed }) => formed !== undefined);
  for (const member of members) member.crash();
  for (const member of members) member.start();
  await world.until(() => members.every(({ formed }) => formed !== undefined));
  invariants.check(servers);
}

/** Cuts the link between two servers that all others can reach, so that each sees a different full set. */
function cutOneLink({ cuts }: World, random: Random, count: number): void {
  const first = `s${randomInteger(random, 1, count)}`;
  const other = `s${randomInteger(random, 1, count)}`;
  cuts.add(`${first} ${other}`).add(`${other} ${first}`);
}

/** Restarts stopped servers and follows the logged advice, until each runs or has found the existing cluster. */
async function followLoggedAdvice(world: World, servers: TestNode[], invariants: Invariants): Promise<void> {
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    // A server may have been rejected during the faults by a cluster that no longer exists.
    for (const server of servers) if (!server.isUp && (round === 0 || !isRefused(server))) server.start();
    await world.advance(16_000);
    invariants.check(servers);
    const waiting = servers.filter(
      (server) => server.isUp && server.formed === undefined && !isWaitingToBeAdded(server),
    );
    if (waiting.length === 0) return;
    for (const server of waiting) {
      const line = server.lines.at(-1) ?? '';
      if (/stop \d of them/.test(line)) {
        server.crash();
        servers.splice(servers.indexOf(server), 1);
        break;
      }
      // Another server may log "empty the directory of s2".
      const nameToWipe = /empty the directory of (s\d)/.exec(line)?.[1];
      const serverToWipe = nameToWipe === undefined ? server : servers.find(({ name }) => name === nameToWipe);
      if (!/empty the directory/.test(line) || serverToWipe === undefined || !serverToWipe.isUp) continue;
      serverToWipe.crash();
      serverToWipe.wipe();
    }
  }
  assert.fail(`still not one cluster: ${servers.map(({ name, lines }) => `${name}: ${lines.at(-1)}`).join('; ')}`);
}

/** The server started too late or lost its directory, and waits for an operator to add it. */
function isWaitingToBeAdded({ lines }: TestNode): boolean {
  const advice = (lines.at(-1) ?? '').replace(quorumCaveat(3, 2), '');
  return /^cluster demo exists \(3 servers: .*carillon cluster (add|replace) s\d$/.test(advice);
}

/** These scenarios have no duplicate nodes, so only one rejection is expected. */
function isRefused({ error, refusal }: TestNode): boolean {
  if (error === undefined) return false;
  assert.match(refusal, /^cluster demo exists \(3 servers: /);
  return true;
}

/** Invariants that must hold at all times. */
class Invariants {
  /** Voters by UUID, for every cluster that was ever stored in a directory. */
  readonly #clusters = new Map<string, string>();
  readonly #clusterOf = new Map<string, string>();

  check(servers: readonly TestNode[]): void {
    const storedClusters = new Set<string>();
    for (const { identity, formed, error, refusal, mustStop } of servers) {
      assert.equal(mustStop, undefined);
      if (error !== undefined) assert.match(refusal, /^cluster demo exists/);
      if (formed !== undefined) {
        assert.equal(formed.formation.clusterUuid, identity?.clusterUuid);
        assert.deepEqual(formed.formation.voters, identity?.voters);
        assert.deepEqual(formed.presence.conflicts(), []);
      }
      if (identity === undefined || identity.clusterUuid === null) continue;
      storedClusters.add(identity.clusterUuid);
      const voters = identity.voters ?? [];
      assert(voters.includes(identity.nodeId), 'a server joined a cluster in which it does not vote');
      assert.equal(voters.length, BOOTSTRAP_EXPECT);
      this.#record(identity.clusterUuid, voters);
    }
    assert(storedClusters.size <= 1, `clusters under one name: ${[...storedClusters].join(', ')}`);
  }

  #record(uuid: string, voters: readonly string[]): void {
    const knownVoters = this.#clusters.get(uuid);
    this.#clusters.set(uuid, voters.join());
    assert(knownVoters === undefined || knownVoters === voters.join(), `cluster ${uuid} has two sets of voters`);
    for (const voter of voters) {
      const other = this.#clusterOf.get(voter);
      this.#clusterOf.set(voter, uuid);
      assert(other === undefined || other === uuid, `server ${voter} votes in ${other} and in ${uuid}`);
    }
  }
}
