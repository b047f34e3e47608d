import assert from 'node:assert/strict';
import { type Random, randomInteger } from '../../../src/base/random.ts';
import { NULL_ID } from '../../../src/cluster/transport/envelope.ts';
import type { Channel } from '../../../src/cluster/transport/transport.ts';
import { pick, testRandom } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';
import { A, B, CLUSTER, seal } from '../../suites/invalid-frames.ts';
import { NatsWorld } from '../nats-world.ts';

const CHANNELS: readonly Channel[] = ['raft', 'bulk', 'exec', 'report', 'forward', 'leader', 'alive'];
const ROUNDS = 300;

test('malformed frames on every internal subject are dropped and counted, and nodes keep working', {
  slow: true,
}, async () => {
  const random = testRandom();
  const world = await NatsWorld.start();
  try {
    const received: string[] = [];
    const [node, peer] = [await world.open({ nodeId: B, boot: 2 }), await world.open({ nodeId: A, boot: 1 })];
    node.onArrival(({ channel, body }) => void received.push(`${channel} ${new TextDecoder().decode(body)}`));
    node.onUnreachable((nodeId) => void received.push(`unreachable ${nodeId}`));
    const discovery = await world.enter({ nodeId: B, boot: 2 });
    discovery.onMessage(({ body }) => void received.push(`word ${new TextDecoder().decode(body)}`));
    await world.settle();

    for (let round = 0; round < ROUNDS; round += 1) {
      for (const channel of CHANNELS) await world.inject(channel, B, malformedFrame(random, channel));
    }
    await world.publish(`carillon.demo.unheard.x.${A}`, new Uint8Array(3));
    await world.settle();
    assert.deepEqual(received, []);
    const refused = Object.values(world.refused()).reduce((sum, count) => sum + count, 0);
    // The peer also subscribes to the beacon subject.
    assert.equal(refused, ROUNDS * (CHANNELS.length + 1));

    for (const channel of CHANNELS)
      if (channel !== 'alive' && channel !== 'leader') peer.send(B, channel, encodeText(channel));
    peer.broadcast('leader', encodeText('leader'));
    discovery.broadcast(encodeText('alive'));
    await world.settle();
    const expected = CHANNELS.map((channel) => (channel === 'alive' ? 'word alive' : `${channel} ${channel}`));
    assert.deepEqual(received.sort(), expected.sort());
  } finally {
    await world.dispose();
  }
});

/** Returns random bytes, or a valid frame for the channel with random corruption. */
function malformedFrame(random: Random, channel: Channel): Uint8Array {
  const to = channel === 'alive' || channel === 'leader' ? NULL_ID : B;
  const cluster = channel === 'alive' ? NULL_ID : CLUSTER;
  const body = randomBytes(random, randomInteger(random, 0, 200));
  const validFrame = Buffer.from(seal({ channel, to, cluster, body }));
  const otherChannels = CHANNELS.filter((other) => other !== channel);
  return pick<() => Uint8Array>(random, [
    () => randomBytes(random, randomInteger(random, 0, 400)),
    () => new Uint8Array(randomInteger(random, 0, 400)),
    () => validFrame.subarray(0, randomInteger(random, 0, validFrame.length - 1)),
    () => validFrame.subarray(randomInteger(random, 1, validFrame.length)),
    () => Buffer.concat([validFrame, randomBytes(random, randomInteger(random, 1, 20))]),
    () => Buffer.concat([validFrame, validFrame]),
    () => corruptOneByte(random, validFrame),
    () => seal({ channel, to, cluster, body }, randomBytes(random, randomInteger(random, 0, 32))),
    () => seal({ channel: pick(random, otherChannels), to, cluster, body }),
    () => seal({ channel, to: 'e'.repeat(32), cluster, body }),
    () => seal({ channel, to, cluster: 'f'.repeat(32), body }),
    () => seal({ channel, to, cluster, toBoot: 1 + 2 * randomInteger(random, 1, 1_000), body }),
  ])();
}

function corruptOneByte(random: Random, frame: Buffer): Buffer {
  const offset = randomInteger(random, 0, frame.length - 1);
  frame[offset] = (frame[offset] ?? 0) ^ randomInteger(random, 1, 255);
  return frame;
}

function randomBytes(random: Random, length: number): Uint8Array {
  return Uint8Array.from({ length }, () => randomInteger(random, 0, 255));
}

function encodeText(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}
