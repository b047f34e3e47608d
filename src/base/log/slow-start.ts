import type { Clock } from '../clock.ts';
import type { Log } from '../telemetry.ts';

export const SLOW_MS = 10_000;

interface Watcher {
  readonly clock: Clock;
  readonly log: Pick<Log, 'warn'>;
}

/** Logs a warning periodically until the returned function is called. `what` is a phrase such as `its log and state`. */
export function watchSlowStep({ clock, log }: Watcher, stage: 'start-up' | 'shutdown', what: string): () => void {
  const startedMs = clock.monotonic();
  const later = () =>
    clock.after(SLOW_MS, () => {
      const seconds = Math.round((clock.monotonic() - startedMs) / 1_000);
      log.warn(`${stage} is slow: still waiting for ${what} after ${seconds} s`);
      timer = later();
    });
  let timer = later();
  return () => timer.cancel();
}

/** For a start-up step that runs concurrently with the node's phases. */
export function warnIfSlow<Value>(watcher: Watcher, what: string, work: Promise<Value>): Promise<Value> {
  return work.finally(watchSlowStep(watcher, 'start-up', what));
}
