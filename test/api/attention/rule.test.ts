import assert from 'node:assert/strict';
import { test } from 'node:test';
import { problemsOf } from '../../../src/api/problems/rule.ts';
import { MINUTE_MS } from '../../../src/base/time-units.ts';

test("a run that exceeds its job's own slower_than is slow, even if it is no slower than usual", () => {
  const limits = () => ({ usualMs: 600 * MINUTE_MS, blockingMs: 600 * MINUTE_MS });
  const circumstances = {
    nowMs: 90 * MINUTE_MS,
    isDisabled: false,
    isPaused: false,
    blocker: () => null,
    growth: () => 0,
  };
  const kindsWith = (ownLimitMs?: number): string[] => {
    const running = { run: 'r', sinceMs: 0, ownLimitMs, limits, hasCausedSkips: () => false };
    return problemsOf({ running }, circumstances).map(({ kind }) => kind);
  };

  assert.deepEqual([kindsWith(89 * MINUTE_MS), kindsWith(90 * MINUTE_MS), kindsWith()], [['slow-run'], [], []]);
});
