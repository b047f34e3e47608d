import { runLooseTimers } from '../base/system-clock.ts';
import type { Turns } from './system.ts';

/** Schedules turns (rounds of message delivery) with `setImmediate`, so that busy actors starve no I/O or timers. */
export const systemTurns: Turns = {
  schedule(run: () => void): void {
    setImmediate(takeTurn, run);
  },
};

function takeTurn(run: () => void): void {
  run();
  runLooseTimers();
}
