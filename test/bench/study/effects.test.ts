import assert from 'node:assert/strict';
import { test } from 'node:test';
import { analyse, type Effects, effects, type MeasuredRun } from '../../../bench/study/effects.ts';
import { cells, FACTORS, MIRRORED_RUNS, RUNS, type Sign } from '../../../bench/study/factorial.ts';
import { fc } from '../../helpers/seed.ts';

const TITLES = Object.values(FACTORS).map(({ title }) => title);

test("computed effects and errors match the memory-cache example in Jain's performance analysis textbook (chapter 18)", () => {
  const result = analyse([
    run({ memory: -1, cache: -1 }, [15, 18, 12]),
    run({ memory: 1, cache: -1 }, [45, 48, 51]),
    run({ memory: -1, cache: 1 }, [25, 28, 19]),
    run({ memory: 1, cache: 1 }, [75, 75, 81]),
  ]);

  assert.equal(result.mean, 41);
  assert.deepEqual(differences(result), { memory: 2 * 21.5, cache: 2 * 9.5, 'memory × cache': 2 * 5 });
  assertClose(result.errorShare, 102 / 7_032);
  // Eight degrees of freedom, for which tables of the t distribution say 2.306.
  const halfWidth = 2 * 2.306 * Math.sqrt(102 / 8 / 12);
  assertClose(result.effects[0]?.interval?.low, 43 - halfWidth, 1e-3);
  assertClose(result.effects[0]?.interval?.high, 43 + halfWidth, 1e-3);
});

test("the variation explained by each factor matches the workstation example in Jain's performance analysis textbook (chapter 17)", () => {
  const responses = [14, 22, 10, 34, 46, 58, 50, 86];
  const result = analyse(
    responses.map((response, index) =>
      run({ memory: index & 1 ? 1 : -1, cache: index & 2 ? 1 : -1, processors: index & 4 ? 1 : -1 }, [response]),
    ),
  );

  const percents = result.effects.map(({ terms, share }) => [terms.join(), Math.round(100 * share)]);
  assert.deepEqual(Object.fromEntries(percents), {
    memory: 18,
    cache: 4,
    processors: 71,
    'memory × cache': 4,
    'memory × processors': 1,
    'cache × processors': 2,
  });
  assertClose(result.restShare, 8 / 4_512);
  assert.ok(result.effects.every(({ interval }) => interval === null));
});

test('main effects are confounded with interactions in the first eight runs, but not in all sixteen', () => {
  const fullDesign = effects(new Map(cells().map(({ name }) => [name, [1]])));
  const halfDesign = effects(new Map(RUNS.map(({ name }) => [name, [1]])));

  assert.deepEqual(
    fullDesign?.effects.slice(0, 6).map(({ terms }) => terms),
    TITLES.map((title) => [title]),
  );
  assert.deepEqual(fullDesign?.effects.slice(6).flatMap(({ terms }) => terms).length, 15);
  assert.ok(
    halfDesign?.effects.find(({ terms }) => terms[0] === 'servers')?.terms.includes('on-demand jobs × CPU limit'),
  );
  assert.equal(effects(new Map(RUNS.slice(1).map(({ name }) => [name, [1]]))), undefined);
});

test('known effects are recovered from noise-free responses, with any number of repetitions', async () => {
  const knownEffects = fc.record({
    mean: fc.integer({ min: -1_000, max: 1_000 }),
    changes: fc.array(fc.integer({ min: -100, max: 100 }), { minLength: 6, maxLength: 6 }),
    pair: fc.integer({ min: -100, max: 100 }),
    repetitions: fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 16, maxLength: 16 }),
  });
  const recoversEffects = fc.property(knownEffects, ({ mean, changes, pair, repetitions }) => {
    const responses = new Map(
      [...RUNS, ...MIRRORED_RUNS].map(({ name, signs }, index) => {
        const mainEffects = Object.values(signs).reduce(
          (sum: number, sign, factor) => sum + (sign * (changes[factor] ?? 0)) / 2,
          0,
        );
        const response = mean + mainEffects + (signs.servers * signs.agents * pair) / 2;
        return [name, Array<number>(repetitions[index] ?? 1).fill(response)];
      }),
    );

    const result = effects(responses);

    assert.ok(result !== undefined);
    assertClose(result.mean, mean);
    for (const [factor, change] of changes.entries()) assertClose(result.effects[factor]?.difference, change);
    assertClose(result.effects.find(({ terms }) => terms.includes('servers × agents'))?.difference, pair);
    assertClose(result.restShare + result.errorShare, 0);
  });

  await fc.assert(recoversEffects);
});

test('confidence intervals are estimated from the repeated runs', () => {
  const once = new Map(cells().map(({ name }, index) => [name, [index]]));
  const twice = new Map([...once, ['run-3', [1, 3]]]);

  assert.ok(effects(once)?.effects.every(({ interval }) => interval === null));
  const [effect] = effects(twice)?.effects ?? [];
  // t is 12.706 for one degree of freedom. Fifteen of the means have a variance of 2, and one has half of that.
  const halfWidth = 12.706 * 2 * Math.sqrt((2 * 15.5) / 16 ** 2);
  assertClose((effect?.interval?.high ?? 0) - (effect?.difference ?? 0), halfWidth, 1e-3);
});

function run(signs: Readonly<Record<string, Sign>>, responses: readonly number[]): MeasuredRun {
  return { signs, responses };
}

function differences(result: Effects): Record<string, number> {
  return Object.fromEntries(result.effects.map(({ terms, difference }) => [terms.join(), difference]));
}

function assertClose(actual: number | undefined, expected: number, tolerance = 1e-9): void {
  assert.ok(
    actual !== undefined && Math.abs(actual - expected) <= tolerance * Math.max(1, Math.abs(expected)),
    `${actual} instead of ${expected}`,
  );
}
