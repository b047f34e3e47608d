import assert from 'node:assert/strict';
import test from 'node:test';
import { NODE_STALLED_STOP } from '../../src/executors/endings.ts';
import { ExecutorWorld } from './executor-world.ts';

test('nothing starts beyond the lease, and after a lapse only once the session is confirmed', async () => {
  const world = await ExecutorWorld.welcomed();
  world.advance(5_001);

  world.execute(world.item('e1'));
  world.advance(10);
  assert.deepEqual(world.startedIds(), []);
  world.beacon();
  world.advance(10);
  assert.deepEqual(world.startedIds(), [], 'the session may have been declared lost meanwhile');
  assert.ok(world.saidTypes().includes('hello'));
  world.welcome(10);
  world.advance(10);

  assert.deepEqual(world.startedIds(), ['e1']);
});

test('the lease counts from when the node sent what is answered, whatever the answer took', async () => {
  const world = await ExecutorWorld.welcomed();
  world.advance(4_000);
  const sentAtMs = world.clock.monotonic();
  world.advance(3_000);
  assert.equal(world.state().mayStart, false);

  world.welcome(10, 'n1', sentAtMs);
  assert.equal(world.state().mayStart, true);
  world.welcome(10, 'n1', sentAtMs - 1_000);
  world.advance(2_000);
  assert.equal(world.state().mayStart, true, 'an older answer takes nothing back');
  world.advance(1);

  assert.equal(world.state().mayStart, false);
});

test('hello and heartbeat say when they were sent, and a change of leader ends no lease', async () => {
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

test('the answer of a leader that the node has left extends no lease', async () => {
  const world = await ExecutorWorld.welcomed();
  world.advance(1_000);
  world.beacon('n2', 2);

  world.welcome(10, 'n1');
  world.advance(4_001);

  assert.equal(world.state().mayStart, false);
});

test('a new session drops unstarted work of the old one and leaves what runs', async () => {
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

test('the lease of one session does not count for the next, which only the last leader has confirmed', async () => {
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

test('executors hear until when leaders keep their node, with each answer', async () => {
  const world = await ExecutorWorld.welcomed();
  const sentAtMs = world.clock.monotonic();
  world.advance(300);

  world.send({ type: 'welcome', leader: 'n1', boot: 1, session: 10, echoMs: sentAtMs, keptMs: 6_800 });
  const promised = world.executor.keptUntilMs;
  world.welcome(10);

  assert.equal(promised, sentAtMs + 6_800);
  assert.equal(world.executor.keptUntilMs, sentAtMs + 6_800, 'a leader of an earlier build promises the lease alone');
});

test('an attempt that its executor has ended since the node stood still is lost, and not cancelled', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('e1', { isTriedAgain: true }));
  world.advance(10);

  world.end('e1', NODE_STALLED_STOP);

  assert.deepEqual(
    world.finishes().map(({ outcome, reason }) => [outcome, reason]),
    [['lost', NODE_STALLED_STOP.reason]],
  );
});

test('an old welcome changes nothing', async () => {
  const world = await ExecutorWorld.welcomed();

  world.welcome(9);
  world.send({ type: 'welcome', leader: 'n1', boot: 7, session: 99, echoMs: 0 });

  assert.equal(world.state().session, 10);
});

test('the beacon of an older term is ignored', async () => {
  const world = await ExecutorWorld.welcomed();
  world.beacon('n2', 5);

  world.beacon('n1', 4);

  assert.equal(world.state().leader, 'n2');
});

test('until when a run may start is read from the time of the cluster, wherever the clock of the node stands or jumps', async () => {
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

test('a machine that has slept starts nothing before a leader has answered what it said since', async () => {
  const world = await ExecutorWorld.welcomed();
  const sentAtMs = world.clock.monotonic();
  // While a machine sleeps its monotonic clock stands still; the leader has given the session up meanwhile.
  world.clock.skewMs += 30_000;

  world.execute(world.item('e1'));
  world.welcome(10, 'n1', sentAtMs - 1);
  world.advance(10);
  assert.deepEqual(world.startedIds(), []);
  world.beacon();
  assert.ok(world.saidTypes().includes('hello'));
  world.welcome(10);
  world.advance(10);

  assert.deepEqual(world.startedIds(), ['e1']);
});
