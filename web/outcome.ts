/** Maps schedule outcomes and run states to the statuses that the UI shows, each with a shape, a colour and a label. */
import type { ListedRun, Run } from '../src/api/rows/run-answers.ts';
import { reasonWords } from '../src/jobs/outcome-words.ts';
import type { PastFire, RunState } from './api-types.ts';
import { duration } from './time.ts';
import { withClockTimes } from './words.ts';

export type Kind = 'ok' | 'run' | 'late' | 'bad' | 'missed' | 'skip' | 'next';

export const WORDS: Readonly<Record<Kind, string>> = {
  ok: 'succeeded',
  run: 'running or queued',
  late: 'ran late',
  bad: 'failed',
  missed: 'missed',
  skip: 'skipped',
  next: 'upcoming',
};

/** In ascending severity. Of overlapping markers, the most severe is shown. */
export const WEIGHT: readonly Kind[] = ['next', 'skip', 'ok', 'late', 'run', 'missed', 'bad'];

/** Longer than a leader failover takes. */
const LATE_MS = 5_000;

export function kindOfFire({ outcome, state, lateness_ms: latenessMs, made_up: isMadeUp }: PastFire): Kind {
  // The time was backfilled.
  if (isMadeUp === true) return 'late';
  if (outcome === 'missed') return 'missed';
  if (outcome === 'skipped') return 'skip';
  const kind = state === null || state === undefined ? (outcome === 'open' ? 'run' : 'ok') : kindOfRun(state);
  return kind === 'ok' && (latenessMs ?? 0) >= LATE_MS ? 'late' : kind;
}

export function wordOfFire(fire: PastFire): string {
  const kind = kindOfFire(fire);
  if (fire.made_up === true) return 'backfilled';
  return kind === 'late' || !fire.state ? WORDS[kind] : wordOfRun(fire.state);
}

export function kindOfRun(state: RunState): Kind {
  switch (state) {
    case 'delayed':
      return 'next';
    case 'pending':
    case 'running':
      return 'run';
    case 'succeeded':
      return 'ok';
    case 'cancelled':
      return 'skip';
    case 'missed':
      return 'missed';
    default:
      return 'bad';
  }
}

export function wordOfRun(state: RunState): string {
  switch (state) {
    case 'delayed':
      return 'delayed';
    case 'pending':
      return 'queued';
    case 'running':
      return 'running';
    case 'succeeded':
      return 'succeeded';
    case 'partially-failed':
      return 'partially failed';
    case 'cancelled':
      return 'cancelled';
    default:
      return state;
  }
}

/** Labels for what triggered a run. */
export const CAUSES: Readonly<Record<Run['cause'], string>> = {
  schedule: '',
  hand: 'via API',
  parent: 'triggered by a parent job',
  backfill: 'backfill',
  event: 'triggered by an event',
};

/** Returns what a queued run is waiting for, as a phrase that can follow "waiting". */
export function waitOf({ why = '' }: Pick<ListedRun, 'why'>, zone: string): string {
  return withClockTimes(why.replace(/^waits /, ''), zone);
}

/** Returns the scheduled time, the delayed start time or the creation time, in that order of preference. */
export function timeOfRun(run: Pick<ListedRun, 'scheduled_at' | 'begins_at' | 'created_at'>): string {
  return run.scheduled_at ?? run.begins_at ?? run.created_at;
}

export function reasonOf({ reason, why, lateness_ms: latenessMs, count, outcome }: PastFire): string {
  if (reason !== '') return why ?? reasonWords(reason);
  if ((count ?? 1) > 1) return `${count} times`;
  return outcome === 'ran' && (latenessMs ?? 0) >= LATE_MS ? `started ${duration(latenessMs ?? 0)} late` : '';
}

/** Returns the scheduled time, or the start of a range. */
export function startOfFire(fire: PastFire): number {
  return Date.parse(fire.scheduled_at ?? fire.first ?? '');
}
