/** Waits that tell a hang from a slow machine. */
import { setTimeout as pause } from 'node:timers/promises';

/** Several times the longest fault plus a worker's lease. */
export const STALL_MS_MAX = 180_000;

/** Polls until the probe returns true. A string describes the progress, and each new one restarts the timeout. */
export async function until(description: string, probe: () => Promise<boolean | string>): Promise<void> {
  const seen = new Set<boolean | string>();
  let progressMs = performance.now();
  for (let state = await probe(); state !== true; state = await probe()) {
    if (!seen.has(state)) progressMs = performance.now();
    seen.add(state);
    if (performance.now() - progressMs > STALL_MS_MAX)
      throw new Error(`no progress for ${STALL_MS_MAX / 1_000} s while waiting until ${description} ${state || ''}`);
    await pause(250);
  }
}
