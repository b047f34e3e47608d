import { runLooseTimers } from '../base/system-clock.ts';
import type { Turns } from './system.ts';

/** Schedules turns with `setImmediate`, so that a busy actor system starves neither I/O nor timers. */
export const systemTurns: Turns = {
  schedule(run: () => void): void {
    setImmediate(takeTurn, run);
  },
};

function takeTurn(run: () => void): void {
  run();
  runLooseTimers();
}
