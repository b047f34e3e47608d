import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32Of } from '../../../src/base/hash.ts';
import {
  type Addressee,
  decodeEnvelope,
  ENVELOPE_BYTES,
  type Envelope,
  type EnvelopeRejection,
  encodeEnvelope,
  NULL_ID,
} from '../../../src/cluster/transport/envelope.ts';
import { type Arbitrary, fc } from '../../helpers/seed.ts';

const CLUSTER = 'c'.repeat(32);
const SENDER = '5'.repeat(32);
const RECEIVER = '7'.repeat(32);
const KEY = new TextEncoder().encode('a cluster key');

const ENVELOPE: Envelope = {
  channel: 'raft',
  thread: 'consensus',
  group: 0,
  cluster: CLUSTER,
  from: SENDER,
  fromBoot: 3,
  to: RECEIVER,
  toBoot: 9,
  count: 12,
  body: new TextEncoder().encode('hello'),
};
const ADDRESSEE: Addressee = { cluster: CLUSTER, nodeId: RECEIVER, boot: 9, key: KEY };

const ids = fc
  .uint8Array({ minLength: 16, maxLength: 16 })
  .map((bytes) => Buffer.from(bytes).toString('hex'))
  .filter((id) => id !== NULL_ID);
const u32 = fc.integer({ min: 1, max: 0xffff_ffff });
const keys = fc.oneof(fc.constant(new Uint8Array(0)), fc.uint8Array({ minLength: 1, maxLength: 64 }));
const envelopes: Arbitrary<Envelope> = fc.record({
  channel: fc.constantFrom('raft', 'bulk', 'exec', 'alive', 'leader', 'forward', 'report'),
  thread: fc.constantFrom('main', 'consensus'),
  group: fc.integer({ min: 0, max: 0xffff }),
  cluster: ids,
  from: ids,
  fromBoot: u32,
  to: fc.oneof(ids, fc.constant(NULL_ID)),
  toBoot: fc.oneof(fc.constant(0), u32),
  count: fc.integer({ min: 0, max: 2 ** 48 - 1 }),
  body: fc.uint8Array({ maxLength: 2_000 }),
});

test('an envelope survives an encode/decode round trip', async () => {
  await fc.assert(
    fc.property(envelopes, keys, u32, ids, (envelope, key, anyBoot, anyNode) => {
      const frame = encodeEnvelope(envelope, key);
      const decoded = decodeEnvelope(frame, envelope.channel, {
        cluster: envelope.cluster,
        nodeId: envelope.to === NULL_ID ? anyNode : envelope.to,
        boot: envelope.toBoot === 0 ? anyBoot : envelope.toBoot,
        key,
      });

      assert.equal(frame.byteLength, envelope.body.byteLength + ENVELOPE_BYTES);
      assert.ok(decoded.type === 'envelope');
      assert.deepEqual(comparable(decoded.envelope), comparable(envelope));
    }),
  );
});

const REJECTIONS: readonly {
  readonly title: string;
  readonly reason: EnvelopeRejection;
  readonly envelope?: Partial<Envelope>;
  readonly addressee?: Partial<Addressee>;
  readonly key?: Uint8Array;
  readonly damage?: (frame: Buffer) => Uint8Array;
}[] = [
  { title: 'another cluster', reason: 'cluster', envelope: { cluster: 'd'.repeat(32) } },
  { title: 'a cluster before bootstrap', reason: 'cluster', envelope: { cluster: NULL_ID } },
  { title: 'another channel', reason: 'channel', envelope: { channel: 'exec' } },
  { title: 'another node', reason: 'addressee', envelope: { to: SENDER } },
  { title: 'an earlier incarnation of the node', reason: 'boot', envelope: { toBoot: 8 } },
  { title: 'a later incarnation of the node', reason: 'boot', envelope: { toBoot: 10 } },
  { title: 'another cluster key', reason: 'mac', key: new TextEncoder().encode('another key') },
  { title: 'a sender without the key', reason: 'mac', key: new Uint8Array(0) },
  { title: 'a receiver without the key', reason: 'mac', addressee: { key: new Uint8Array(0) } },
  { title: 'a forged body with a valid CRC', reason: 'mac', damage: (frame) => withCrc(flip(frame, 69)) },
  { title: 'a forged sender with a valid CRC', reason: 'mac', damage: (frame) => withCrc(flip(frame, 25)) },
  { title: 'a forged sequence number with a valid CRC', reason: 'mac', damage: (frame) => withCrc(flip(frame, 67)) },
  { title: 'a forged thread with a valid CRC', reason: 'mac', damage: (frame) => withCrc(flip(frame, 3)) },
  { title: 'a flipped bit in the body', reason: 'crc', damage: (frame) => flip(frame, 69) },
  { title: 'a flipped bit in the MAC', reason: 'crc', damage: (frame) => flip(frame, frame.length - 10) },
  { title: 'a flipped bit in the CRC', reason: 'crc', damage: (frame) => flip(frame, frame.length - 1) },
  { title: 'a truncated frame', reason: 'crc', damage: (frame) => frame.subarray(0, frame.length - 1) },
  { title: 'a frame with trailing bytes', reason: 'crc', damage: (frame) => Buffer.concat([frame, Buffer.of(0)]) },
  { title: 'a frame shorter than its header', reason: 'short', damage: (frame) => frame.subarray(0, 87) },
  { title: 'an empty frame', reason: 'short', damage: (frame) => frame.subarray(0, 0) },
  { title: 'a later version', reason: 'version', damage: (frame) => withByte(frame, 0, 3) },
  {
    title: 'an earlier version, without sequence numbers',
    reason: 'version',
    damage: (frame) => withByte(frame, 0, 1),
  },
  { title: 'a short frame of a later version', reason: 'version', damage: () => Buffer.of(3, 0) },
  { title: 'an unknown flag', reason: 'version', damage: (frame) => withCrc(withByte(frame, 1, 1)) },
  { title: 'an unknown channel', reason: 'version', damage: (frame) => withCrc(withByte(frame, 2, 250)) },
  { title: 'an unknown thread', reason: 'version', damage: (frame) => withCrc(withByte(frame, 3, 2)) },
];

for (const { title, reason, envelope, addressee, key = KEY, damage } of REJECTIONS) {
  test(`decoding rejects a frame with the reason "${reason}": ${title}`, () => {
    const frame = Buffer.from(encodeEnvelope({ ...ENVELOPE, ...envelope }, key));

    const decoded = decodeEnvelope(damage?.(frame) ?? frame, 'raft', { ...ADDRESSEE, ...addressee });

    assert.deepEqual(decoded, { type: 'refused', reason });
  });
}

test('decoding arbitrary bytes never throws', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300 }), (bytes) => {
      assert.equal(decodeEnvelope(bytes, 'raft', ADDRESSEE).type, 'refused');
    }),
    { numRuns: 2_000 },
  );
});

test('corruption is detected at any offset of a frame', async () => {
  const intact = encodeEnvelope(ENVELOPE, KEY);
  await fc.assert(
    fc.property(fc.nat(intact.byteLength - 1), fc.integer({ min: 1, max: 255 }), (offset, mask) => {
      const frame = Buffer.from(intact);
      frame[offset] = (frame[offset] ?? 0) ^ mask;

      assert.equal(decodeEnvelope(frame, 'raft', ADDRESSEE).type, 'refused');
    }),
    { numRuns: 1_000 },
  );
});

test('a frame is decoded from a slice of a larger buffer', () => {
  const frame = encodeEnvelope(ENVELOPE, KEY);
  const larger = new Uint8Array(frame.byteLength + 20);
  larger.set(frame, 7);

  assert.equal(decodeEnvelope(larger.subarray(7, 7 + frame.byteLength), 'raft', ADDRESSEE).type, 'envelope');
});

test('an ID that is not 32 hex characters fails an assertion', () => {
  for (const to of ['', 'abc', 'g'.repeat(32), '7'.repeat(34)]) {
    assert.throws(() => encodeEnvelope({ ...ENVELOPE, to }, KEY), { name: 'AssertionError' });
  }
});

function comparable(envelope: Envelope): object {
  return { ...envelope, body: [...envelope.body] };
}

function flip(frame: Buffer, offset: number): Buffer {
  return withByte(frame, offset, (frame[offset] ?? 0) ^ 1);
}

function withByte(frame: Buffer, offset: number, value: number): Buffer {
  frame[offset] = value;
  return frame;
}

function withCrc(frame: Buffer): Buffer {
  frame.writeUInt32BE(crc32Of(frame.subarray(0, -4)), frame.length - 4);
  return frame;
}
