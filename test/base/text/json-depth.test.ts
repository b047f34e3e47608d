import assert from 'node:assert/strict';
import { test } from 'node:test';
import { depthOfJson } from '../../../src/base/text/json-depth.ts';
import { fc } from '../../helpers/seed.ts';

test('depthOfJson returns the nesting depth, ignoring brackets in strings', async () => {
  const maxDepth = (value: unknown): number =>
    value === null || typeof value !== 'object' ? 0 : 1 + Math.max(0, ...Object.values(value).map(maxDepth));
  const strings = fc.constantFrom('[', '{"', '\\"[[', '\\', ']]', '"');
  const values = fc.jsonValue({ maxDepth: 6 });
  await fc.assert(
    fc.property(fc.record({ values, strings: fc.dictionary(strings, strings) }), (value) => {
      assert.equal(depthOfJson(JSON.stringify(value, null, 1)), maxDepth(value));
    }),
  );
  assert.equal(depthOfJson('['.repeat(1_000_000)), 1_000_000);
});
