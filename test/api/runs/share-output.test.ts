import assert from 'node:assert/strict';
import { test } from 'node:test';
import { allocateOutputBytes } from '../../../src/api/runs/read-output.ts';
import { fc } from '../../helpers/seed.ts';

test("an output that exceeds the response's byte budget is cut to its tail, while later outputs that fit are shown in full", () => {
  const sizes = [
    { tailBytes: 4, wantedBytes: 50 },
    { tailBytes: 4, wantedBytes: 60 },
    { tailBytes: 4, wantedBytes: 20 },
    { tailBytes: 2, wantedBytes: 2 },
  ];

  assert.deepEqual(allocateOutputBytes(sizes, 100), [50, 4, 20, 2]);
});

test('outputs stay within the total limit, and each keeps its tail if all tails fit', async () => {
  const size = fc.record({ tailBytes: fc.nat(4_096), wantedBytes: fc.nat(1_000_000) });
  await fc.assert(
    fc.property(fc.array(size, { maxLength: 200 }), fc.nat(2_000_000), (sizes, totalMax) => {
      const shares = allocateOutputBytes(sizes, totalMax);

      assert.ok(shares.reduce((sum, bytes) => sum + bytes, 0) <= totalMax);
      const equalShare = Math.floor(totalMax / Math.max(1, sizes.length));
      for (const [index, { tailBytes, wantedBytes }] of sizes.entries()) {
        const bytes = shares[index] ?? -1;
        assert.ok(bytes === wantedBytes || bytes === Math.min(tailBytes, wantedBytes, equalShare), `${bytes}`);
      }
    }),
  );
});
