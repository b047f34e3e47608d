import type { Clock } from '../clock.ts';
import type { Log } from '../telemetry.ts';

export const SLOW_MS = 10_000;

/**
 * Awaits a start-up step and logs a warning periodically while it takes long. There is no timeout, since a busy machine
 * is slow but still makes progress. `what` is a phrase such as `its log and state`.
 */
export async function warnIfSlow<Value>(
  { clock, log }: { readonly clock: Clock; readonly log: Pick<Log, 'warn'> },
  what: string,
  work: Promise<Value>,
): Promise<Value> {
  const startedMs = clock.monotonic();
  const later = () =>
    clock.after(SLOW_MS, () => {
      const seconds = Math.round((clock.monotonic() - startedMs) / 1_000);
      log.warn(`start-up is slow: still waiting for ${what} after ${seconds} s`);
      timer = later();
    });
  let timer = later();
  try {
    return await work;
  } finally {
    timer.cancel();
  }
}
