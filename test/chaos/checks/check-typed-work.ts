/** The rules for run types, a run's own policies, checkpoints, changing slots and conditional follow-ups. */
import { TOLERATED_SKEW_MS } from './check-fires.ts';
import type { Finding, Outcome, Rule } from './ledger.ts';

/** Long delays are read back and then skipped, so that no fault can blur them. */
export const BACKOFF_MS = 36_000_000;
export const JITTER = 0.5;
export const EXACT_MS = 7_200_000;
export const DELAY_TOLERANCE_MS = 300_000;
export const START_WITHIN_MS = 1_000;
/** Longer than any fault, and shorter than an exact delay. */
export const EXPIRES_IN_MS = EXACT_MS / 2;
/** One second to reach the worker, and the validity of a response. */
const LATE_START_MS = 16_000;

export interface TypedHistory {
  readonly items: TypedItem[];
  readonly attempts: TypedAttempt[];
  /** By ID, once they have finished. */
  readonly runs: Record<string, TypedRun>;
  readonly delays: RetryDelay[];
  readonly keptFailures: string[];
}

export interface TypedItem {
  readonly tag: string;
  readonly type?: string | undefined;
  /** A fingerprint. */
  readonly payload: string;
  readonly hasOwnRetry: boolean;
  readonly hasExpiry: boolean;
  readonly hasExpiresIn?: boolean;
  /** For a follow-up with `only_if`: the tags of its batch. */
  readonly after?: readonly string[];
  isSkipped?: boolean;
  outcome: Outcome;
  answeredMs: number;
  run?: string | undefined;
}

/** An attempt as its handler saw it. */
export interface TypedAttempt {
  readonly tag: string;
  readonly run: string;
  readonly attempt: number;
  readonly fence: number;
  readonly type?: string | undefined;
  readonly payload: string;
  readonly retriesUsed: number | null;
  readonly checkpoint?: number | undefined;
  readonly startMs: number;
  /** Its worker's types and slots, and its running attempts including this one. */
  readonly worker: { readonly types?: readonly string[] | undefined; readonly slots: number; readonly running: number };
  /** The values grow throughout the history. */
  readonly saves: { readonly value: number; isAcknowledged: boolean }[];
  hasSucceeded: boolean;
}

export interface TypedRun {
  readonly state: string;
  readonly reason: string;
  readonly executions: readonly Execution[];
}

interface Execution {
  readonly attempt: number;
  readonly reason: string;
  readonly reason_code?: string | undefined;
}

/** From when a handler got an attempt that it failed, to the run's `next_try_at`. */
export interface RetryDelay {
  readonly run: string;
  readonly attempt: number;
  readonly isExact: boolean;
  readonly delayMs: number;
}

type Breach = readonly [Rule, string];

export function* checkTypedWork(history: TypedHistory, wasClockWrong: boolean): Iterable<Finding> {
  const breaches: Breach[] = [];
  for (const item of history.items) {
    const attempts = history.attempts.filter(({ tag }) => tag === item.tag);
    const found = [
      ...checkItem(item, attempts, history),
      ...checkExpiry(item, attempts, history, wasClockWrong),
      ...attempts.flatMap((attempt) => [
        ...checkAttempt(item, attempt, history),
        ...checkResumption(attempt, attempts),
      ]),
    ];
    breaches.push(...found.map(([rule, text]): Breach => [rule, `${item.tag} ${text}`]));
  }
  for (const [rule, text] of breaches) yield { rule, text, circumstances: [] };
}

export function isExpired(run: TypedRun | undefined): boolean {
  return run?.state === 'missed' && run.reason === 'expired';
}

function isPlannedFailure({ reason }: Execution): boolean {
  return reason === 'backoff' || reason === 'exact';
}

function* checkItem(item: TypedItem, attempts: readonly TypedAttempt[], history: TypedHistory): Iterable<Breach> {
  const { items, runs } = history;
  const isOwed =
    item.outcome === 'accepted' && !((item.hasExpiry || item.hasExpiresIn) && isExpired(runs[item.run ?? '']));
  if (isOwed && !attempts.some(({ hasSucceeded }) => hasSucceeded)) yield ['accounted', 'was accepted, but never done'];
  if (item.outcome === 'refused' && attempts.length > 0) yield ['refusal', 'was refused, but ran'];
  if (item.after === undefined) return;
  const batch = items.filter(({ tag }) => item.after?.includes(tag));
  if (batch.some(({ outcome }) => outcome === 'unknown')) return;
  const hasSucceeded = batch.every(({ run = '' }) => runs[run]?.state === 'succeeded');
  if (!hasSucceeded && attempts.length > 0) yield ['follow-up', 'ran, although its batch did not succeed'];
  if (hasSucceeded && item.isSkipped) yield ['follow-up', 'was skipped, although its batch succeeded'];
}

function* checkExpiry(
  { hasExpiry, hasExpiresIn, run = '', answeredMs }: TypedItem,
  attempts: readonly TypedAttempt[],
  { runs, keptFailures }: TypedHistory,
  wasClockWrong: boolean,
): Iterable<Breach> {
  if (isExpired(runs[run]) && attempts.length > 0 && !hasExpiresIn) yield ['expiry', 'expired, but reached a handler'];
  const postponed = hasExpiresIn ? runs[run]?.executions.find(({ reason }) => reason === 'exact') : undefined;
  if (postponed !== undefined && attempts.some(({ attempt }) => attempt > postponed.attempt))
    yield ['expiry', 'was retried, although the retry was due after the end of its expires_in'];
  if (isExpired(runs[run]) && keptFailures.includes(run)) yield ['expiry', 'expired, but was kept as a failure'];
  const first = attempts.find((one) => one.run === run && one.attempt === 1);
  const lateMs = Math.round((first?.startMs ?? 0) - answeredMs - START_WITHIN_MS);
  if (hasExpiry && lateMs > LATE_START_MS + (wasClockWrong ? TOLERATED_SKEW_MS : 0))
    yield ['expiry', `started at least ${lateMs} ms after its expiry`];
}

function* checkAttempt(item: TypedItem, seen: TypedAttempt, { runs, delays }: TypedHistory): Iterable<Breach> {
  const { run, attempt, type, retriesUsed, worker } = seen;
  if (type !== item.type) yield ['types', `has the type ${item.type}, but arrived with ${type}`];
  if (worker.types?.includes(type ?? '') === false) yield ['types', `reached a worker for ${worker.types}`];
  if (seen.payload !== item.payload) yield ['payload', `was sent as ${item.payload}, but arrived as ${seen.payload}`];
  if (worker.running > worker.slots) yield ['slots', `was one of ${worker.running} attempts in ${worker.slots} slots`];

  const executions = runs[run]?.executions;
  if (executions === undefined) return;
  // A hand-back uses no retry. Whether a lost attempt does depends on how many were lost together.
  const earlier = executions.filter((one) => one.attempt < attempt && one.reason_code !== 'node-stopped');
  const failures = earlier.filter(isPlannedFailure).length;
  if (retriesUsed === null || retriesUsed < failures || retriesUsed > earlier.length)
    yield ['retry', `had used ${retriesUsed} retries after ${earlier.length} attempts, of which ${failures} failed`];

  if (!item.hasOwnRetry || !executions.some((one) => one.attempt === attempt && isPlannedFailure(one))) return;
  const { isExact = false, delayMs = 0 } = delays.find((one) => one.run === run && one.attempt === attempt) ?? {};
  const [minMs, maxMs] = isExact ? [EXACT_MS, EXACT_MS] : [BACKOFF_MS * (1 - JITTER), BACKOFF_MS];
  if (delayMs < minMs - DELAY_TOLERANCE_MS || delayMs > maxMs + DELAY_TOLERANCE_MS)
    yield ['retry', `had a delay of ${delayMs} ms after attempt ${attempt}, instead of ${minMs} to ${maxMs}`];
}

/** `attempts` includes those of manual retries, which resume too. */
function* checkResumption({ fence, checkpoint }: TypedAttempt, attempts: readonly TypedAttempt[]): Iterable<Breach> {
  const saves = attempts.filter((earlier) => earlier.fence < fence).flatMap((earlier) => earlier.saves);
  const durable = Math.max(0, ...saves.filter(({ isAcknowledged }) => isAcknowledged).map(({ value }) => value));
  if ((checkpoint ?? 0) < durable)
    yield ['checkpoint', `resumed from ${checkpoint}, after ${durable} was acknowledged`];
  if (checkpoint !== undefined && !saves.some(({ value }) => value === checkpoint))
    yield ['checkpoint', `resumed from ${checkpoint}, which no earlier attempt saved`];
}
