/** Runs a background service's rounds one after another. */
import type { Clock, Timer } from '../base/clock.ts';

interface Rounds {
  readonly clock: Pick<Clock, 'after'>;
  /** The next round repeats whatever has failed. */
  readonly round: () => Promise<unknown>;
  /** Called before each wait. */
  readonly intervalMs: () => number;
}

const SLACK_MS = 500;

/** Returns a function that stops them. */
export function startRounds({ clock, round, intervalMs }: Rounds): () => void {
  let timer: Timer | undefined;
  let isStopped = false;
  const wait = (): void => {
    if (!isStopped) timer = clock.after(intervalMs(), () => void round().then(wait, wait), SLACK_MS);
  };
  wait();
  return () => {
    isStopped = true;
    timer?.cancel();
  };
}

/** A survey refreshes the job index, so its interval grows with the number of jobs. */
export function surveyIntervalMs(jobs: number): number {
  return Math.min(60_000, Math.max(5_000, 5 * jobs));
}
