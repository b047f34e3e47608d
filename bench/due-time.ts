/** Chooses the scheduled time of a burst, which must be known before its jobs are saved. */

/** Saving took longer than allowed, so the trial is void. */
export class DueTooEarly extends Error {}

/** The system is idle for at least this long before a burst. */
export const QUIET_MS = 2_000;
const TRIES_MAX = 3;

/** Returns the scheduled time once everything is saved. */
export async function saveAhead(
  allowedMs: number,
  save: (dueMs: number) => Promise<unknown>,
  startMs = Date.now(),
): Promise<number> {
  const dueMs = 1_000 * Math.ceil((startMs + allowedMs + QUIET_MS) / 1_000);
  await save(dueMs);
  const excessMs = Date.now() + QUIET_MS - dueMs;
  if (excessMs > 0) throw new DueTooEarly(`saving the burst took ${excessMs} ms too long`);
  return dueMs;
}

/** Repeats a void trial. The trial starts a fresh system, and multiplies its time for saving by `slack`. */
export async function repeatIfVoid<Result>(trial: (slack: number) => Promise<Result>): Promise<Result> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await trial(tries);
    } catch (error) {
      if (!(error instanceof DueTooEarly) || tries === TRIES_MAX) throw error;
    }
  }
}
