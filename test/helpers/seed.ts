/** All property tests share one seed, so each test run tries the same cases. `TEST_SEED=n` tries others. */
import * as fastCheck from 'fast-check';
import { type Random, randomInteger, seededRandom } from '../../src/base/random.ts';

export const SEED = Number(process.env['TEST_SEED'] ?? 1);

fastCheck.configureGlobal({ seed: SEED });

export const fc: typeof fastCheck = fastCheck;
export type Arbitrary<Value> = fastCheck.Arbitrary<Value>;

export function pick<Item>(random: Random, items: readonly Item[]): Item {
  return items[randomInteger(random, 0, items.length - 1)] as Item;
}

export function testRandom(): Random {
  return seededRandom(SEED);
}
