/**
 * The binary encoding of Raft messages. An entry's `chain` is a running checksum of the log. `isWounded` means that a
 * server has lost log entries, and does not vote until it has recovered them.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  decodeMessage,
  decodeTransfer,
  encodeMessage,
  encodeTransfer,
  type Transfer,
} from '../../../src/raft/actor/wire.ts';
import {
  decodeInstallMarker,
  EMPTY_HEAD,
  encodeHead,
  encodeInstallMarker,
  readHead,
} from '../../../src/raft/log/log-head.ts';
import { decodeConfiguration, encodeConfiguration } from '../../../src/raft/model/configuration.ts';
import { BlockEncoder, clusterHash, decodeBlock, encodeBlock } from '../../../src/raft/model/log-record.ts';
import type { Message } from '../../../src/raft/model/types.ts';
import { type Arbitrary, fc } from '../../helpers/seed.ts';
import { entriesOf } from '../core-node.ts';

const RUNS = { numRuns: 400 };
const CLUSTER = clusterHash('a');
const uint48 = fc.integer({ min: 0, max: 2 ** 48 - 1 });
const entryId = fc.record({ index: uint48, term: uint48 });
const chain = fc.integer({ min: 0, max: 2 ** 32 - 1 });
const header = { from: fc.constant('x'), to: fc.constant('y'), term: uint48 };

const position = fc.oneof(fc.constant(0), uint48);
const node = fc.string({ minLength: 1, maxLength: 12 });
const nodes = fc.uniqueArray(node, { maxLength: 7 }).map((names) => names.sort());
const configuration = fc.record({
  voters: nodes,
  outgoing: nodes,
  learners: fc
    .uniqueArray(fc.record({ node, becomesVoter: fc.boolean(), replaces: fc.oneof(fc.constant(null), node) }), {
      maxLength: 7,
      selector: (learner) => learner.node,
    })
    .map((learners) => learners.sort((left, right) => (left.node < right.node ? -1 : 1))),
});

function maybeRecovering<Answer extends object>(answer: Answer): Arbitrary<Answer & { isWounded?: true }> {
  return fc.constantFrom(answer, { ...answer, isWounded: true as const });
}

const message: Arbitrary<Message> = fc.oneof(
  fc
    .record({
      ...header,
      index: fc.nat(1e9),
      previousTerm: uint48,
      chain,
      terms: fc.array(fc.nat(9), { maxLength: 5 }),
      commit: uint48,
    })
    .map(({ from, to, term, index, previousTerm, chain: previousChain, terms, commit }) => ({
      type: 'append' as const,
      from,
      to,
      term,
      previous: { index, term: previousTerm, chain: previousChain },
      entries: entriesOf(terms, index + 1, previousChain),
      commit,
    })),
  fc
    .record({ ...header, index: uint48, previousTerm: uint48, chain, commit: uint48 })
    .map(({ from, to, term, index, previousTerm, chain: previousChain, commit }) => ({
      type: 'append' as const,
      from,
      to,
      term,
      previous: { index, term: previousTerm, chain: previousChain },
      entries: [],
      commit,
      isCommitOnly: true as const,
    })),
  fc
    .record({
      type: fc.constant('append-answer' as const),
      ...header,
      term: fc.integer({ min: 1, max: 2 ** 48 - 1 }),
      index: uint48,
      isRejected: fc.boolean(),
      hint: entryId,
    })
    .chain(maybeRecovering),
  fc.record({ type: fc.constant('vote-request' as const), ...header, isPreVote: fc.boolean(), last: entryId }),
  fc.record({
    type: fc.constant('vote-request' as const),
    ...header,
    isPreVote: fc.constant(false),
    last: entryId,
    isTransfer: fc.constant(true as const),
  }),
  fc.record({ type: fc.constant('vote-answer' as const), ...header, isPreVote: fc.boolean(), isGranted: fc.boolean() }),
  fc.record({ type: fc.constant('heartbeat' as const), ...header, commit: uint48, position }),
  fc.record({ type: fc.constant('heartbeat-answer' as const), ...header, position }).chain(maybeRecovering),
  fc.record({ type: fc.constant('read-request' as const), ...header, id: uint48 }).chain(maybeRecovering),
  fc.record({ type: fc.constant('read-answer' as const), ...header, id: uint48, index: uint48 }),
  fc.record({ type: fc.constant('timeout-now' as const), ...header }),
  fc.record({ type: fc.constant('probe' as const), ...header, held: uint48, heard: uint48 }),
  fc.record({
    type: fc.constant('probe' as const),
    ...header,
    held: uint48,
    heard: uint48,
    isIdle: fc.constant(true as const),
  }),
);

const transfer: Arbitrary<Transfer> = fc.oneof(
  fc.record({ type: fc.constant('snapshot-request' as const), term: uint48 }),
  fc.record({
    type: fc.constant('snapshot-chunk' as const),
    term: uint48,
    point: fc.record({ index: uint48, term: uint48, chain }),
    transfer: uint48,
    offset: uint48,
    isLast: fc.boolean(),
    configuration: fc.oneof(fc.constant(null), fc.record({ configuration, index: uint48 })),
    data: fc.uint8Array({ maxLength: 100 }),
  }),
  fc.record({
    type: fc.constant('snapshot-answer' as const),
    term: uint48,
    index: uint48,
    transfer: uint48,
    offset: uint48,
    outcome: fc.constantFrom('next' as const, 'done' as const, 'failed' as const),
  }),
);

function encode(value: Message): Buffer {
  return encodeMessage(value, new BlockEncoder(CLUSTER));
}

function decode(bytes: Uint8Array): Message | undefined {
  return decodeMessage(bytes, 'x', 'y', new BlockEncoder(CLUSTER));
}

/** Asserts deep equality, ignoring the class of byte arrays: decoders return views of the frame. */
function assertSame(left: unknown, right: unknown): void {
  assert.deepEqual(plain(left), plain(right));
}

function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('hex');
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, plain(part)]));
}

test('every Raft message round-trips through the wire format', async () => {
  await fc.assert(
    fc.property(message, (value) => assertSame(decode(encode(value)), value)),
    RUNS,
  );
});

test('every snapshot transfer message round-trips through the wire format', async () => {
  await fc.assert(
    fc.property(transfer, (value) => assertSame(decodeTransfer(encodeTransfer(value)), value)),
    RUNS,
  );
});

test('frames that are truncated or have trailing bytes are rejected', async () => {
  const extra = fc.uint8Array({ minLength: 1, maxLength: 20 });
  await fc.assert(
    fc.property(message, transfer, fc.nat(), extra, (value, part, cut, trailingBytes) => {
      const bytes = encode(value);
      const truncated = bytes.subarray(0, cut % bytes.length);
      // An append truncated just before its block is a valid empty append; the envelope's CRC catches that case.
      if (!(value.type === 'append' && truncated.length === 32)) assert.equal(decode(truncated), undefined);
      if (!(value.type === 'append' && value.entries.length === 0)) {
        assert.equal(decode(Buffer.concat([bytes, trailingBytes])), undefined);
      }
      const chunk = encodeTransfer(part);
      assert.equal(decodeTransfer(chunk.subarray(0, cut % chunk.length)), undefined);
      assert.equal(decodeTransfer(Buffer.concat([chunk, trailingBytes])), undefined);
    }),
    RUNS,
  );
});

test('a bit flip never crashes a decoder, and is detected in log entries, snapshot chunks, log headers and snapshot install markers', async () => {
  await fc.assert(
    fc.property(message, transfer, fc.nat(), fc.nat(7), (value, part, byteOffset, bit) => {
      const bytes = encode(value);
      flip(bytes, byteOffset, bit);
      const decoded = decode(bytes);
      if (value.type === 'append' && decoded?.type === 'append') assertSame(decoded.entries, value.entries);
      const chunk = encodeTransfer(part);
      flip(chunk, byteOffset, bit);
      const decodedChunk = decodeTransfer(chunk);
      if (part.type === 'snapshot-chunk' && decodedChunk?.type === 'snapshot-chunk')
        assertSame(decodedChunk.data, part.data);
      const point = { index: 3, term: 2, chain: 1 };
      const headBytes = encodeHead(CLUSTER, {
        ...EMPTY_HEAD,
        term: 5,
        vote: 'n1',
        commit: 3,
        base: point,
        durable: point,
      });
      flip(headBytes, byteOffset, bit);
      assert.equal(readHead(CLUSTER, headBytes), null);
      const marker = encodeInstallMarker({ point, configuration: EMPTY_HEAD.configuration });
      flip(marker, byteOffset, bit);
      assert.equal(decodeInstallMarker(marker), undefined);
    }),
    RUNS,
  );
});

function flip(bytes: Buffer, byteOffset: number, bit: number): void {
  const index = byteOffset % bytes.length;
  bytes[index] = (bytes[index] as number) ^ (1 << bit);
}

test('decoders never throw on random bytes', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 80 }), fc.nat(9), (noise, type) => {
      const bytes = Buffer.concat([Buffer.from([1, 0, 0, type]), noise]);
      decode(noise);
      decode(bytes);
      decodeTransfer(bytes);
      decodeBlock(CLUSTER, bytes);
      readHead(CLUSTER, bytes);
      decodeConfiguration(bytes);
    }),
    { ...RUNS, numRuns: 2_000 },
  );
});

test('a vote request that is flagged as both a pre-vote and a leadership transfer is rejected', () => {
  const last = { index: 3, term: 2 };
  const bytes = encode({ type: 'vote-request', from: 'x', to: 'y', term: 5, isPreVote: false, last, isTransfer: true });
  assert.equal(decode(bytes)?.type, 'vote-request');

  bytes[10] = 3;

  assert.equal(decode(bytes), undefined);
});

test('a block of log entries that was encoded for another cluster is rejected', () => {
  assert.equal(decodeBlock(clusterHash('b'), encodeBlock(CLUSTER, 0, entriesOf([1]))), undefined);
});

test('a batch of log entries is encoded only once, and reused for the disk and all followers', () => {
  const encoder = new BlockEncoder(CLUSTER);
  const entries = entriesOf([1, 1]);

  assert.equal(encoder.encode(0, entries), encoder.encode(0, [...entries]));
  assert.notEqual(encoder.encode(0, entries), encoder.encode(0, entriesOf([1, 2])));
});

test('a voters-only configuration uses the legacy encoding, whatever the order of the voters', () => {
  const plain = (voters: readonly string[]) => ({ voters, outgoing: [], learners: [] });

  assert.deepEqual(encodeConfiguration(plain(['b', 'a'])), Buffer.from([1, 2, 1, 0x61, 1, 0x62]));
  assert.deepEqual(decodeConfiguration(encodeConfiguration(plain(['b', 'a']))), plain(['a', 'b']));
});

test('a joint configuration with learners round-trips', () => {
  const learners = [
    { node: 'd', becomesVoter: true, replaces: 'a' },
    { node: 'e', becomesVoter: false, replaces: null },
  ];
  const configuration = { voters: ['a', 'b'], outgoing: ['a', 'c'], learners };

  assert.deepEqual(decodeConfiguration(encodeConfiguration(configuration)), configuration);
});
