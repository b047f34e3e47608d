import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compare } from '../../bench/release/compare.ts';
import { type Round, regressions } from '../../bench/release/verdict.ts';

function round(timeMs: number, megabytes = 200, releaseMs = 100): Round {
  return { current: { timeMs, megabytes }, release: { timeMs: releaseMs, megabytes: 200 } };
}

/** Each measurement takes 1 ms. Only the load `slow` has regressed. */
async function run(rounds: number, budgetMs: number) {
  const calls: string[] = [];
  const results = await compare({
    loads: ['same', 'slow'],
    rounds,
    budgetMs,
    elapsedMs: () => calls.length,
    isSimultaneous: () => false,
    isLateness: () => false,
    async measure(load, build) {
      calls.push(`${load} ${build}`);
      return round(load === 'slow' ? 150 : 100)[build];
    },
  });
  return { calls, results, roundCounts: results.map(({ passes }) => passes.map(({ length }) => length)) };
}

test('a resource has regressed if it is more than 10 % worse, and again on the repeat', () => {
  assert.deepEqual(regressions([[round(110, 220)]]), []);
  assert.deepEqual(regressions([[round(111)], [round(110)]]), []);
  assert.deepEqual(regressions([[round(111)], [round(100, 300)]]), []);
  assert.deepEqual(regressions([[round(111)], [round(111)]]), ['timeMs']);
  assert.deepEqual(regressions([[round(50, 221)], [round(50, 221)]]), ['megabytes']);
});

test('lateness may be up to 30 % worse, but the memory of its load may not', () => {
  assert.deepEqual(regressions([[round(130, 221)]], true), ['megabytes']);
  assert.deepEqual(regressions([[round(131)]], true), ['timeMs']);
});

test('the verdict uses the median of the ratios within rounds', () => {
  assert.deepEqual(regressions([[round(100), round(300), round(200, 200, 200)]]), []);
  assert.deepEqual(regressions([[round(120), round(20), round(120)]]), ['timeMs']);
});

test('a missing measurement does not pass', () => {
  assert.deepEqual(regressions([[]]), ['timeMs', 'megabytes']);
  assert.deepEqual(regressions([[round(0, 200, 0)]]), ['timeMs']);
});

test('the builds take turns to go first, and only a worse load is repeated', async () => {
  const { calls, results, roundCounts } = await run(2, 1_000);

  assert.equal(
    calls.filter((call) => call.startsWith('same')).join(),
    'same release,same current,same current,same release',
  );
  assert.deepEqual(roundCounts, [[2], [2, 2]]);
  assert.deepEqual(
    results.map(({ passes }) => regressions(passes)),
    [[], ['timeMs']],
  );
});

test('a slow machine runs fewer rounds, but always the repeat', async () => {
  assert.deepEqual((await run(3, 13)).roundCounts, [[2], [2, 2]]);
  assert.deepEqual((await run(3, 1)).roundCounts, [[1], [1, 1]]);
});
