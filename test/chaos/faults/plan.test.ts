import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FAULT_KINDS, planFaults } from './plan.ts';

const MINUTE_MS = 60_000;

test('the fault plan is determined by the seed', () => {
  const options = { seed: 7, loadMs: 5 * MINUTE_MS, kinds: FAULT_KINDS };

  assert.deepEqual(planFaults(options), planFaults(options));
  assert.notDeepEqual(planFaults(options), planFaults({ ...options, seed: 8 }));
});

test('every planned fault has a minimum duration and ends before the load does', () => {
  for (let seed = 0; seed < 200; seed += 1) {
    const loadMs = (1 + (seed % 15)) * MINUTE_MS;

    for (const { atMs, durationMs, draw } of planFaults({ seed, loadMs, kinds: FAULT_KINDS })) {
      assert.ok(atMs >= 1_000 && durationMs >= 200 && atMs + durationMs <= loadMs, `seed ${seed}`);
      assert.ok(draw >= 0 && draw < 1);
    }
  }
});

test('a 15-minute plan includes every kind of fault at least three times', () => {
  for (let seed = 0; seed < 20; seed += 1) {
    const plan = planFaults({ seed, loadMs: 15 * MINUTE_MS, kinds: FAULT_KINDS });

    for (const kind of FAULT_KINDS) {
      assert.ok(plan.filter((fault) => fault.kind === kind).length >= 3, `seed ${seed}: ${kind}`);
    }
  }
});

test('NATS outages last up to a minute in a long run, and seconds in a short one', () => {
  const longest = (loadMs: number): number => {
    const plans = Array.from({ length: 50 }, (_unused, seed) => planFaults({ seed, loadMs, kinds: ['nats-kill'] }));
    return Math.max(...plans.flat().map(({ durationMs }) => durationMs));
  };

  assert.ok(longest(15 * MINUTE_MS) > 50_000);
  assert.ok(longest(MINUTE_MS) <= 12_000);
});
