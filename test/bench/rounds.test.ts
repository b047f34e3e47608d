import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Figure } from '../../bench/figure.ts';
import { Rounds } from '../../bench/rounds.ts';

test('the median of two rounds is their mean, not the better round', () => {
  const rounds = roundsOf({
    own: [
      { perSecond: 300, p50Ms: 2 },
      { perSecond: 100, p50Ms: 6 },
    ],
  });
  assert.deepEqual(rounds.medians()[0]?.measures, { perSecond: 200, p50Ms: 4 });
});

test('the median of three rounds is the middle round by throughput', () => {
  const own = [
    { perSecond: 900, p50Ms: 1 },
    { perSecond: 100, p50Ms: 2 },
    { perSecond: 200, p50Ms: 7 },
  ];
  assert.deepEqual(roundsOf({ own }).medians()[0]?.measures, { perSecond: 200, p50Ms: 7 });
});

test('rounds with the same throughput are ranked by CPU time', () => {
  const idle = [30, 90, 40].map((nodeCpuUs) => ({ perSecond: 1, nodeCpuUs }));
  assert.equal(roundsOf({ idle }).medians()[0]?.measures.nodeCpuUs, 40);
});

test('rounds without a throughput are ranked by lateness', () => {
  const burst = [30, 90, 40].map((latenessMs) => ({ latenessMs }));
  assert.deepEqual(roundsOf({ burst }).medians()[0]?.measures, { latenessMs: 40 });
});

test('over two benchmark rounds, the throughput ratio of two systems is the mean of the per-round ratios', () => {
  const rounds = roundsOf({
    own: [{ perSecond: 600 }, { perSecond: 100 }],
    other: [{ perSecond: 100 }, { perSecond: 50 }],
  });
  assert.equal(rounds.share('share', 'own', 'other').measures.sharePercent, 400);
});

function roundsOf(measured: Readonly<Record<string, readonly Figure['measures'][]>>): Rounds {
  const rounds = new Rounds('benchmark');
  for (const [label, all] of Object.entries(measured)) for (const measures of all) rounds.add(label, measures);
  return rounds;
}
