/**
 * A run's own `start_within`: the time from when it falls due to its first attempt, wherever it waits. The expiry and its
 * timer follow from the run's row, so they move with the run's delay. Unlike the job's start deadline, no wait extends it.
 */
import { settleTimeOf, shiftOf } from './pending-jump.ts';
import type { PendingJump, Run, RunRequest, RunRow } from './run-row.ts';

/** The reason with which such a run is missed. */
export const EXPIRED = 'expired';

type Expiring = RunRequest & Pick<Run, 'hasStarted'> & Partial<Pick<RunRow, 'phase' | 'finishedMs'>>;

/** Behind a concurrency key, `beginsMs` is the time of the run's turn. A retry may line up before its creation. */
export function expiryStartOf({ expiryFromMs, phase, line, beginsMs, linedUpMs, createdMs }: Expiring): number {
  return expiryFromMs ?? Math.max(createdMs, (line === undefined || phase === 'delayed' ? beginsMs : linedUpMs) ?? 0);
}

/** Returns undefined if the run has no `start_within`, or an attempt is known to have started. */
export function expiryOf(run: Expiring, nowMs: number): number | undefined {
  const endMs = unshiftedExpiryOf(run);
  return endMs === undefined ? undefined : endMs + (expiryShiftOf(run, nowMs) ?? 0);
}

/** The timer fires early to settle a pending clock jump. */
export function expiryTimerOf(run: Expiring): number | undefined {
  const endMs = unshiftedExpiryOf(run);
  return endMs === undefined || run.expiryJump === undefined ? endMs : Math.min(endMs, settleTimeOf(run.expiryJump));
}

/** Call when a run's `start_within` begins, with the clock jump that is pending, if any. */
export function withExpiryJump<Row extends Expiring>(run: Row, jump: PendingJump | undefined): Row {
  if (jump !== undefined && unshiftedExpiryOf(run) !== undefined) return { ...run, expiryJump: jump };
  if (run.expiryJump === undefined) return run;
  const { expiryJump: _expiryJump, ...settled } = run;
  return settled as Row;
}

/** Returns undefined if the run has no pending clock jump, or it is too early to settle it. */
export function withSettledExpiry(run: RunRow, nowMs: number): RunRow | undefined {
  const shiftMs = expiryShiftOf(run, nowMs);
  if (shiftMs === undefined) return undefined;
  return withExpiryJump({ ...run, expiryFromMs: expiryStartOf(run) + shiftMs }, undefined);
}

function expiryShiftOf(run: Expiring, nowMs: number): number | undefined {
  const endMs = run.expiryJump && unshiftedExpiryOf(run);
  return run.expiryJump === undefined || endMs === undefined ? undefined : shiftOf(run.expiryJump, endMs, nowMs);
}

function unshiftedExpiryOf(run: Expiring): number | undefined {
  const withinMs = run.options?.startWithinMs;
  return withinMs === undefined || run.hasStarted === true ? undefined : expiryStartOf(run) + withinMs;
}

/** Whether the run must not start any more. For an attempt that is assigned already, its node decides. */
export function isStale(run: Expiring, nowMs: number): boolean {
  return (
    (expiryOf(run, nowMs) ?? Number.POSITIVE_INFINITY) <= nowMs &&
    run.phase !== 'running' &&
    run.finishedMs === undefined
  );
}

/** Such a run was useless by its own terms, so it is no failure, and its work is not owed. */
export function hasExpired(run: RunRow): boolean {
  return run.phase === 'missed' && run.reason === EXPIRED;
}
