import assert from 'node:assert/strict';
import type { ProposeAnswer } from '../../src/raft/model/raft-protocol.ts';
import { test } from '../helpers/slow.ts';
import { type Node, World } from './world.ts';

test('the only voter of a cluster becomes leader immediately, and commits as soon as its write is durable, without waiting for a tick', async () => {
  const world = await new World({ voters: 1 }).start();
  world.advance(1);
  const node = world.node(1);
  assert.equal(node.role?.isReady, true);
  const before = world.clock.monotonic();

  const responses = Array.from({ length: 100 }, (_, position) => node.propose(`command ${position}`));
  world.advance(0);

  assert.equal(world.clock.monotonic(), before);
  assert.deepEqual(
    responses.map(({ answer }) => answer?.type),
    Array.from({ length: 100 }, () => 'accepted'),
  );
  const indexes = responses.map(({ answer }) => (answer?.type === 'accepted' ? answer.index : 0));
  assert.deepEqual(
    indexes,
    indexes.map((_, position) => (indexes[0] ?? 0) + position),
  );
  assert.equal(node.state.commands.length, 100);
});

test('proposals made in the same event loop turn, or while a disk write is in flight, are batched into one write', async () => {
  const world = await new World({ voters: 1, writeDelayMsMax: 5 }).start();
  world.electLeader();
  const node = world.node(1);
  let writes = 0;
  const store = node.store;
  assert(store !== undefined);
  const append = store.append.bind(store);
  store.append = (work, done) => {
    writes += 1;
    append(work, done);
  };

  for (let count = 0; count < 50; count += 1) node.propose('first');
  world.settle();
  for (let count = 0; count < 50; count += 1) node.propose('second');
  world.advance(20);

  assert.equal(writes, 2);
  assert.equal(node.state.commands.length, 100);
});

test('three voters elect a leader, replicate, and continue after the leader crashes', async () => {
  const world = await new World({ voters: 3, writeDelayMsMax: 2 }).start();
  const first = world.electLeader();

  first.propose('one');
  world.advanceUntil(
    () => world.nodes.every((node) => node.state.commands.includes('one')),
    'all servers have the first command',
  );
  first.crash();
  world.advanceUntil(() => world.leader !== undefined && world.leader !== first, 'another server is leader');
  world.leader?.propose('two');
  world.advanceUntil(
    () => world.nodes.filter((node) => node.state.commands.length === 2).length === 2,
    'two servers have both commands',
  );
  await first.start();
  world.advanceUntil(() => first.state.commands.length === 2, 'the old leader has caught up');

  for (const node of world.nodes) assert.deepEqual(node.state.commands, ['one', 'two']);
});

test("a follower rejects a proposal and returns the leader's ID, or `no-leader` if it knows no leader", async () => {
  const world = await new World({ voters: 3 }).start();
  const before = world.node(1).propose('early');
  world.settle();
  const leader = world.electLeader();
  const follower = world.nodes.find((node) => node !== leader);
  world.advance(200);

  const after = follower?.propose('late');
  world.settle();

  assert.deepEqual(before.answer, { type: 'refused', code: 'no-leader', leader: null });
  assert.deepEqual(after?.answer, { type: 'refused', code: 'not-leader', leader: leader.name });
});

test('once the limit on uncommitted entries is reached, client proposals are rejected but internal proposals are still accepted', async () => {
  const world = await new World({ voters: 3, actor: { limits: { uncommittedBytesMax: 4_000 } } }).start();
  const leader = world.electLeader();
  for (const node of world.nodes) if (node !== leader) world.cut.add(node.name);

  const clientProposals = Array.from({ length: 20 }, () => leader.propose('x'.repeat(200)));
  const internal = leader.ask({ type: 'propose', data: Buffer.alloc(200), class: 'internal' });
  const huge = leader.ask({ type: 'propose', data: Buffer.alloc(600 * 1024), class: 'internal' });
  world.advance(50);

  const codes = clientProposals.map(({ answer }) => (answer as ProposeAnswer).type);
  assert.equal(codes.filter((type) => type === 'accepted').length, 13);
  assert.deepEqual(clientProposals[19]?.answer, { type: 'refused', code: 'overloaded', leader: leader.name });
  assert.equal(internal.answer?.type, 'accepted');
  assert.deepEqual(huge.answer, { type: 'refused', code: 'too-large', leader: leader.name });
});

test("a proposal that specifies an earlier term than the leader's is rejected with `not-leader`", {
  slow: true,
}, async () => {
  const world = await new World({ voters: 3 }).start();
  const leader = world.electLeader();
  const firstProposal = leader.propose('first');
  world.advance(50);
  const term = firstProposal.answer?.type === 'accepted' ? firstProposal.answer.term : 0;

  const [inCurrentTerm, inEarlierTerm] = [term, term - 1].map((proposalTerm) =>
    leader.ask({ type: 'propose', data: Buffer.from('x'), class: 'internal', term: proposalTerm }),
  );
  world.advance(50);

  assert.equal(inCurrentTerm?.answer?.type, 'accepted');
  assert.deepEqual(inEarlierTerm?.answer, { type: 'refused', code: 'not-leader', leader: leader.name });
});

test('a stalled state machine is not flooded with entries', { slow: true }, async () => {
  const world = await new World({ voters: 1 }).start();
  const node = world.electLeader();
  node.holdsApplied = true;

  for (let count = 0; count < 6_000; count += 1) {
    node.propose('x');
    if (count % 500 === 0) world.advance(0);
  }
  world.advance(50);
  const appliedWhileStalled = node.state.commands.length;
  node.holdsApplied = false;
  node.applied(node.state.meta.index);
  world.advance(50);

  assert.equal(appliedWhileStalled, 4_096);
  assert.equal(node.state.commands.length, 6_000);
});

test('a follower that needs compacted entries gets a snapshot, over a lossy network', async () => {
  const network = { loss: 0.1, duplicate: 0.1, delayMsMax: 5 };
  const world = await new World({ voters: 3, network, actor: { keepEntries: 8, logBytesMax: 1 } }).start();
  const leader = world.electLeader();
  const victim = world.nodes.find((node) => node !== leader);
  assert(victim !== undefined);
  victim.crash();
  for (let count = 0; count < 200; count += 1) {
    world.leader?.propose(`command ${count}`);
    world.advance(10);
  }
  world.advanceUntil(() => (world.leader?.status().firstIndex ?? 0) > 100, 'the log is compacted');

  await victim.start();
  world.advanceUntil(() => victim.installs > 0, 'the snapshot is installed');
  world.electLeader().propose('last');
  world.advanceUntil(() => victim.state.commands.includes('last'), 'normal replication resumes');

  assert.deepEqual(victim.state.commands, world.leader?.state.commands);
  victim.crash();
  await victim.start();
  world.advanceUntil(() => victim.state.commands.includes('last'), 'the installed snapshot survives a restart');
});

test('a server that lost its state but not its log still votes, and gets a snapshot from the leader', {
  slow: true,
}, async () => {
  const network = { loss: 0.1, duplicate: 0.1, delayMsMax: 5 };
  const world = await new World({ voters: 2, network, actor: { keepEntries: 8, logBytesMax: 1 } }).start();
  for (const victim of [world.node(1), world.node(2)]) {
    for (let count = 0; count < 100; count += 1) {
      world.electLeader().propose(`command ${count}`);
      world.advance(10);
    }
    world.advanceUntil(() => (victim.store?.base.index ?? 0) > 50, 'its log is compacted');
    const installs = victim.installs;
    victim.crash();
    victim.durable = { meta: { index: 0, term: 0 }, commands: [] };

    // Both servers are needed for a quorum.
    await victim.start();
    world.advanceUntil(() => victim.installs > installs, 'the snapshot is installed');
    world.electLeader().propose('more');
    world.advanceUntil(() => victim.state.commands.at(-1) === 'more', 'normal replication resumes');

    assert.equal(victim.store?.isWounded, false);
    assert.deepEqual(victim.state.commands, world.node(victim.name === 'n1' ? 2 : 1).state.commands);
  }
});

test('a server with the newest log but no state replicates its log, then hands over leadership', async () => {
  const world = await new World({ voters: 3, actor: { keepEntries: 8, logBytesMax: 1 } }).start();
  const leader = world.electLeader();
  for (let count = 0; count < 100; count += 1) {
    leader.propose(`command ${count}`);
    world.advance(10);
  }
  const [lagging, victim] = world.nodes.filter((node) => node !== leader) as [Node, Node];
  world.cut.add(lagging.name);
  leader.propose('known to two');
  world.advanceUntil(() => victim.state.commands.includes('known to two'), 'it is committed');
  leader.crash();
  victim.crash();
  victim.durable = { meta: { index: 0, term: 0 }, commands: [] };
  world.cut.clear();

  await victim.start();

  world.advanceUntil(() => world.leader === lagging, 'the server with a state is leader');
  world.advanceUntil(() => victim.state.commands.includes('known to two'), 'the other server has caught up');
});

test('a follower catches up from a snapshot despite continuous writes', { slow: true }, async () => {
  const network = { loss: 0, duplicate: 0, delayMsMax: 5 };
  // The eight retained entries alone exceed the smaller size limit.
  for (const logBytesMax of [128 * 1024 * 1024, 400]) {
    // Limit catch-up to twice the write rate, so that it takes a while.
    const limits = { appendEntriesMax: 2, inflightMessagesMax: 1 };
    const actor = { keepEntries: 8, logBytesMax, limits };
    const world = await new World({ voters: 3, network, hintDelayMsMax: 20, actor }).start();
    const leader = world.electLeader();
    const victim = world.nodes.find((node) => node !== leader);
    assert(victim !== undefined);
    const write = (): void => {
      leader.propose('one more');
      world.advance(10);
    };
    victim.crash();
    for (let count = 0; count < 500; count += 1) write();
    assert((leader.store?.base.index ?? 0) > 400, 'the missing entries are compacted');

    await victim.start();
    for (let count = 0; count < 500; count += 1) write();

    assert.equal(victim.installs, 1);
    assert(leader.state.commands.length - victim.state.commands.length < 10, 'the follower keeps up');
    assert((leader.store?.base.index ?? 0) > 900, 'the log is short again');
  }
});

test('a slow follower is served from disk when its entries are no longer cached', { slow: true }, async () => {
  const world = new World({ voters: 3 });
  await world.start();
  const leader = world.electLeader();
  const victim = world.nodes.find((node) => node !== leader);
  assert(victim !== undefined);
  victim.crash();
  // 24 MiB, above the cache of 16 MiB.
  for (let count = 0; count < 96; count += 1) {
    leader.propose(`${count}`.padEnd(256 * 1024, '.'));
    world.advance(10);
  }
  assert.equal(leader.store?.slice(2, 3, 1), undefined);

  await victim.start();

  world.advanceUntil(() => victim.state.commands.length === 96, 'the follower has caught up');
  assert.equal(victim.installs, 0);
});

test('a leader whose disk hangs for more than an election timeout is replaced', async () => {
  const world = await new World({ voters: 3 }).start();
  const leader = world.electLeader();

  leader.database.freeze();
  leader.propose('stuck');
  world.advance(1);
  const waiting = leader.propose('behind the disk');
  world.advanceUntil(() => world.leader !== undefined && world.leader !== leader, 'another server is leader');

  assert.notEqual(leader.role?.role, 'leader');
  assert.equal(waiting.answer?.type, 'refused', 'the proposal was never appended, so it is safe to retry');
  leader.database.thaw();
  world.leader?.propose('after');
  world.advanceUntil(() => leader.state.commands.includes('after'), 'the old leader follows');
});

test('a leader steps down even if its hanging write contains no entries', async () => {
  const world = await new World({ voters: 3 }).start();
  const leader = world.electLeader();
  leader.propose('acknowledged');
  world.advanceUntil(() => leader.state.commands.includes('acknowledged'), 'the entry is committed');

  // The leader's next write records its followers' log indexes.
  leader.database.freeze();
  world.advance(10_000);
  const waiting = leader.propose('behind the disk');
  world.advance(5_000);

  assert.notEqual(leader.role?.role, 'leader');
  assert.equal(waiting.answer?.type, 'refused');
  assert.ok(world.leader !== undefined);
});

test('the first storage error stops the process', async () => {
  const world = await new World({ voters: 1 }).start();
  const node = world.electLeader();

  node.database.fail('no space left');
  const pending = node.propose('lost');
  world.advance(10);

  assert.equal(node.stops.length, 1);
  assert.match(String(node.stops[0]), /no space left/);
  assert.equal(node.state.commands.length, 0);
  assert.notEqual(pending.answer?.type, 'refused');
});

test('each role change is reported once, and a leader is ready only after its no-op is committed', async () => {
  const world = await new World({ voters: 1 }).start();
  world.advance(500);

  assert.deepEqual(world.node(1).roles, ['candidate@2', 'leader@2', 'leader@2 ready']);
});

test('a paused process does not trigger an election when it resumes', { slow: true }, async () => {
  const world = await new World({ voters: 3 }).start();
  const leader = world.electLeader();
  const term = leader.role?.term;

  // Advance ten seconds without letting any actor run.
  world.clock.advance(10_000);
  world.advance(1_000);

  assert.equal(world.leader?.role?.term, term);
});

test('a leader steps down if the disk of its only remaining follower hangs, and reports that follower as unresponsive', {
  slow: true,
}, async () => {
  const world = await new World({ voters: 3 }).start();
  const leader = world.electLeader();
  const [hanging, crashed] = world.nodes.filter((node) => node !== leader) as [Node, Node];
  crashed.crash();
  hanging.database.freeze();
  leader.propose('nobody acknowledges it');

  world.advance(15_000);

  assert.equal(world.leader, undefined);
  assert.equal(hanging.role?.isDiskHanging, true);
  assert.deepEqual([...(leader.role?.silentVoters ?? [])].sort(), [hanging.name, crashed.name].sort());

  hanging.database.thaw();
  world.electLeader();
  world.advance(1_000);
  assert.equal(hanging.role?.isDiskHanging, undefined);
  assert.equal(leader.role?.silentVoters, undefined);
});

test('a server stops once its disk has not completed a write for a minute', async () => {
  const world = await new World({ voters: 1 }).start();
  const node = world.electLeader();

  node.database.freeze();
  node.propose('never written');
  world.advance(59_000);
  assert.deepEqual(node.stops, []);
  world.advance(2_000);

  assert.match(String(node.stops[0]), /the disk has not completed a write for 60 s/);
});

test('a process pause during a write is not mistaken for a hanging disk', async () => {
  const world = await new World({ voters: 1 }).start();
  const node = world.electLeader();
  node.database.freeze();
  node.propose('written meanwhile');
  world.settle();

  // Timers fire, but no actor runs.
  world.clock.advance(10 * 60_000);
  node.database.thaw();
  world.advance(1_000);

  assert.deepEqual(node.stops, []);
  assert.ok(node.state.commands.includes('written meanwhile'));
});

test('a leader steps down if the disk of its only remaining follower hangs during a snapshot, and that follower stops', {
  slow: true,
}, async () => {
  const world = await new World({ voters: 3, actor: { keepEntries: 8, logBytesMax: 1 } }).start();
  const leader = world.electLeader();
  const [hanging, crashed] = world.nodes.filter((node) => node !== leader) as [Node, Node];
  hanging.crash();
  for (let count = 0; count < 200; count += 1) {
    leader.propose(`command ${count}`);
    world.advance(10);
  }
  world.advanceUntil(() => leader.status().firstIndex > 100, 'the log is compacted');

  hanging.isSnapshotDiskHanging = true;
  await hanging.start();
  world.advance(1_000);
  crashed.crash();
  world.advance(15_000);

  assert.equal(world.leader?.name, undefined);
  assert.equal(hanging.role?.isDiskHanging, true);
  world.advanceUntil(() => hanging.stops.length > 0, 'the follower stops');
});
