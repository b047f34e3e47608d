/**
 * A node may start attempts only while it holds a lease on its session. The leader's `welcome` message opens or
 * confirms the session, and its `keptMs` is how long the leader guarantees to keep the session.
 */
import assert from 'node:assert/strict';
import test from 'node:test';
import { NODE_STALLED_STOP } from '../../src/executors/endings.ts';
import { ExecutorWorld } from './executor-world.ts';

test('after the lease expires, no attempt starts until the session is confirmed again', async () => {
  const world = await ExecutorWorld.welcomed();
  world.advance(5_001);

  world.execute(world.item('e1'));
  world.advance(10);
  assert.deepEqual(world.startedIds(), []);
  world.beacon();
  world.advance(10);
  assert.deepEqual(world.startedIds(), [], 'the session may have been declared lost meanwhile');
  assert.ok(world.sentTypes().includes('hello'));
  world.welcome(10);
  world.advance(10);

  assert.deepEqual(world.startedIds(), ['e1']);
});

test('a lease is measured from when the node sent its message, however long the reply took', async () => {
  const world = await ExecutorWorld.welcomed();
  world.advance(4_000);
  const sentAtMs = world.clock.monotonic();
  world.advance(3_000);
  assert.equal(world.state().mayStart, false);

  world.welcome(10, 'n1', sentAtMs);
  assert.equal(world.state().mayStart, true);
  world.welcome(10, 'n1', sentAtMs - 1_000);
  world.advance(2_000);
  assert.equal(world.state().mayStart, true, 'an older reply does not shorten the lease');
  world.advance(1);

  assert.equal(world.state().mayStart, false);
});

test('`hello` and heartbeat messages carry their send time, and a leader change does not end the lease', async () => {
  const world = await ExecutorWorld.welcomed();
  world.advance(1_500);

  world.beacon('n2', 2);

  const sent = world.toLeader.map(({ message }) => [message.type, 'sentAtMs' in message ? message.sentAtMs : null]);
  assert.deepEqual(sent, [
    ['heartbeat', 1_000],
    ['hello', 1_500],
  ]);
  assert.equal(world.state().mayStart, true);
});

test('a session confirmation (`welcome`) from a former leader does not extend the lease', async () => {
  const world = await ExecutorWorld.welcomed();
  world.advance(1_000);
  world.beacon('n2', 2);

  world.welcome(10, 'n1');
  world.advance(4_001);

  assert.equal(world.state().mayStart, false);
});

test("when a node gets a new session, it refuses the old session's unstarted attempts and keeps the running attempts", async () => {
  const world = await ExecutorWorld.welcomed({ slots: 1 });
  world.execute(world.item('runs'), world.item('waits'));
  world.advance(1);

  world.welcome(20);
  world.execute(world.item('late', { session: 10 }));
  world.end('runs');
  world.advance(10);

  assert.deepEqual(world.startedIds(), ['runs']);
  assert.deepEqual(
    world.finishes().map((finish) => [finish.execution, finish.outcome, finish.reason]),
    [
      ['waits', 'refused', 'session'],
      ['late', 'refused', 'session'],
      ['runs', 'succeeded', ''],
    ],
  );
});

test('a new session confirmed only by the former leader does not inherit the old lease', async () => {
  const world = await ExecutorWorld.welcomed();
  world.beacon('n2', 2);

  world.welcome(20, 'n1');
  world.execute(world.item('e1', { session: 20 }));
  world.advance(10);
  assert.deepEqual([world.startedIds(), world.state().mayStart], [[], false]);
  world.welcome(20, 'n2');
  world.advance(10);

  assert.deepEqual(world.startedIds(), ['e1']);
});

test("each session confirmation (`welcome`) passes the session's expiry time on to the executors", async () => {
  const world = await ExecutorWorld.welcomed();
  const sentAtMs = world.clock.monotonic();
  world.advance(300);

  world.send({ type: 'welcome', leader: 'n1', boot: 1, session: 10, echoMs: sentAtMs, nowMs: 0, keptMs: 6_800 });
  const keptUntilMs = world.executor.keptUntilMs;
  world.welcome(10);

  assert.equal(keptUntilMs, sentAtMs + 6_800);
  assert.equal(world.executor.keptUntilMs, sentAtMs + 6_800, 'a shorter guarantee does not replace a longer one');
});

test('an attempt killed because its node stalled is reported as lost, not cancelled', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('e1', { isTriedAgain: true }));
  world.advance(10);

  world.end('e1', NODE_STALLED_STOP);

  assert.deepEqual(
    world.finishes().map(({ outcome, reason }) => [outcome, reason]),
    [['lost', NODE_STALLED_STOP.reason]],
  );
});

test('a `welcome` message for an older session or another node incarnation is ignored', async () => {
  const world = await ExecutorWorld.welcomed();

  world.welcome(9);
  world.send({ type: 'welcome', leader: 'n1', boot: 7, session: 99, echoMs: 0, nowMs: 0, keptMs: 7_000 });

  assert.equal(world.state().session, 10);
});

test('a leader beacon from an older Raft term is ignored', async () => {
  const world = await ExecutorWorld.welcomed();
  world.beacon('n2', 5);

  world.beacon('n1', 4);

  assert.equal(world.state().leader, 'n2');
});

test("start deadlines use cluster time, regardless of the node's clock skew", async () => {
  for (const skewMs of [600_000, -600_000]) {
    const world = await ExecutorWorld.welcomed({ slots: 1 });
    world.clock.skewMs = skewMs;
    world.beacon();
    world.advance(1);
    const nowMs = world.clock.now() - skewMs;
    world.welcome(10, 'n1', world.clock.monotonic(), nowMs);

    world.execute(world.item('e1', { startByMs: nowMs + 1_500 }), world.item('e2', { startByMs: nowMs + 1_500 }));
    world.advance(1_000);
    assert.deepEqual([world.startedIds(), world.finishes()], [['e1'], []]);
    world.advance(1_000);

    assert.deepEqual(
      world.finishes().map(({ execution, reason }) => [execution, reason]),
      [['e2', 'start-by']],
    );
  }
});

test('after a machine suspend, no attempt starts until a leader answers a new message', async () => {
  const world = await ExecutorWorld.welcomed();
  const sentAtMs = world.clock.monotonic();
  // The monotonic clock stops during a suspend, while the leader may close the session.
  world.clock.skewMs += 30_000;

  world.execute(world.item('e1'));
  world.welcome(10, 'n1', sentAtMs - 1);
  world.advance(10);
  assert.deepEqual(world.startedIds(), []);
  world.beacon();
  assert.ok(world.sentTypes().includes('hello'));
  world.welcome(10);
  world.advance(10);

  assert.deepEqual(world.startedIds(), ['e1']);
});
