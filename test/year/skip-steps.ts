/** Preloaded into each node: the steps of the wall clock count as idle time, or each day would wait a minute as a clock jump. */
import { SystemClock } from '../../src/base/system-clock.ts';

/** As of the last reading, so that a step cannot come between the two. */
let skippedMs = 0;

Object.assign(SystemClock.prototype, {
  now(): number {
    const nowMs = Date.now();
    skippedMs = nowMs - performance.now();
    return nowMs;
  },
  skippedMs: (): number => skippedMs,
});
