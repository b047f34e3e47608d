/** Runs attempts on a node, whose session opens with the handshake `beacon` (leader), `hello` (node), `welcome`. */
import assert from 'node:assert/strict';
import test from 'node:test';
import type { AttemptOrder } from '../../src/executors/protocol.ts';
import type { Shortage } from '../../src/store/disk-space.ts';
import { ExecutorWorld } from './executor-world.ts';

test("a node replies to a leader's beacon with a `hello` message only until that leader has opened a session for it", async () => {
  const world = await ExecutorWorld.start();

  world.beacon();
  world.welcome(10);
  world.beacon();

  assert.deepEqual(world.sentTypes(), ['hello']);
  assert.equal(world.state().session, 10);
});

test('a node sends a heartbeat each second with its session, used slots and outbox size', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('e1'));
  world.advance(1);

  world.advance(999);

  const heartbeat = world.toLeader.find(({ message }) => message.type === 'heartbeat');
  assert.deepEqual(heartbeat, {
    leader: 'n1',
    message: {
      type: 'heartbeat',
      node: 'a1',
      boot: 1,
      session: 10,
      held: 1,
      outbox: 0,
      isContent: true,
      isDraining: false,
      sentAtMs: 1_000,
      wallMs: world.clock.now(),
    },
  });
});

test('an attempt starts synchronously when the `execute` message arrives, and its result is sent without delay', async () => {
  const world = await ExecutorWorld.welcomed();

  world.execute(world.item('e1'));
  assert.deepEqual(world.startedIds(), ['e1']);
  world.end('e1', { output: Buffer.from('hello'), exitCode: 0 });

  const [finish] = world.finishes();
  assert.equal(finish?.outcome, 'succeeded');
  assert.equal(finish?.outputTail, 'hello');
  assert.equal(finish?.storedBytes, 0);
  assert.equal(finish?.startedAtMs, world.clock.now());
});

test('start records and results reach the disk within 100 ms, and are deleted once acknowledged', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('e1'), world.item('e2'));
  world.advance(101);
  assert.equal(world.rows(), 2, 'two start records');
  world.end('e1');
  world.advance(101);
  assert.equal(world.rows(), 2, 'a start record and a result');

  world.end('e2');
  world.send({ type: 'acknowledge', executions: ['e1', 'e2'] });
  world.advance(101);

  assert.equal(world.rows(), 0);
  assert.equal(world.state().outbox, 0);
});

test("an executor is told that a result is stored only once it is on the node's disk or acknowledged by the leader", async () => {
  const world = await ExecutorWorld.welcomed();
  world.writeDelayMs = 3_000;
  world.execute(world.item('e1'), world.item('e2'));
  world.advance(200);
  world.end('e1');
  world.advance(2_000);
  assert.deepEqual(world.executor.storedIds, []);

  world.advance(5_000);
  assert.deepEqual(world.executor.storedIds, ['e1']);
  world.end('e2');
  world.send({ type: 'acknowledge', executions: ['e2'] });
  world.advance(1_000);

  assert.deepEqual(world.executor.storedIds, ['e1', 'e2']);
});

test('short runs whose results are acknowledged promptly cause no disk writes', async () => {
  const world = await ExecutorWorld.welcomed();
  const output = Buffer.alloc(5_000, 'x');

  for (let run = 0; run < 50; run += 1) {
    world.welcome(10);
    world.execute(world.item(`e${run}`));
    world.advance(20);
    world.end(`e${run}`, { output });
    world.advance(20);
    world.send({ type: 'acknowledge', executions: [`e${run}`] });
    for (const server of ['s1', 's2']) world.send({ type: 'output-stored', execution: `e${run}`, server });
  }
  world.advance(200);

  assert.equal(world.startedIds().length, 50);
  assert.equal(world.database.batchCount, 0);
});

test('a duplicate `execute` message does not start the attempt again, and is answered with the result if the attempt has finished', async () => {
  const world = await ExecutorWorld.welcomed();
  const item = world.item('e1');

  world.execute(item, item);
  world.advance(1);
  world.execute(item);
  world.end('e1');
  world.toLeader.length = 0;
  world.execute(item);
  world.advance(1);

  assert.deepEqual(world.startedIds(), ['e1']);
  assert.deepEqual(
    world.finishes().map((finish) => finish.outcome),
    ['succeeded'],
  );
});

test('an `execute` message that arrives after the result was acknowledged does not start the attempt again', async () => {
  const world = await ExecutorWorld.welcomed();
  const item = world.item('e1');
  world.execute(item);
  world.advance(1);
  world.end('e1');
  world.send({ type: 'acknowledge', executions: ['e1'] });
  world.toLeader.length = 0;

  world.execute(item);
  world.advance(10);

  assert.deepEqual(world.startedIds(), ['e1']);
  assert.deepEqual(world.finishes(), []);
});

const refusals: readonly { why: string; change: (world: ExecutorWorld) => Partial<AttemptOrder>; reason: string }[] = [
  { why: 'an unknown session', change: () => ({ session: 11 }), reason: 'session' },
  { why: 'a startBy in the past', change: (world) => ({ startByMs: world.clock.now() - 1 }), reason: 'start-by' },
];
for (const { why, change, reason } of refusals) {
  test(`a request to execute an attempt with ${why} is refused with the reason ${reason}`, async () => {
    const world = await ExecutorWorld.welcomed();

    world.execute(world.item('e1', change(world)));
    world.advance(10);

    assert.deepEqual(world.startedIds(), []);
    const [finish] = world.finishes();
    assert.deepEqual([finish?.outcome, finish?.reason, finish?.startedAtMs], ['refused', reason, null]);
  });
}

test('an attempt whose job has since changed to an executor that the node lacks is refused, and uses up no retry', async () => {
  const world = await ExecutorWorld.welcomed();

  world.execute(world.item('e1', { executor: 'kafka' }));

  const [finish] = world.finishes();
  assert.deepEqual([finish?.outcome, finish?.reason, finish?.startedAtMs], ['refused', 'no-executor', null]);
});

test('a node queues attempts when all its slots are busy, and refuses them when its queue is full', async () => {
  const world = await ExecutorWorld.welcomed({ slots: 1, queueMax: 1 });

  world.execute(world.item('e1'), world.item('e2'), world.item('e3'));
  world.advance(1);
  assert.deepEqual(world.startedIds(), ['e1']);
  assert.deepEqual(
    world.finishes().map((finish) => [finish.execution, finish.reason]),
    [['e3', 'no-slot']],
  );
  world.end('e1');
  world.advance(2);

  assert.deepEqual(world.startedIds(), ['e1', 'e2']);
});

test('an attempt still waiting for a slot at its start deadline is refused', async () => {
  const world = await ExecutorWorld.welcomed({ slots: 1 });
  world.execute(world.item('e1'), world.item('e2', { startByMs: world.clock.now() + 1_500 }));

  world.advance(2_000);

  assert.deepEqual(
    world.finishes().map((finish) => [finish.execution, finish.reason]),
    [['e2', 'start-by']],
  );
});

test('an attempt that gets no slot within two seconds is refused, so that another node can run it', async () => {
  const world = await ExecutorWorld.welcomed({ slots: 1 });
  world.execute(world.item('runs'), world.item('waits'));

  world.advance(1_500);
  assert.deepEqual(world.finishes(), []);
  world.advance(2_000);

  assert.deepEqual(
    world.finishes().map((finish) => [finish.execution, finish.outcome, finish.reason]),
    [['waits', 'refused', 'no-slot']],
  );
});

test('a node that receives leader beacons but no lease renewals starts no attempts once its lease expires', async () => {
  const world = await ExecutorWorld.welcomed();
  for (let tick = 0; tick < 11; tick += 1) {
    world.advance(500);
    world.beacon();
  }

  world.execute(world.item('e1'));
  assert.deepEqual(world.startedIds(), []);
  world.welcome(20);
  world.advance(10);

  assert.deepEqual(world.startedIds(), []);
  assert.equal(world.finishes()[0]?.reason, 'session');
});

test("an attempt's result is resent with backoff until acknowledged, and immediately to a new leader", async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('e1'));
  world.advance(1);
  world.end('e1');

  world.advance(8_000);
  assert.equal(world.finishes().length, 3, 'at 0, after 2 s and after 4 s more');
  world.toLeader.length = 0;
  world.beacon('n2', 2);
  assert.deepEqual(
    world.toLeader.map(({ leader, message }) => [leader, message.type]),
    [
      ['n2', 'hello'],
      ['n2', 'finish'],
    ],
  );
  world.send({ type: 'acknowledge', executions: ['e1'] });
  world.toLeader.length = 0;
  world.advance(60_000);

  assert.deepEqual(world.finishes(), []);
});

test('attempt results are sent to the leader in batches of at most 200', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(...Array.from({ length: 450 }, (_, index) => world.item(`e${index}`, { session: 1 })));

  const lengths = world.toLeader.map(({ message }) => (message.type === 'finish' ? message.finishes.length : 0));

  assert.deepEqual(lengths, [200, 200, 50]);
});

test('a node whose result outbox is full refuses new attempts until results are acknowledged', async () => {
  const world = await ExecutorWorld.welcomed({ outboxEntriesMax: 1 });
  world.execute(world.item('e1'));
  world.advance(1);
  world.end('e1');

  world.execute(world.item('e2'));
  world.send({ type: 'acknowledge', executions: ['e1', 'e2'] });
  world.execute(world.item('e3'));
  world.advance(10);

  assert.deepEqual(world.startedIds(), ['e1', 'e3']);
  assert.equal(world.finishes().find((finish) => finish.execution === 'e2')?.reason, 'outbox-full');
});

test('a node whose disk is nearly full reports it, and refuses waiting and new attempts until space is freed', async () => {
  let shortage: Shortage | null = null;
  const world = await ExecutorWorld.welcomed({ slots: 1, pollDiskSpace: () => shortage });
  world.execute(world.item('runs'), world.item('waits'));
  world.advance(10);

  shortage = { freeBytes: 40, isScarce: true };
  world.advance(1_000);
  world.execute(world.item('comes'));
  world.advance(10);
  const reported = world.toLeader.flatMap(({ message }) => (message.type === 'heartbeat' ? [message.shortage] : []));
  assert.deepEqual(reported.at(-1), shortage);
  assert.deepEqual(
    world.finishes().map(({ execution, reason }) => [execution, reason]),
    [
      ['waits', 'storage-low'],
      ['comes', 'storage-low'],
    ],
  );
  world.end('runs');
  shortage = { freeBytes: 70, isScarce: false };
  world.advance(1_000);
  world.beacon();
  world.welcome(10);
  world.execute(world.item('later'));
  world.advance(10);

  assert.deepEqual(world.startedIds(), ['runs', 'later']);
});

test('after a restart, a started attempt without a result is reported lost, with its start time', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('e1'));
  const startedAtMs = world.clock.now();
  world.advance(101);

  await world.restart();
  world.beacon();

  const [finish] = world.finishes();
  assert.deepEqual(
    [finish?.execution, finish?.outcome, finish?.reason, finish?.startedAtMs],
    ['e1', 'lost', 'node-restarted', startedAtMs],
  );
  world.welcome(20);
  world.execute(world.item('e1', { session: 20 }));
  world.advance(10);
  assert.deepEqual(world.startedIds(), ['e1'], 'not started again');
});

test('attempts assigned before a node restarted are reported lost even without a start record, because they may have run', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('e1'));
  await world.restart();
  const reconcile = (...executions: readonly (readonly [string, number])[]): void => {
    world.send({
      type: 'reconcile',
      executions: executions.map(([execution, session]) => ({ execution, session })),
    });
  };

  // The node does not yet know which sessions belong to this boot, so these wait for the first welcome.
  world.execute(world.item('e1'), world.item('new', { session: 20 }));
  reconcile(['e1', 10], ['new', 20]);
  world.beacon();
  assert.deepEqual([world.finishes(), world.state().waiting], [[], 0]);
  world.welcome(20);
  assert.deepEqual(world.startedIds(), ['e1', 'new']);
  reconcile(['e2', 10], ['e3', 20]);
  world.execute(world.item('e4', { session: 15 }));
  // A later session of the same boot changes nothing.
  world.welcome(30);
  reconcile(['e5', 20], ['e6', 19]);

  assert.deepEqual(world.startedIds(), ['e1', 'new']);
  assert.deepEqual(
    world.finishes().map(({ execution, outcome, reason }) => [execution, outcome, reason]),
    [
      ['e1', 'lost', 'node-restarted'],
      ['e2', 'lost', 'node-restarted'],
      ['e3', 'refused', 'never-started'],
      ['e4', 'lost', 'node-restarted'],
      ['e5', 'refused', 'never-started'],
      ['e6', 'lost', 'node-restarted'],
    ],
  );
});

test('after a restart, a result stored on disk is resent until it is acknowledged', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('e1'));
  world.advance(1);
  world.end('e1', { outcome: 'failed', reason: 'exit status 3', exitCode: 3 });
  world.advance(101);

  await world.restart();
  world.beacon();
  assert.equal(world.finishes()[0]?.exitCode, 3);
  world.send({ type: 'acknowledge', executions: ['e1'] });
  world.advance(200);
  await world.restart();
  world.beacon();

  assert.deepEqual(world.finishes(), []);
});

test('on a `reconcile` message, a node ignores running attempts, resends finished results, and permanently refuses unknown attempts', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('runs'), world.item('ended'));
  world.advance(1);
  world.end('ended');
  world.toLeader.length = 0;

  const executions = ['runs', 'ended', 'unknown'].map((execution) => ({ execution, session: 10 }));
  world.send({ type: 'reconcile', executions });
  world.execute(world.item('unknown'));
  world.send({ type: 'acknowledge', executions: ['unknown'] });
  world.execute(world.item('unknown'));
  world.advance(10);

  assert.deepEqual(world.startedIds(), ['runs', 'ended']);
  const reported = new Map(world.finishes().map((finish) => [finish.execution, finish.reason]));
  assert.deepEqual(
    reported,
    new Map([
      ['ended', ''],
      ['unknown', 'never-started'],
    ]),
  );
});

test('an acknowledged attempt that is dispatched again much later, as after a restore, is reported lost', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('e1'));
  world.advance(1);
  world.end('e1');
  world.advance(10);
  world.send({ type: 'acknowledge', executions: ['e1'] });
  world.advance(200);

  // An `execute` message that was in flight during the acknowledgement is ignored.
  world.execute(world.item('e1'));
  world.advance(20);
  const lostBeforeDelay = world.finishes().filter(({ outcome }) => outcome === 'lost');
  world.advance(10_000);
  world.beacon();
  world.execute(world.item('e1'));
  world.advance(20);

  const reported = world.finishes().filter(({ outcome }) => outcome === 'lost');
  assert.deepEqual(lostBeforeDelay, []);
  assert.deepEqual(
    reported.map(({ execution }) => execution),
    ['e1'],
  );
  assert.deepEqual(world.startedIds(), ['e1'], 'not started again');
});

test('an acknowledged result still in the outbox is resent on request, not reported lost', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('e1'));
  world.advance(1);
  world.end('e1', { output: Buffer.alloc(5_000, 'x') });
  world.send({ type: 'acknowledge', executions: ['e1'] });
  world.send({ type: 'output-stored', execution: 'e1', server: 's1' });
  world.toLeader.length = 0;

  world.execute(world.item('e1'));
  world.advance(10);
  world.send({ type: 'output-stored', execution: 'e1', server: 's2' });
  const { outbox } = world.state();

  assert.deepEqual(
    world.finishes().map(({ execution, outcome }) => [execution, outcome]),
    [['e1', 'succeeded']],
  );
  assert.equal(outbox, 1, 'kept until it is acknowledged again');
});

test('a `cancel` message drops queued attempts, signals running attempts, and blocks cancelled attempts that arrive late', async () => {
  const world = await ExecutorWorld.welcomed({ slots: 1 });
  world.execute(world.item('runs'), world.item('waits'));
  world.advance(1);

  world.send({ type: 'cancel', executions: ['runs', 'waits', 'later'], graceMs: 100 });
  world.execute(world.item('later'));
  world.end('runs', { outcome: 'cancelled', exitCode: null, signal: 'SIGTERM' });
  world.advance(10);

  assert.deepEqual(world.executor.cancelled, ['runs 100']);
  assert.deepEqual(world.startedIds(), ['runs']);
  assert.deepEqual(
    world.finishes().map((finish) => [finish.execution, finish.outcome]),
    [
      ['waits', 'cancelled'],
      ['later', 'cancelled'],
      ['runs', 'cancelled'],
    ],
  );
});

test("the truncated output in an attempt's result starts at a character boundary", async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('e1'));
  world.advance(1);

  world.end('e1', { output: Buffer.from(`${'é'.repeat(3_000)}x`) });

  const tail = world.finishes()[0]?.outputTail ?? '';
  assert.equal(tail, `${'é'.repeat(2_047)}x`);
});

test('the first storage error stops the process', async () => {
  const world = await ExecutorWorld.welcomed();
  world.database.fail('no space left');

  world.execute(world.item('e1'));
  world.advance(101);

  assert.equal(world.stops.length, 1);
});
