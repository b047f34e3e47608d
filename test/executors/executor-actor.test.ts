import assert from 'node:assert/strict';
import test from 'node:test';
import type { ExecuteItem } from '../../src/executors/protocol.ts';
import type { Shortage } from '../../src/store/disk-space.ts';
import { ExecutorWorld } from './executor-world.ts';

test('a beacon of a leader that has not welcomed this boot is answered with hello, a known one is not', async () => {
  const world = await ExecutorWorld.start();

  world.beacon();
  world.welcome(10);
  world.beacon();

  assert.deepEqual(world.saidTypes(), ['hello']);
  assert.equal(world.state().session, 10);
});

test('a heartbeat names session, running and outbox each second', async () => {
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

test('an attempt starts in the turn in which its order comes, and its result is said at once', async () => {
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

test('a mark and a result are on disk within 100 ms, and an acknowledged one leaves no row behind', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('e1'), world.item('e2'));
  world.advance(101);
  assert.equal(world.rows(), 2, 'the marks');
  world.end('e1');
  world.advance(101);
  assert.equal(world.rows(), 2, 'a mark and a result');

  world.end('e2');
  world.send({ type: 'acknowledge', executions: ['e1', 'e2'] });
  world.advance(101);

  assert.equal(world.rows(), 0);
  assert.equal(world.state().outbox, 0);
});

test('an executor keeps a result until it is on the disk of the node, or committed', async () => {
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

test('short runs whose results are acknowledged at once write nothing, however many come', async () => {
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

test('the same execute twice starts once, and after its end is answered with its finish', async () => {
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

test('an execute that comes after its acknowledgement starts nothing', async () => {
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

const refusals: readonly { why: string; change: (world: ExecutorWorld) => Partial<ExecuteItem>; reason: string }[] = [
  { why: 'a session that is not heard of yet', change: () => ({ session: 11 }), reason: 'session' },
  { why: 'a startBy in the past', change: (world) => ({ startByMs: world.clock.now() - 1 }), reason: 'start-by' },
];
for (const { why, change, reason } of refusals) {
  test(`an execute with ${why} is refused: ${reason}`, async () => {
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

test('what exceeds the slots waits in order, what exceeds the queue is refused', async () => {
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

test('what waits for a slot beyond its startBy is refused', async () => {
  const world = await ExecutorWorld.welcomed({ slots: 1 });
  world.execute(world.item('e1'), world.item('e2', { startByMs: world.clock.now() + 1_500 }));

  world.advance(2_000);

  assert.deepEqual(
    world.finishes().map((finish) => [finish.execution, finish.reason]),
    [['e2', 'start-by']],
  );
});

test('what finds no slot within two seconds is refused, so that another node can have it', async () => {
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

test('a node that hears beacons and is not heard itself starts nothing once its session may be closed', async () => {
  const world = await ExecutorWorld.welcomed();
  for (let half = 0; half < 11; half += 1) {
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

test('a finish is repeated with backoff until it is acknowledged, and at once to a new leader', async () => {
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

test('finishes go in lists of at most 200', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(...Array.from({ length: 450 }, (_, index) => world.item(`e${index}`, { session: 1 })));

  const lengths = world.toLeader.map(({ message }) => (message.type === 'finish' ? message.finishes.length : 0));

  assert.deepEqual(lengths, [200, 200, 50]);
});

test('a full outbox refuses new work and takes it again after acknowledgements', async () => {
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

test('a node whose disk is nearly full says so, gives back what waits, and starts nothing until there is room', async () => {
  let shortage: Shortage | null = null;
  const world = await ExecutorWorld.welcomed({ slots: 1, pollDiskSpace: () => shortage });
  world.execute(world.item('runs'), world.item('waits'));
  world.advance(10);

  shortage = { freeBytes: 40, isScarce: true };
  world.advance(1_000);
  world.execute(world.item('comes'));
  world.advance(10);
  const said = world.toLeader.flatMap(({ message }) => (message.type === 'heartbeat' ? [message.shortage] : []));
  assert.deepEqual(said.at(-1), shortage);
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

test('after a restart a started attempt without result is lost, with the time it started', async () => {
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

test('after a restart all that was assigned to an earlier life is lost: it may have run without a mark', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('e1'));
  await world.restart();
  const reconcile = (...executions: readonly (readonly [string, number])[]): void => {
    world.send({
      type: 'reconcile',
      executions: executions.map(([execution, session]) => ({ execution, session })),
    });
  };

  // Nobody knows yet which sessions are of this life: these wait for the first welcome.
  world.execute(world.item('e1'), world.item('new', { session: 20 }));
  reconcile(['e1', 10], ['new', 20]);
  world.beacon();
  assert.deepEqual([world.finishes(), world.state().waiting], [[], 0]);
  world.welcome(20);
  assert.deepEqual(world.startedIds(), ['e1', 'new']);
  reconcile(['e2', 10], ['e3', 20]);
  world.execute(world.item('e4', { session: 15 }));
  // A later session of the same life changes nothing.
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

test('after a restart a durable result is delivered until it is acknowledged', async () => {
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

test('reconcile: what runs stays silent, what ended is said again, what is unknown never starts', async () => {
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
  const said = new Map(world.finishes().map((finish) => [finish.execution, finish.reason]));
  assert.deepEqual(
    said,
    new Map([
      ['ended', ''],
      ['unknown', 'never-started'],
    ]),
  );
});

test('a result that the servers had and ask for again, as after a restore, is lost and not open for ever', async () => {
  const world = await ExecutorWorld.welcomed();
  world.execute(world.item('e1'));
  world.advance(1);
  world.end('e1');
  world.advance(10);
  world.send({ type: 'acknowledge', executions: ['e1'] });
  world.advance(200);

  // One that was on its way while the acknowledgement came says nothing.
  world.execute(world.item('e1'));
  world.advance(20);
  const soon = world.finishes().filter(({ outcome }) => outcome === 'lost');
  world.advance(10_000);
  world.beacon();
  world.execute(world.item('e1'));
  world.advance(20);

  const said = world.finishes().filter(({ outcome }) => outcome === 'lost');
  assert.deepEqual(soon, []);
  assert.deepEqual(
    said.map(({ execution }) => execution),
    ['e1'],
  );
  assert.deepEqual(world.startedIds(), ['e1'], 'not started again');
});

test('a result that servers ask for again while its output still waits for them is told, and does not become lost', async () => {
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

test('cancel: what waits is cancelled at once, what runs is told, what comes later does not start', async () => {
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

test('the tail in a finish is cut at the start of a character', async () => {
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
