import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  freeAtMs,
  parseRate,
  type Rate,
  rateAllows,
  type StartCounts,
  withStarts,
  writeRate,
} from '../../../src/jobs/placement/rate-limit.ts';
import { fc } from '../../helpers/seed.ts';

test('rate limits are parsed from common spellings and normalised', () => {
  const parsed = [
    '100/minute',
    '100/min',
    '5 / second',
    '9/H',
    '10/30s',
    '0/minute',
    '5/2d',
    '5',
    'a/minute',
    '5/',
  ].map(parseRate);

  assert.deepEqual(
    parsed.map((rate) => rate && writeRate(rate)),
    ['100/minute', '100/minute', '5/second', '9/hour', '10/30s', undefined, undefined, undefined, undefined, undefined],
  );
});

test('no window exceeds the rate limit, and a throttled start is allowed at the predicted time', async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 9 }),
      fc.constantFrom(1_000, 60_000),
      fc.array(fc.tuple(fc.integer({ min: 0, max: 20_000 }), fc.integer({ min: 1, max: 3 })), { maxLength: 80 }),
      (count, perMs, steps) => {
        let limit: { readonly rate: Rate; readonly started?: StartCounts } = { rate: { count, perMs } };
        const starts: (readonly [number, number])[] = [];
        let nowMs = 1_795_608_000_123;
        for (const [waitMs, requested] of steps) {
          nowMs += waitMs;
          const atMs = freeAtMs(limit, requested, nowMs);
          assert.equal(atMs === Number.POSITIVE_INFINITY, requested > count);
          if (requested > count) continue;
          assert.ok(atMs <= nowMs + 1.1 * perMs);
          assert.equal(rateAllows(limit, requested, Math.max(atMs, nowMs)), true);
          if (!rateAllows(limit, requested, nowMs)) continue;
          limit = withStarts(limit, requested, nowMs);
          starts.push([nowMs, requested]);
          const inWindow = starts
            .filter(([startMs]) => startMs > nowMs - perMs)
            .reduce((sum, [, units]) => sum + units, 0);
          assert.ok(inWindow <= count, `${inWindow} starts in one window`);
        }
      },
    ),
  );
});
