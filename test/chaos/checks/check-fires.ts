/**
 * Checks that each scheduled time has exactly one outcome, and that every start has a recorded fire. A fire is the
 * history record of one scheduled time, or of a range of them.
 */
import type { Fire } from '../../helpers/fires.ts';
import type { ScheduledJob, Start } from '../workload/schedules.ts';

export interface FiresOfJob {
  readonly job: ScheduledJob;
  /** Oldest first. */
  readonly fires: readonly Fire[];
  readonly starts: readonly Start[];
  /** All scheduled times up to this one must be recorded. */
  readonly untilMs: number;
}

/** Returns one message per violation. */
export function checkFires({ job, fires, starts, untilMs }: FiresOfJob): readonly string[] {
  const violations: string[] = [];
  const report = (text: string): void => {
    violations.push(`${job.name}: ${text}`);
  };
  const ran = new Set<number>();
  let dueMs = job.firstMs;
  for (const fire of fires) {
    const { outcome, scheduled_at: scheduledAt, first = scheduledAt, last = scheduledAt, count = 1 } = fire;
    const [firstMs, lastMs] = [Date.parse(String(first)), Date.parse(String(last))];
    if (!OUTCOMES.has(outcome)) report(`a scheduled time without an outcome: ${JSON.stringify(fire)}`);
    if (firstMs > dueMs) report(`no record from ${iso(dueMs)} to ${iso(firstMs - job.everyMs)}`);
    if (firstMs < dueMs) report(`duplicate or out of order: ${JSON.stringify(fire)} where ${iso(dueMs)} is due`);
    if (lastMs !== firstMs + (count - 1) * job.everyMs) report(`a range with the wrong count: ${JSON.stringify(fire)}`);
    if (outcome === 'ran') ran.add(firstMs);
    dueMs = lastMs + job.everyMs;
  }
  if (dueMs <= untilMs) report(`no record from ${iso(dueMs)} to ${iso(untilMs)}`);
  const started = new Map<number, Start>();
  for (const start of starts) {
    if (!ran.has(start.scheduledAtMs)) report(`${start.execution} was started without a recorded fire`);
    const other = started.get(start.scheduledAtMs);
    if (other !== undefined)
      report(`${iso(start.scheduledAtMs)} was run twice: ${other.execution}, ${start.execution}`);
    started.set(start.scheduledAtMs, start);
  }
  return violations;
}

const ON_TIME_MS = 3_000;

/** Whether the job has run a scheduled time since `sinceMs`, and is not lagging behind its schedule. */
export function isOnTime({ everyMs }: ScheduledJob, fires: readonly Fire[], sinceMs: number, nowMs: number): boolean {
  const newest = fires.findLast(({ outcome }) => outcome === 'ran');
  return Date.parse(String(newest?.scheduled_at)) >= Math.max(sinceMs, nowMs - everyMs - ON_TIME_MS);
}

/** An attempt is started at most once. */
export function checkStarts(starts: readonly Start[]): readonly string[] {
  const seen = new Set<string>();
  const violations: string[] = [];
  for (const { execution } of starts) {
    if (seen.has(execution)) violations.push(`execution ${execution} was started twice`);
    seen.add(execution);
  }
  return violations;
}

/** The cluster follows a leader's clock that is ahead by up to this much. */
export const TOLERATED_SKEW_MS = 10_000;

/** No run starts before the second of its scheduled time. */
export function checkEarlyStarts(starts: readonly Start[], wasClockAhead: boolean): readonly string[] {
  const toleranceMs = wasClockAhead ? TOLERATED_SKEW_MS : 0;
  return starts
    .filter(({ scheduledAtMs, startedAtMs }) => scheduledAtMs - startedAtMs >= 1_000 + toleranceMs)
    .map(({ execution, scheduledAtMs }) => `execution ${execution} was started before ${iso(scheduledAtMs)}`);
}

const OUTCOMES = new Set(['ran', 'skipped', 'missed']);

function iso(ms: number): string {
  return new Date(ms).toISOString();
}
