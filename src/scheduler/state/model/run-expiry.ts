/**
 * A run's own `start_within` and `expires_in`: the time from when it falls due to its first attempt, and to any attempt,
 * wherever it waits. The expiry and its timer follow from the run's row, so they move with the run's delay. Unlike the
 * job's start deadline, no wait extends it.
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

/** Returns the time from which no further attempt may start, if there is one. */
export function expiryOf(run: Expiring, nowMs: number): number | undefined {
  const endMs = unshiftedExpiryOf(run);
  return endMs === undefined ? undefined : endMs + (expiryShiftOf(run, nowMs) ?? 0);
}

/** Whether `expires_in` rules out an attempt at `atMs`. */
export function isTooLate(run: Expiring, atMs: number, nowMs = atMs): boolean {
  return run.options?.expiresInMs !== undefined && (expiryOf(run, nowMs) as number) <= atMs;
}

/** The timer fires early to settle a pending clock jump. During an attempt, that is its only purpose. */
export function expiryTimerOf(run: Expiring): number | undefined {
  if (run.phase === 'running' && (run.expiryJump === undefined || run.options?.expiresInMs === undefined))
    return undefined;
  const endMs = unshiftedExpiryOf(run);
  return endMs === undefined || run.expiryJump === undefined ? endMs : Math.min(endMs, settleTimeOf(run.expiryJump));
}

/** Call when the time until a run's expiry begins, with the clock jump that is pending, if any. */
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
  const firstMs = run.hasStarted === true ? undefined : run.options?.startWithinMs;
  const anyMs = run.options?.expiresInMs ?? firstMs;
  return anyMs === undefined ? undefined : expiryStartOf(run) + Math.min(anyMs, firstMs ?? anyMs);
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
