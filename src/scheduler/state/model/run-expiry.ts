/**
 * A run's own `start_within`: the time from when it falls due to its first attempt, wherever it waits. The expiry and its
 * timer follow from the run's row, so they move with the run's delay. Unlike the job's start deadline, nothing extends it.
 */
import type { Run, RunRequest, RunRow } from './run-row.ts';

/** The reason with which such a run is missed. */
export const EXPIRED = 'expired';

type Expiring = RunRequest & Pick<Run, 'hasStarted'> & Partial<Pick<RunRow, 'phase' | 'finishedMs'>>;

/** Behind a concurrency key, `beginsMs` is the time of the run's turn. A retry may line up before its creation. */
export function expiryStartOf({ expiryFromMs, phase, line, beginsMs, linedUpMs, createdMs }: Expiring): number {
  return expiryFromMs ?? Math.max(createdMs, (line === undefined || phase === 'delayed' ? beginsMs : linedUpMs) ?? 0);
}

/** Returns undefined if the run has no `start_within`, or an attempt is known to have started. */
export function expiryOf(run: Expiring): number | undefined {
  const withinMs = run.options?.startWithinMs;
  return withinMs === undefined || run.hasStarted === true ? undefined : expiryStartOf(run) + withinMs;
}

/** Whether the run must not start any more. For an attempt that is assigned already, its node decides. */
export function isStale(run: Expiring, nowMs: number): boolean {
  return (
    (expiryOf(run) ?? Number.POSITIVE_INFINITY) <= nowMs && run.phase !== 'running' && run.finishedMs === undefined
  );
}

/** Such a run was useless by its own terms, so it is no failure, and its work is not owed. */
export function hasExpired(run: RunRow): boolean {
  return run.phase === 'missed' && run.reason === EXPIRED;
}
