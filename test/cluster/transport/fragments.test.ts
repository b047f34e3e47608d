import assert from 'node:assert/strict';
import { PAYLOAD_BYTES_MIN } from '../../../src/cluster/nats/nats-connection.ts';
import { FragmentJoiner, fragmentsOf } from '../../../src/cluster/transport/fragments.ts';
import { decodeFrame, encodeFrame } from '../../../src/cluster/transport/json-frame.ts';
import { test } from '../../helpers/slow.ts';

const bodyOf = (type: string, length: number) => encodeFrame({ type: type.repeat(length) });

test('each message is reassembled exactly once from fragments that arrive reordered, duplicated and interleaved', () => {
  const [first, second, small] = [bodyOf('abc', 500_000), bodyOf('de', 400_000), bodyOf('f', 10)];
  const [a = [], b = [], c = []] = [first, second, small].map(fragmentsOf);
  const joiner = new FragmentJoiner();

  const reassembled = [a[2], b[1], a[2], c[0], a[0], b[0], a[1]].flatMap(
    (fragment) => joiner.take('n1', fragment as Uint8Array) ?? [],
  );

  assert.deepEqual(reassembled, [small, second, first]);
  assert.ok(a.every((fragment) => fragment.length < PAYLOAD_BYTES_MIN && decodeFrame(fragment) === undefined));
});

test('the oldest partially reassembled messages are dropped when too many are pending', { slow: true }, () => {
  const bodies = Array.from({ length: 65 }, (_, index) => fragmentsOf(bodyOf('x', 600_000 + index)));
  const joiner = new FragmentJoiner();

  for (const [head] of bodies) joiner.take('n1', head as Uint8Array);

  const isReassembled = (index: number) => joiner.take('n1', bodies[index]?.[1] as Uint8Array) !== undefined;
  assert.deepEqual([isReassembled(64), isReassembled(0)], [true, false]);
});
