/**
 * Full outputs in an executor actor's outbox: which servers receive them, and when they are dropped. `owed` counts the
 * entries that are unacknowledged, or whose output no current server has stored.
 */
import assert from 'node:assert/strict';
import test from 'node:test';
import { ExecutorWorld } from '../executor-world.ts';

test('a long output is resent until two servers have stored it', async () => {
  const world = await ExecutorWorld.welcomed();
  const output = Buffer.alloc(256_000, 'x');
  world.execute(world.item('e1'));

  world.end('e1', { output, outputBytes: 900_000 });
  assert.deepEqual(
    world.chunks.map(({ server, chunk }) => [server, chunk.bytes.length, chunk.totalBytes]),
    ['s1', 's2'].map((server) => [server, 256_000, 256_000]),
  );
  assert.deepEqual([world.finishes()[0]?.storedBytes, world.finishes()[0]?.outputBytes], [256_000, 900_000]);
  world.send({ type: 'acknowledge', executions: ['e1'] });
  world.send({ type: 'output-stored', execution: 'e1', server: 's1' });
  world.send({ type: 'output-stored', execution: 'e1', server: 's1' });
  assert.equal(world.state().outbox, 1);
  world.chunks.length = 0;
  world.advance(3_000);
  assert.deepEqual(world.takeReceivers(), ['s3'], 'sent again, from disk');
  world.send({ type: 'output-stored', execution: 'e1', server: 's3' });
  world.advance(200);

  assert.equal(world.state().outbox, 0);
  assert.equal(world.rows(), 0);
});

test('a dead server does not keep outputs in the outbox, and is tried less often', async () => {
  const world = await ExecutorWorld.welcomed();
  const finishAttempt = (execution: string): void => {
    world.execute(world.item(execution));
    world.advance(1);
    world.end(execution, { output: Buffer.alloc(5_000, 'x') });
    world.send({ type: 'acknowledge', executions: [execution] });
  };
  const confirmAll = (): string[] => {
    const sent = world.chunks.splice(0);
    for (const { server, chunk } of sent) {
      if (server !== 's2') world.send({ type: 'output-stored', execution: chunk.execution, server });
    }
    return sent.map(({ server }) => server);
  };

  const receivers: string[] = [];
  for (let second = 0; second < 20; second += 1) {
    world.welcome(10);
    finishAttempt(`e${second}`);
    receivers.push(...confirmAll());
    world.advance(1_000);
    receivers.push(...confirmAll());
  }
  world.advance(2_000);
  confirmAll();
  world.advance(200);

  assert.deepEqual([world.state().outbox, world.rows()], [0, 0]);
  const sentToDeadServer = receivers.filter((server) => server === 's2').length;
  assert.ok(
    sentToDeadServer >= 1 && sentToDeadServer <= 5,
    `${sentToDeadServer} of ${receivers.length} tails went to the dead server`,
  );
});

test('a server sends the first copy of an output to itself', async () => {
  const world = await ExecutorWorld.welcomed({ node: 's2', isServer: true });
  world.execute(world.item('e1'), world.item('e2'));
  world.advance(1);

  world.end('e1', { output: Buffer.alloc(5_000, 'x') });
  world.advance(10);
  const first = world.takeReceivers();
  world.end('e2', { output: Buffer.alloc(5_000, 'x') });
  world.advance(10);

  assert.deepEqual(
    [first, world.takeReceivers()],
    [
      ['s2', 's1'],
      ['s2', 's3'],
    ],
  );
});

test('a removed server must copy its outputs to the remaining servers', async () => {
  const world = await ExecutorWorld.welcomed({ node: 's2', isServer: true });
  world.execute(world.item('e1'));
  world.advance(1);
  world.end('e1', { output: Buffer.alloc(5_000, 'x') });
  world.advance(10);
  world.send({ type: 'acknowledge', executions: ['e1'] });
  world.send({ type: 'output-stored', execution: 'e1', server: 's2' });
  assert.equal(world.state().owed, 0);
  world.takeReceivers();

  world.servers = ['s1', 's3'];
  world.advance(1_000);

  assert.equal(world.state().owed, 1);
  assert.deepEqual(world.takeReceivers().toSorted(), ['s1', 's3']);
  world.send({ type: 'output-stored', execution: 'e1', server: 's1' });
  assert.equal(world.state().owed, 0);
});

test('an output that is stored on one server and awaits its second replica does not block new attempts', async () => {
  const world = await ExecutorWorld.welcomed({ outboxEntriesMax: 1 });
  world.execute(world.item('e1'));
  world.advance(1);
  world.end('e1', { output: Buffer.alloc(5_000, 'x') });
  world.advance(10);
  world.send({ type: 'acknowledge', executions: ['e1'] });
  assert.deepEqual([world.state().outbox, world.state().owed], [1, 1]);

  world.execute(world.item('e2'));
  world.send({ type: 'output-stored', execution: 'e1', server: 's1' });
  assert.deepEqual([world.state().outbox, world.state().owed], [2, 1], "e2's refusal is not acknowledged yet");
  world.send({ type: 'acknowledge', executions: ['e2'] });
  assert.deepEqual([world.state().outbox, world.state().owed], [1, 0]);
  world.execute(world.item('e3'));
  world.advance(200);

  assert.deepEqual([world.startedIds(), world.state().outbox], [['e1', 'e3'], 0]);
});
