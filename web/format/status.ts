/** Maps schedule outcomes and run states to the statuses that the UI shows, each with a shape, a colour and a label. */
import type { ListedRun, Run } from '../../src/api/runs/schemas.ts';
import { describeReason } from '../../src/jobs/runs/describe-outcome.ts';
import type { PastFire, RunState } from '../api/api-types.ts';
import { withLocalTimes } from './text.ts';
import { duration } from './time.ts';

export type Status = 'ok' | 'run' | 'late' | 'bad' | 'missed' | 'skip' | 'next' | 'blocked' | 'wait' | 'continued';

export const STATUS_LABELS: Readonly<Record<Status, string>> = {
  ok: 'succeeded',
  run: 'running or queued',
  late: 'ran late',
  bad: 'failed',
  missed: 'missed',
  skip: 'skipped',
  next: 'upcoming',
  blocked: 'upstream failed',
  wait: 'waiting',
  continued: 'continued elsewhere',
};

/** In ascending severity. Of overlapping markers, the most severe is shown. */
export const SEVERITY: readonly Status[] = ['next', 'skip', 'ok', 'late', 'run', 'blocked', 'missed', 'bad'];

/** Longer than a leader failover takes. */
const LATE_MS = 5_000;

export function statusOfFire(fire: PastFire): Status {
  const { outcome, reason, state, lateness_ms: latenessMs, made_up: isBackfilled } = fire;
  // The time was backfilled.
  if (isBackfilled === true) return 'late';
  if (outcome === 'missed') return 'missed';
  if (outcome === 'skipped') return reason === 'upstream-failed' ? 'blocked' : 'skip';
  const kind = state === null || state === undefined ? (outcome === 'open' ? 'run' : 'ok') : statusOfRun(state);
  return kind === 'ok' && (latenessMs ?? 0) >= LATE_MS ? 'late' : kind;
}

export function labelOfFire(fire: PastFire): string {
  const kind = statusOfFire(fire);
  if (fire.made_up === true) return 'backfilled';
  return kind === 'late' || !fire.state ? STATUS_LABELS[kind] : labelOfRun(fire.state);
}

const RUN_STATES: Readonly<Record<RunState, { readonly status: Status; readonly label: string }>> = {
  delayed: { status: 'next', label: 'delayed' },
  pending: { status: 'run', label: 'queued' },
  running: { status: 'run', label: 'running' },
  succeeded: { status: 'ok', label: 'succeeded' },
  'partially-failed': { status: 'bad', label: 'partially failed' },
  failed: { status: 'bad', label: 'failed' },
  cancelled: { status: 'skip', label: 'cancelled' },
  missed: { status: 'missed', label: 'missed' },
};

/** A newer server may report a state that is unknown here. */
export function statusOfRun(state: RunState): Status {
  return RUN_STATES[state]?.status ?? 'bad';
}

export function labelOfRun(state: RunState): string {
  return RUN_STATES[state]?.label ?? state;
}

/** Labels for what triggered a run. */
export function causeOf({ cause, schedule }: Pick<Run, 'cause' | 'schedule'>): string {
  return schedule === undefined ? CAUSES[cause] : `schedule ${schedule}`;
}

const CAUSES: Readonly<Record<Run['cause'], string>> = {
  schedule: '',
  hand: 'via API',
  parent: 'triggered by a parent job',
  backfill: 'backfill',
  event: 'triggered by an event',
};

/** Returns what a queued run is waiting for, as a phrase that can follow "waiting". */
export function waitReasonOf(
  { why = '', wait_phrase: phrase = why }: Pick<ListedRun, 'why' | 'wait_phrase'>,
  zone: string,
): string {
  return withLocalTimes(phrase, zone);
}

/** Returns the scheduled time, the delayed start time or the creation time, in that order of preference. */
export function timeOfRun(run: Pick<ListedRun, 'scheduled_at' | 'begins_at' | 'created_at'>): string {
  return run.scheduled_at ?? run.begins_at ?? run.created_at;
}

export function reasonOf({ reason, why, lateness_ms: latenessMs, count, outcome }: PastFire): string {
  if (reason !== '') return why ?? describeReason(reason);
  if ((count ?? 1) > 1) return `${count} times`;
  return outcome === 'ran' && (latenessMs ?? 0) >= LATE_MS ? `started ${duration(latenessMs ?? 0)} late` : '';
}

/** Returns the scheduled time, or the start of a range. */
export function startOfFire(fire: PastFire): number {
  return Date.parse(fire.scheduled_at ?? fire.first ?? '');
}
