/** A cluster-wide concurrency limit, such as for database connections. Each running run holds some of its units. */
import type { Job } from '../job.ts';
import { freeAtMs, type Rate, rateAllows, type StartCounts, withStarts, writeRate } from './rate-limit.ts';

export interface SharedLimit {
  readonly name: string;
  readonly units: number;
  /** Units held by running runs. May exceed `units` for a while after the limit is lowered. */
  readonly used: number;
  /** Limits how many units may be acquired per period, regardless of releases. */
  readonly rate?: Rate;
  /** Recent acquisitions, for enforcing `rate`. */
  readonly started?: StartCounts;
}

/** A partial update: absent properties are left unchanged. */
export interface LimitChange {
  readonly name: string;
  /** Null deletes the limit. */
  readonly units?: number | null;
  /** Null removes the rate limit. */
  readonly rate?: Rate | null;
}

export type Units = NonNullable<Job['limits']>;

/** Whether the limits let a run start. `attempts` is the number of nodes it starts on, or 0 if that is unknown. */
export function hasUnits(limits: readonly SharedLimit[], wanted: Units | null, nowMs: number, attempts = 1): boolean {
  return wanted === null || (hasFreeUnits(limits, wanted) && ratesAllow(limits, wanted, nowMs, attempts));
}

/** Checks only the units, not the rate limits. */
export function hasFreeUnits(limits: readonly SharedLimit[], wanted: Units): boolean {
  return limits.every(({ name, units, used }) => used + (unitsOf(wanted, name) ?? Number.NEGATIVE_INFINITY) <= units);
}

/** Checks only the rate limits, as for the retry of a run that already holds its units. */
export function ratesAllow(limits: readonly SharedLimit[], wanted: Units | null, nowMs: number, attempts = 1): boolean {
  return (
    wanted === null || limits.every((limit) => rateAllows(limit, unitsOf(wanted, limit.name) ?? 0, nowMs, attempts))
  );
}

/** Returns when the rate limits will allow the attempts, or Infinity if no rate limit is delaying them. */
export function ratesAllowAtMs(limits: readonly SharedLimit[], wanted: Units, nowMs: number, attempts = 1): number {
  const times = limits.map((limit) => freeAtMs(limit, unitsOf(wanted, limit.name) ?? 0, nowMs, attempts));
  const atMs = Math.max(...times, nowMs);
  return atMs > nowMs ? atMs : Number.POSITIVE_INFINITY;
}

/** Counts starting attempts against the rate limits. */
export function withAttemptsStarted(
  limits: readonly SharedLimit[],
  units: Units,
  nowMs: number,
  attempts = 1,
): readonly SharedLimit[] {
  return limits.map((limit) => withStarts(limit, attempts * (unitsOf(units, limit.name) ?? 0), nowMs));
}

/** Returns the limits after a run has started: its units are acquired and counted against the rate limits. */
export function withRunStarted(
  limits: readonly SharedLimit[],
  units: Units,
  nowMs: number,
  attempts: number,
): readonly SharedLimit[] {
  return withAttemptsStarted(withUnitsAcquired(limits, units), units, nowMs, attempts);
}

/** Returns the first limit that can never satisfy the run, or undefined if the run only needs to wait. */
export function limitTooSmall(limits: readonly SharedLimit[], wanted: Units | null): SharedLimit | undefined {
  const most = ({ units, rate }: SharedLimit) => Math.min(units, rate?.count ?? units);
  return wanted === null ? undefined : limits.find((limit) => (unitsOf(wanted, limit.name) ?? 0) > most(limit));
}

/** Warns, when a job is saved, that it needs more units than a limit can ever provide. */
export function limitWarnings(limits: readonly SharedLimit[], wanted: Units): readonly string[] {
  const limit = limitTooSmall(limits, wanted);
  // A limit of 0 blocks its jobs deliberately.
  if (limit === undefined || limit.units === 0) return [];
  const { name, units, rate } = limit;
  const isSlow = rate !== undefined && rate.count < units;
  const most = isSlow ? `the limit gives ${writeRate(rate)}` : `the limit has ${units} in all`;
  return [`limits.${name}: the job can never run: it needs ${unitsOf(wanted, name)} units, and ${most}`];
}

function unitsOf(units: Units, name: string): number | undefined {
  return Object.hasOwn(units, name) ? units[name] : undefined;
}

/** Returns an error message if the job refers to a limit that does not exist. */
export function unknownLimit(limits: readonly SharedLimit[], wanted: Units | null): string | undefined {
  const name = Object.keys(wanted ?? {}).find((candidate) => !limits.some((limit) => limit.name === candidate));
  return name && `limits.${name}: there is no such limit: carillon limit set ${name} <units> makes one`;
}

/** Acquires the units, or releases them if `sign` is -1. */
export function withUnitsAcquired<Limit extends Omit<SharedLimit, 'units'>>(
  limits: readonly Limit[],
  units: Units,
  sign: 1 | -1 = 1,
): readonly Limit[] {
  return limits.map((limit) => ({ ...limit, used: limit.used + sign * (unitsOf(units, limit.name) ?? 0) }));
}
