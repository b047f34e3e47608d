import assert from 'node:assert/strict';
import { fitScalability, throughput } from '../../../bench/study/scalability.ts';
import { fc } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';

test('the Universal Scalability Law fit reproduces the coefficients of a published benchmark', () => {
  // A Sun SPARCcenter 2000 in SPEC SDM91, from Neil J. Gunther, Guerrilla Capacity Planning (2007). The coefficients are
  // those that Stefan Möding's R package usl documents for it.
  const clients = [1, 18, 36, 72, 108, 144, 216];
  const throughputs = [64.9, 995.9, 1_652.4, 1_853.2, 1_828.9, 1_775.0, 1_702.2];

  const model = fitScalability(clients.map((n, index) => ({ n, perSecond: throughputs[index] ?? 0 })));

  assert.equal(model?.alpha.toFixed(7), '0.0277285');
  assert.equal(model?.beta.toFixed(7), '0.0001044');
  assert.equal(model?.lambda.toFixed(3), '89.995');
  assert.equal(model?.peak?.toFixed(1), '96.5');
  assert.equal(model?.fit.toFixed(2), '0.99');
});

test('the scalability fit recovers known coefficients, including zeros, from noise-free data', {
  slow: true,
}, async () => {
  const coefficient = (max: number) => fc.oneof(fc.constant(0), fc.double({ min: max / 1_000, max, noNaN: true }));
  const knownCoefficients = fc.record({
    lambda: fc.double({ min: 0.1, max: 10_000, noNaN: true }),
    alpha: coefficient(0.9),
    beta: coefficient(0.1),
  });

  const recoversCoefficients = fc.property(knownCoefficients, (coefficients) => {
    const fitted = fitScalability([1, 2, 4, 8, 16, 32, 64].map((n) => ({ n, perSecond: throughput(coefficients, n) })));

    assert.ok(fitted !== undefined);
    assert.ok(Math.abs(fitted.lambda / coefficients.lambda - 1) < 1e-3, `λ ${fitted.lambda}`);
    assert.ok(Math.abs(fitted.alpha - coefficients.alpha) < 1e-3, `α ${fitted.alpha}`);
    assert.ok(Math.abs(fitted.beta - coefficients.beta) < 1e-4, `β ${fitted.beta}`);
  });
  await fc.assert(recoversCoefficients);
});

test('fitted coefficients are never negative, so superlinear throughput predicts no peak', () => {
  const model = fitScalability([1, 2, 3, 5, 8].map((n) => ({ n, perSecond: 10 * n ** 1.2 })));

  assert.deepEqual([model?.alpha, model?.beta, model?.peak], [0, 0, null]);
});

test('the scalability fit requires more than three distinct sizes', () => {
  const points = [1, 3, 5, 5].map((n) => ({ n, perSecond: 10 * n }));

  assert.equal(fitScalability(points), undefined);
});
