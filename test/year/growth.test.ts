import assert from 'node:assert/strict';
import { test } from 'node:test';
import { growthProblems } from './growth.ts';

test('slow leaks are reported, but the warm-up, noise and longer IDs are not', () => {
  const sizesOn = (day: number) => ({
    'monthly rows': 400 + Math.floor(day / 30),
    'swelling bytes': 1_000 + 10 * day,
    ...(day > 200 && { 'late rows': day - 200 }),
    ...(day > 250 && { 's1/reserve bytes': 48 * 2 ** 20, 's2/reserve bytes': 49 * 2 ** 20 }),
    's1/output bytes': 256_000 * day,
    'retained rows': Math.min(day, 40),
    'noisy rows': 15 + (day % 11),
    'numbered bytes': 20_000 + day,
    's1/state bytes': 100_000 * (day % 100),
  });
  const samples = Array.from({ length: 53 }, (_, week) => ({ day: 7 * week, sizes: sizesOn(7 * week) }));

  const names = growthProblems(samples).map((problem) => problem.split(' ')[0]);

  assert.deepEqual(names, ['monthly', 'swelling', 's1/output', 'late', 's2/reserve']);
});

test('statistics may grow only until their pages are dropped', () => {
  const problemsWith = (pagesMax: number) =>
    growthProblems(
      Array.from({ length: 105 }, (_, week) => ({
        day: 7 * week,
        sizes: { 'statistics rows': 14 * Math.min(pagesMax, Math.ceil((7 * week) / 50)) },
      })),
    );

  assert.deepEqual(problemsWith(10), []);
  assert.equal(problemsWith(Infinity).length, 1);
});
