/** An old copy of a server's directory is put back: it lacks what the server has acknowledged, and only its peers know. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CoreNode } from './core-node.ts';
import { type Node, World } from './world.ts';

/** Long enough for servers to hear of each other's logs, and to note it. */
const NOTED_MS = 12_000;

/** Three servers; the directory of `copied`, a follower, is copied while it runs, and then there is more. */
async function setup() {
  const world = await new World({ voters: 3, writeDelayMsMax: 2 }).start();
  const leader = world.electLeader();
  const [other, copied] = world.nodes.filter((node) => node !== leader) as [Node, Node];
  leader.propose('before the copy');
  world.advance(1_000);
  const putBack = copied.copyDirectory();
  for (let count = 0; count < 10; count += 1) leader.propose(`after the copy ${count}`);
  world.advance(NOTED_MS);
  return { world, leader, other, copied, putBack };
}

test('an old copy gives no vote to a server that lacks what both of them had acknowledged', async () => {
  const { world, leader, other, copied, putBack } = await setup();
  other.crash();
  leader.propose('acknowledged');
  world.advanceUntil(() => copied.state.commands.includes('acknowledged'), 'two of three have it');
  for (const node of [leader, copied]) node.crash();

  putBack();
  await other.start();
  await copied.start();
  world.advance(30_000);
  assert.equal(world.leader, undefined);
  assert.equal(copied.store?.isWounded, true);

  await leader.start();
  world.advanceUntil(() => world.nodes.every((node) => node.state.commands.includes('acknowledged')), 'all have it');
  world.advanceUntil(() => copied.store?.isWounded === false, 'the copy votes again');
  world.checkLogs();
});

test('a server refuses its vote to one whose log was longer before, and tells it so', () => {
  const voter = new CoreNode('2');
  voter.state.peerIndexes.set('1', 9);

  voter.raft.step({ type: 'vote-request', from: '1', to: '2', term: 1, isPreVote: false, last: { index: 5, term: 1 } });

  const answers = voter.flush().map((message) => ({
    type: message.type,
    heard: message.type === 'probe' ? message.heard : undefined,
    isGranted: message.type === 'vote-answer' ? message.isGranted : undefined,
  }));
  assert.deepEqual(answers, [
    { type: 'probe', heard: 9, isGranted: undefined },
    { type: 'vote-answer', heard: undefined, isGranted: false },
  ]);
});

test('an old copy is brought up to date by the leader that knew its server before', async () => {
  const { world, copied, putBack } = await setup();
  copied.crash();

  putBack();
  await copied.start();

  world.advanceUntil(() => copied.state.commands.length === 11, 'it has all again');
  world.advanceUntil(() => copied.store?.isWounded === false, 'it votes again');
  assert.deepEqual(copied.stops, []);
});

test('a copy that lacks nothing votes at once', async () => {
  const { world, leader, copied } = await setup();
  const putBack = copied.copyDirectory();
  for (const node of [leader, copied]) node.crash();

  putBack();
  await copied.start();

  world.advanceUntil(() => world.leader !== undefined, 'two of three elect a leader');
  assert.equal(copied.store?.isWounded, false);
});
