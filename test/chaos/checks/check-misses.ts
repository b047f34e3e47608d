/** A scheduled time that did not start needs a fault, a limit or a measured stall that explains it. Times are from the wall clock. */
import type { Fire } from '../../helpers/fires.ts';
import type { Finding } from './ledger.ts';

export interface Disturbance {
  /** `fault`: a node, its clock or its link had a fault. `slots`: no agent had a free slot. `stall`: a server answered slowly. */
  readonly kind: 'fault' | 'disk' | 'slots' | 'stall';
  readonly fromMs: number;
  readonly toMs: number;
}

export interface ScheduleHistory {
  readonly name: string;
  readonly everyMs: number;
  readonly fires: readonly Fire[];
  /** The scheduled times that reached a handler. */
  readonly started: ReadonlySet<number>;
  readonly startsAtMs?: number;
  readonly forbidsOverlap?: boolean;
}

/** For a restart, a reconnection, an election, or the next check of the free disk space. */
const RECOVERY_MS = { fault: 15_000, disk: 15_000, slots: 0, stall: 0 };
const CATCH_UP_MS = 60_000;
const ANY = ['fault', 'disk', 'slots', 'stall'] as const;

export function* checkMisses(history: ScheduleHistory, disturbances: readonly Disturbance[]): Iterable<Finding> {
  for (const [atMs, fire] of timesOf(history)) {
    const hasStarted = fire.outcome === 'ran' && history.started.has(atMs);
    if (hasStarted || isExplained(history, atMs, fire, disturbances)) continue;
    const outcome = fire.outcome === 'ran' ? 'never reached its handler' : `was ${fire.outcome} (${fire.reason})`;
    const text = `${history.name} at ${new Date(atMs).toJSON()} ${outcome}, which no fault, limit or stall explains`;
    yield { rule: 'misses', text, circumstances: [] };
  }
}

/** The number of scheduled times for which no miss would have been excused. */
export function countUndisturbed(history: ScheduleHistory, disturbances: readonly Disturbance[]): number {
  const miss = { outcome: 'missed', reason: 'no-target' };
  return timesOf(history).filter(([atMs]) => !isExplained(history, atMs, miss, disturbances)).length;
}

export function timesOf({ fires, everyMs }: Pick<ScheduleHistory, 'fires' | 'everyMs'>): [number, Fire][] {
  return fires.flatMap((fire) =>
    Array.from({ length: fire.count ?? 1 }, (_, index): [number, Fire] => [firstMsOf(fire) + index * everyMs, fire]),
  );
}

export function firstMsOf(fire: Fire): number {
  return Date.parse(String(fire.first ?? fire.scheduled_at));
}

export function lastMsOf(fire: Fire): number {
  return Date.parse(String(fire.last ?? fire.scheduled_at));
}

function isExplained(
  history: ScheduleHistory,
  atMs: number,
  fire: Fire,
  disturbances: readonly Disturbance[],
): boolean {
  const { everyMs, startsAtMs = 0, forbidsOverlap = false } = history;
  const had = (kinds: readonly Disturbance['kind'][], startMs: number, endMs: number): boolean =>
    disturbances.some(
      ({ kind, fromMs, toMs }) => kinds.includes(kind) && fromMs <= endMs && startMs <= toMs + RECOVERY_MS[kind],
    );
  switch (fire.outcome === 'ran' ? 'lost' : fire.reason) {
    // A run waits for a slot until the next scheduled time.
    case 'no-target':
      return had(ANY, atMs, atMs + everyMs);
    case 'lost':
      return had(['fault', 'disk', 'stall'], atMs, atMs + 2 * everyMs);
    case 'shed':
      return had(['disk'], atMs, atMs + (had(ANY, atMs, atMs + everyMs) ? CATCH_UP_MS : everyMs));
    case 'window-passed':
      return [atMs, atMs + CATCH_UP_MS].every((edgeMs) => had(['fault', 'disk', 'stall'], edgeMs, edgeMs + everyMs));
    case 'overlap':
      return forbidsOverlap && had(ANY, atMs - everyMs, atMs + everyMs);
    case 'not-yet':
      return atMs < startsAtMs;
    default:
      return false;
  }
}
