import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PayloadUnpacker } from '../../src/executors/payload-unpacker.ts';
import { packPayload } from '../../src/jobs/runs/stored-payload.ts';
import { ExecutorWorld } from './executor-world.ts';

const stored = (parts = packPayload('[7]')) => ({ payload: { id: 'p', parts, isList: false, inputs: [] } });

test('an attempt starts once its payload is unpacked, and later attempts do not overtake it', async () => {
  const world = await ExecutorWorld.welcomed();

  world.execute(world.item('large', stored()), world.item('small'), world.item('without-slot'));
  const early = world.startedIds();
  world.advance(5);

  assert.deepEqual([early, world.startedIds()], [[], ['large', 'small']]);
});

test('an attempt that is cancelled while its payload is being unpacked never starts', async () => {
  const world = await ExecutorWorld.welcomed({ slots: 1 });
  world.execute(world.item('large', stored()), world.item('next'));

  world.send({ type: 'cancel', executions: ['large'], graceMs: 100 });
  world.advance(10);

  assert.deepEqual([world.startedIds(), world.finishes().map(({ outcome }) => outcome)], [['next'], ['cancelled']]);
});

test('a damaged or deleted payload fails its attempt with the cause', async () => {
  const world = await ExecutorWorld.welcomed();

  world.execute(world.item('damaged', stored(['AAAAAAAA'])), world.item('deleted', stored([])));
  world.advance(20);

  assert.deepEqual(
    world.finishes().map(({ reason }) => reason),
    ['the payload of the run cannot be read: incorrect header check', 'the payload of the run is no longer kept'],
  );
});

test('only as many payloads are unpacked as slots are free, and each only once', async () => {
  let calls = 0;
  const world = await ExecutorWorld.welcomed({ slots: 2, unpacker: new PayloadUnpacker(() => calls++) });

  for (const execution of ['a', 'b', 'c', 'd']) world.execute(world.item(execution, stored()));

  assert.equal(calls, 2);
});
