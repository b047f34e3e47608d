import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { compare } from '../../bench/release/compare.ts';
import { type Barrier, inStep } from '../../bench/release/in-step.ts';
import { type Round, regressions } from '../../bench/release/verdict.ts';

function round(timeMs: number, megabytes = 200, releaseMs = 100): Round {
  return { current: { timeMs, megabytes }, release: { timeMs: releaseMs, megabytes: 200 } };
}

/** Cycles through the times, and returns the number of rounds and the regressions. Each round takes 1 ms. */
async function run(timesMs: readonly number[], { rounds = 1, budgetMs = 1_000 } = {}) {
  let elapsedMs = 0;
  const [result = assert.fail()] = await compare({
    loads: ['load'],
    rounds,
    budgetMs,
    elapsedMs: () => elapsedMs,
    isLateness: () => false,
    measure: async () => round(timesMs[elapsedMs++ % timesMs.length] as number),
  });
  return [result.rounds.length, ...regressions(result.rounds)];
}

test('a resource has regressed if it is more than 10 % worse', () => {
  assert.deepEqual(regressions([round(110, 220)]), []);
  assert.deepEqual(regressions([round(111)]), ['timeMs']);
  assert.deepEqual(regressions([round(50, 221)]), ['megabytes']);
});

test('lateness may be up to 30 % worse, but the memory of its load may not', () => {
  assert.deepEqual(regressions([round(130, 221)], true), ['megabytes']);
  assert.deepEqual(regressions([round(131)], true), ['timeMs']);
});

test('the verdict uses the median of the ratios within rounds', () => {
  assert.deepEqual(regressions([round(100), round(300), round(200, 200, 200)]), []);
  assert.deepEqual(regressions([round(120), round(20), round(120)]), ['timeMs']);
});

test('a missing measurement does not pass', () => {
  assert.deepEqual(regressions([]), ['timeMs', 'megabytes']);
  assert.deepEqual(regressions([round(0, 200, 0)]), ['timeMs']);
});

test('a load is repeated only while its verdict is unclear', async () => {
  assert.deepEqual(await run([104]), [1]);
  assert.deepEqual(await run([100], { rounds: 4 }), [4]);
  assert.deepEqual(await run([108, 100]), [2]);
  assert.deepEqual(await run([150, 100, 100]), [3]);
  assert.deepEqual(await run([109]), [9]);
  assert.deepEqual(await run([120]), [5, 'timeMs']);
  assert.deepEqual(await run([117, 112, 118, 100, 100, 100, 100]), [6]);
  assert.deepEqual(await run([111]), [9, 'timeMs']);
  assert.deepEqual(await run([108, 120, 120]), [9, 'timeMs']);
});

test('a slow machine runs fewer rounds, but at least one, and five for a failure', async () => {
  assert.deepEqual(await run([109], { budgetMs: 4 }), [4]);
  assert.deepEqual(await run([109], { budgetMs: 0, rounds: 5 }), [1]);
  assert.deepEqual(await run([111], { budgetMs: 0 }), [5, 'timeMs']);
});

test('tasks wait for each other at every barrier, and agree on the largest value', async () => {
  const results = await inStep([
    async (barrier) => [await barrier(1), await barrier(4)],
    async (barrier) => [await barrier(await setImmediate(2)), await barrier(3)],
  ]);
  assert.deepEqual(results.flat(), [2, 4, 2, 4]);
});

test('a task that ends early releases the other, which cleans up before the first error is thrown', async () => {
  let isClean = false;
  const wait = async (barrier: Barrier): Promise<number> => {
    try {
      return await barrier();
    } finally {
      isClean = await setImmediate(true);
    }
  };
  await assert.rejects(inStep([wait, () => Promise.reject(new Error('no start'))]), /no start/);
  assert.ok(isClean);
  await assert.rejects(inStep([wait, async () => 0]), /out of step/);
});
