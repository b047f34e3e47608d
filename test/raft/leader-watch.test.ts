/** Unreachability hints about the leader: they speed up failover, and false ones are harmless. */
import assert from 'node:assert/strict';
import { seededRandom } from '../../src/base/random.ts';
import { decodeMessage } from '../../src/raft/actor/wire.ts';
import { BlockEncoder, clusterHash } from '../../src/raft/model/log-record.ts';
import { test } from '../helpers/slow.ts';
import { CoreNode, network } from './core-node.ts';
import { CLUSTER, type Node, World } from './world.ts';

const ELECTION_TICKS = 6;
const SEEDS = Number(process.env['SEEDS'] ?? 60);
const FROM = Number(process.env['FROM'] ?? 1);

function heartbeat(node: CoreNode, term = node.state.term): void {
  node.raft.step({ type: 'heartbeat', from: '2', to: '1', term, commit: 0, position: 0 });
  node.flush();
}

/** Node 1 follows node 2. */
function follower(): CoreNode {
  const node = new CoreNode('1', { hardState: { term: 1 } });
  heartbeat(node);
  return node;
}

test('after a hint that the leader is unreachable, a follower starts a pre-vote after two or three ticks without leader contact', () => {
  const ticksUntilPreVote = new Set<number>();
  for (let seed = 1; seed <= 20; seed += 1) {
    const node = new CoreNode('1', { hardState: { term: 1 }, random: seededRandom(seed) });
    heartbeat(node);
    node.raft.unreachable('2');

    let ticks = 0;
    for (; node.state.role === 'follower'; ticks += 1) node.tick(1);

    assert.equal(node.state.role, 'pre-candidate');
    assert.equal(node.state.term, 1);
    ticksUntilPreVote.add(ticks);
  }

  assert.deepEqual([...ticksUntilPreVote].sort(), [2, 3]);
});

test('a follower that has already missed heartbeats starts a pre-vote within one tick of a hint that the leader is unreachable', () => {
  const node = follower();
  node.tick(3);

  node.raft.unreachable('2');
  if (node.state.role === 'follower') node.tick(1);

  assert.equal(node.state.role, 'pre-candidate');
});

test('a follower that is installing a snapshot grants a pre-vote immediately after a hint that the leader is unreachable', () => {
  const node = new CoreNode('1', { hardState: { term: 1 }, random: () => 0 });
  heartbeat(node);
  node.raft.beginInstall({ index: 5, term: 1, chain: 0 });
  node.tick(3);

  node.raft.unreachable('2');
  node.raft.step({ type: 'vote-request', from: '3', to: '1', term: 2, isPreVote: true, last: { index: 9, term: 1 } });

  const [answer] = node.flush();
  assert(answer?.type === 'vote-answer' && answer.isGranted);
});

test("a hint that the leader is unreachable shortens the leader's lease to two ticks", () => {
  const request = { type: 'vote-request', from: '3', to: '1', term: 2, isPreVote: true } as const;
  const grants = [1, 2].map((ticks) => {
    // This random value delays the node's own campaign by one tick.
    const node = new CoreNode('1', { hardState: { term: 1 }, random: () => 0.9 });
    heartbeat(node);
    node.raft.unreachable('2');
    node.tick(ticks);
    node.raft.step({ ...request, last: { index: 0, term: 0 } });
    return node.flush().filter((message) => message.type === 'vote-answer' && message.isGranted).length;
  });

  assert.deepEqual(grants, [0, 1]);
});

test('a heartbeat from the leader cancels a hint that it is unreachable, before or during the pre-vote', () => {
  const before = follower();
  const after = follower();
  before.raft.unreachable('2');
  before.tick(1);
  after.raft.unreachable('2');
  after.tick(3);
  assert.equal(after.state.role, 'pre-candidate');

  for (const node of [before, after]) {
    heartbeat(node);
    node.tick(ELECTION_TICKS - 1);

    assert.equal(node.state.role, 'follower');
    assert.deepEqual([node.state.isLeaderGone, node.state.fastElections], [false, 0]);
    assert.equal(node.state.term, 1);
  }
});

test('after a hint that the leader is unreachable, elections are retried quickly a few times, and then at the normal timeout', () => {
  const node = follower();
  node.raft.unreachable('2');
  const gaps: number[] = [];
  let last = 0;

  for (let tick = 1; gaps.length < 12; tick += 1) {
    node.tick(1);
    const requestsVotes = node.flush().some((message) => message.type === 'vote-request');
    if (!requestsVotes) continue;
    gaps.push(tick - last);
    last = tick;
  }

  assert(
    gaps.slice(0, 5).every((gap) => gap >= 2 && gap <= ELECTION_TICKS + 1),
    `${gaps}`,
  );
  assert(
    gaps.slice(6).every((gap) => gap >= ELECTION_TICKS && gap < 2 * ELECTION_TICKS),
    `${gaps}`,
  );
  assert.equal(node.state.term, 1);
});

test('a follower ignores an unreachability hint that is not about its current leader', () => {
  const node = follower();
  const leaderless = new CoreNode('1');

  node.raft.unreachable('3');
  leaderless.raft.unreachable('2');

  for (const { state } of [node, leaderless]) assert.deepEqual([state.isLeaderGone, state.fastElections], [false, 0]);
});

test('a `probe` message with a higher term changes neither the role nor the term of its receiver', () => {
  const nodes = network(3);
  nodes.node('1').raft.campaign();
  nodes.settle();

  for (const to of ['1', '2']) nodes.node(to).raft.step({ type: 'probe', from: '3', to, term: 99, held: 0, heard: 0 });
  const messages = [...nodes.nodes.values()].flatMap((node) => node.flush());

  assert.deepEqual(messages, []);
  assert.deepEqual(
    [...nodes.nodes.values()].map(({ state }) => [state.role, state.term]),
    [
      ['leader', 1],
      ['follower', 1],
      ['follower', 1],
    ],
  );
});

test('a leader that is told that a follower is unreachable moves the follower to the `probe` state, and stays leader', () => {
  const nodes = network(3);
  const leader = nodes.node('1');
  leader.raft.campaign();
  nodes.settle();

  for (const peer of ['2', '3', '1', 'nobody']) leader.raft.unreachable(peer);

  assert.equal(leader.state.role, 'leader');
  assert.deepEqual(
    ['2', '3'].map((peer) => leader.state.progressOf(peer).state),
    ['probe', 'probe'],
  );
});

test('after two ticks without leader contact, a follower probes the leader on every tick until it starts an election', async () => {
  const world = await new World({ voters: 3 }).start();
  const leader = world.electLeader();
  world.advance(500);
  const probes: string[] = [];
  const toLeader = (from: string, to: string) => from !== leader.name && to === leader.name;
  spyOnFrames(world, (from, to, type) => type === 'probe' && toLeader(from, to) && probes.push(`${from}->${to}`));
  world.advance(1_000);
  // Allow for the routine probe once per second.
  assert(probes.length <= 4, `${probes}`);

  probes.length = 0;
  leader.crash();
  world.advance(350);

  const [first, second] = world.nodes.filter((node) => node !== leader).map(({ name }) => `${name}->${leader.name}`);
  assert.deepEqual([...new Set(probes)].sort(), [first, second]);
  assert(probes.length >= 4 && probes.length <= 8, `${probes}`);
});

test('a follower learns of commits with a delay while it has no clients, and immediately once it has a client', async () => {
  const world = await new World({ voters: 3 }).start();
  const leader = world.electLeader();
  const [idle, other] = world.nodes.filter((node) => node !== leader) as [Node, Node];
  idle.ref?.send({ type: 'attended', isAttended: false });
  world.advance(16_000);
  const heartbeats: string[] = [];
  spyOnFrames(world, (from, to) => from === leader.name && heartbeats.push(to));
  world.advanceUntil(() => heartbeats.length > 0, 'a heartbeat is sent');

  leader.propose('first');
  world.advance(10);
  const before = [leader, other, idle].map((node) => node.state.commands.length);
  idle.ref?.send({ type: 'attended', isAttended: true });
  world.advance(1);
  const after = idle.state.commands.length;
  leader.propose('second');
  world.advance(10);

  assert.deepEqual([before, after, idle.state.commands.length], [[1, 1, 0], 1, 2]);
});

test(`with unreachability hints, 95% of failovers take less than 600 ms, ${SEEDS} seeds from ${FROM}`, {
  slow: true,
}, async () => {
  const times: number[] = [];
  for (let seed = FROM; seed < FROM + SEEDS; seed += 1) times.push(await measureFailover(seed));

  const sorted = [...times].sort((left, right) => left - right);
  const quantile = (fraction: number): number => sorted[Math.floor((sorted.length - 1) * fraction)] as number;
  const report = `p50 ${quantile(0.5)}, p90 ${quantile(0.9)}, max ${quantile(1)} ms (seed ${FROM + times.indexOf(quantile(1))})`;
  assert(quantile(0.5) < 300 && quantile(0.95) < 600, report);
  // Split votes take longer.
  assert(quantile(1) < 900, report);
});

test('with a round trip of 150 ms, a failover of three servers takes a single election', async () => {
  const elections: number[] = [];
  for (let seed = 1; seed <= 20; seed += 1) {
    const world = new World({ seed, voters: 3, writeDelayMsMax: 4, hintDelayMsMax: 22 });
    const transmit = world.transmit.bind(world);
    for (const node of world.nodes) {
      await node.start();
      world.advance(world.random() * 100);
    }
    const leader = world.electLeader();
    world.transmit = (from, to, channel, body) => {
      const bytes = Uint8Array.from(body);
      world.clock.after(75, () =>
        from === leader.name && !leader.isUp ? undefined : transmit(from, to, channel, bytes),
      );
    };
    world.advance(1_000);
    const term = leader.role?.term ?? 0;

    leader.crash();
    elections.push((world.electLeader().role?.term ?? 0) - term);
  }

  assert.deepEqual(elections, Array(20).fill(1));
});

/** Crashes the leader of three or five staggered servers, idle or under load, and returns the failover time. */
async function measureFailover(seed: number): Promise<number> {
  const random = seededRandom(seed * 104_729);
  const world = new World({
    seed,
    voters: random() < 0.7 ? 3 : 5,
    network: { loss: 0, duplicate: 0, delayMsMax: 3 },
    writeDelayMsMax: 8,
    hintDelayMsMax: 22,
  });
  for (const node of world.nodes) {
    await node.start();
    world.advance(random() * 100);
  }
  const leader = world.electLeader();
  world.advance(500 + random() * 500);
  if (random() < 0.5) {
    for (let count = 0; count < 5; count += 1) {
      leader.propose(`${count}`);
      world.advance(random() * 4);
    }
  }
  const startMs = world.clock.monotonic();
  leader.crash();
  while (world.leader === undefined) world.advance(5);
  return world.clock.monotonic() - startMs;
}

test(`false unreachability hints never depose a reachable leader, ${SEEDS} seeds from ${FROM}`, {
  slow: true,
}, async () => {
  for (let seed = FROM; seed < FROM + SEEDS; seed += 1) {
    const random = seededRandom(seed * 15_485_863);
    const network = { loss: 0, duplicate: 0.1, delayMsMax: 20 };
    const world = await new World({ seed, voters: random() < 0.5 ? 3 : 5, network, writeDelayMsMax: 20 }).start();
    const leader = world.electLeader();
    world.advance(300);
    const term = leader.role?.term;

    for (let step = 0; step < 60; step += 1) {
      const suspect = random() < 0.7 ? leader : pick(world, random);
      // Often send the hint to all nodes at once, as after a brief disconnection of the leader.
      const listeners = random() < 0.5 ? world.nodes : [pick(world, random)];
      for (const { ref } of listeners) ref?.send({ type: 'unreachable', node: suspect.name });
      if (random() < 0.3) leader.propose(`${step}`);
      world.advance(random() * 100);
    }

    for (const node of world.nodes) {
      assert.deepEqual([node.role?.leader, node.role?.term], [leader.name, term], `seed ${seed}, ${node.name}`);
    }
  }
});

test('false unreachability hints given to a partitioned follower do not raise the term, and the follower rejoins after the partition', async () => {
  const world = await new World({ voters: 3 }).start();
  const leader = world.electLeader();
  world.advance(300);
  const term = leader.role?.term;
  const partitioned = world.nodes.find((node) => node !== leader);
  assert(partitioned !== undefined);
  world.cut.add(partitioned.name);

  for (let step = 0; step < 30; step += 1) {
    partitioned.ref?.send({ type: 'unreachable', node: leader.name });
    world.advance(100);
  }
  world.cut.clear();
  world.advance(300);

  assert.equal(world.leader, leader);
  assert.deepEqual([partitioned.role?.leader, partitioned.role?.term], [leader.name, term]);
});

function pick(world: World, random: () => number): Node {
  return world.nodes[Math.floor(random() * world.nodes.length)] as Node;
}

function spyOnFrames(world: World, onFrame: (from: string, to: string, type: string) => void): void {
  const transmit = world.transmit.bind(world);
  world.transmit = (from, to, channel, body) => {
    const message =
      channel === 'raft' ? decodeMessage(body, from, to, new BlockEncoder(clusterHash(CLUSTER))) : undefined;
    if (message !== undefined) onFrame(from, to, message.type);
    transmit(from, to, channel, body);
  };
}
