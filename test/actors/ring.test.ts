import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Ring } from '../../src/actors/ring.ts';
import { fc } from '../helpers/seed.ts';

test('a ring buffer returns items in FIFO order, also after being cleared', async () => {
  const step = fc.oneof(fc.nat({ max: 40 }), fc.constant('clear' as const));

  await fc.assert(
    fc.property(fc.array(step), (steps) => {
      const ring = new Ring<number>();
      let expected: number[] = [];
      let next = 0;
      for (const pushes of steps) {
        if (pushes === 'clear') {
          ring.clear();
          expected = [];
          continue;
        }
        for (let push = 0; push < pushes; push += 1) {
          ring.push(next);
          expected.push(next);
          next += 1;
        }
        for (let shift = 0; shift < pushes / 2; shift += 1) assert.equal(ring.shift(), expected.shift());
        assert.deepEqual([ring.size, ring.head], [expected.length, expected[0]]);
      }
    }),
  );
});
