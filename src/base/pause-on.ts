import type { Clock } from './time.ts';

/** Sleeps on the given clock, which is virtual in tests and in the simulator. */
export function pauseOn(clock: Pick<Clock, 'after'>, delayMs: number): Promise<void> {
  return new Promise((resolve) => void clock.after(delayMs, resolve));
}
