import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hashRow } from '../../../../src/scheduler/state/core/row-hash.ts';
import { fc } from '../../../helpers/seed.ts';

const hashOf = (value: unknown, key = 'key') => hashRow(key, Buffer.from(JSON.stringify([2, value])));

function withReversedProperties(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withReversedProperties);
  if (value === null || typeof value !== 'object') return value;
  return Object.fromEntries(
    Object.entries(value)
      .map(([name, inner]) => [name, withReversedProperties(inner)])
      .reverse(),
  );
}

test('the hash of a row does not depend on the order of its properties', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), fc.string(), (value, text) => {
      const row = { text, value, path: 'C:\\' };

      assert.equal(hashOf(withReversedProperties(row)), hashOf(row));
    }),
  );
});

test('the hash of a row depends on its key, on the order within arrays and strings, and on which property holds each value', () => {
  const rows = [
    ...[{ a: [1, 2] }, { a: [2, 1] }, { a: 1, b: 2 }, { a: 2, b: 1 }, [{ a: 1 }, { b: 2 }], [{ b: 2 }, { a: 1 }]],
    ...[{ a: { x: 1 }, b: { y: 2 } }, { a: { y: 2 }, b: { x: 1 } }, { a: '{"x":1,"y":2}' }, { a: '{"y":2,"x":1}' }],
  ];

  const hashes = rows.flatMap((row) => [hashOf(row), hashOf(row, 'other')]);

  assert.equal(new Set(hashes).size, hashes.length);
});

test('changing any single byte of a row changes its hash', () => {
  const bytes = Buffer.from(JSON.stringify([2, { type: 'run', wait: { tries: [1, {}], node: null }, text: 'a"{,\\' }]));
  const originalHash = hashRow('key', bytes);

  for (const [offset, byte] of bytes.entries())
    for (let replacement = 0; replacement < 256; replacement += 1)
      assert.equal(
        hashRow('key', bytes.with(offset, replacement)) === originalHash,
        replacement === byte,
        `${replacement} at ${offset}`,
      );
});
