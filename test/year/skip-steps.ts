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

const HOUR_MS = 3_600_000;
/** Less than a day of the stepped clock. */
const SHORT_HOUR_MS = 500;
const { setInterval } = globalThis;

// Old output files are deleted hourly, and the whole test takes less than a real hour.
Object.assign(globalThis, {
  setInterval: (callback: () => void, ms: number, ...rest: []) =>
    setInterval(callback, ms === HOUR_MS ? SHORT_HOUR_MS : ms, ...rest),
});
