import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  bitsBelow,
  countBits,
  countBits60,
  nextBit,
  nextBit60,
  previousBit,
  previousBit60,
} from '../../../../src/jobs/schedule/cron/bits.ts';
import { fc } from '../../../helpers/seed.ts';

const members = (max: number) => fc.uniqueArray(fc.nat(max), { maxLength: max + 1 });
const bitsOf = (numbers: readonly number[]) => numbers.reduce((bits, number) => bits + 2 ** number, 0);

test('bit set operations agree with a sorted list', async () => {
  await fc.assert(
    fc.property(members(30), fc.integer({ min: -1, max: 32 }), (numbers, position) => {
      const bits = bitsOf(numbers);
      const below = numbers.filter((number) => number < position);

      assert.equal(nextBit(bits, Math.max(0, position)), nextOf(numbers, position));
      assert.equal(previousBit(bits, position), Math.max(-1, ...numbers.filter((number) => number <= position)));
      assert.equal(bitsBelow(bits, position), bitsOf(below));
      assert.equal(countBits(bits), numbers.length);
    }),
    { numRuns: 1_000 },
  );
});

test('60-bit set operations agree with a sorted list', async () => {
  await fc.assert(
    fc.property(members(59), fc.integer({ min: 0, max: 60 }), (numbers, position) => {
      const low = bitsOf(numbers.filter((number) => number < 30));
      const high = bitsOf(numbers.filter((number) => number >= 30).map((number) => number - 30));

      assert.equal(nextBit60({ low, high }, position), nextOf(numbers, position));
      assert.equal(
        previousBit60({ low, high }, position),
        Math.max(-1, ...numbers.filter((number) => number <= position)),
      );
      assert.equal(countBits60({ low, high }, position), numbers.filter((number) => number < position).length);
    }),
    { numRuns: 1_000 },
  );
});

function nextOf(numbers: readonly number[], position: number): number {
  const above = numbers.filter((number) => number >= position);
  return above.length === 0 ? -1 : Math.min(...above);
}
