/** Turns a job's history and upcoming times into timeline markers. */
import type { ScoreLine } from '../src/api/rows/job-answers.ts';
import type { Run } from '../src/api/rows/run-answers.ts';
import {
  CAUSES,
  type Kind,
  kindOfFire,
  kindOfRun,
  reasonOf,
  startOfFire,
  WEIGHT,
  WORDS,
  wordOfFire,
  wordOfRun,
} from './outcome.ts';
import { duration } from './time.ts';

export interface Note {
  readonly atMs: number;
  /** Later than `atMs` if the marker covers a range of scheduled times. */
  readonly lastMs: number;
  readonly kind: Kind;
  readonly count: number;
  /** The run's duration, or the time elapsed if it is still active. */
  readonly tookMs: number;
  readonly run: string | null;
  readonly text: string;
}

export function notesOf({ past, unplanned, next }: ScoreLine, nowMs: number): readonly Note[] {
  const told = past.map((fire): Note => {
    const atMs = startOfFire(fire);
    const kind = kindOfFire(fire);
    const endedMs = fire.finished_at ? Date.parse(fire.finished_at) : nowMs;
    const startedMs = atMs + (fire.lateness_ms ?? 0);
    const tookMs =
      fire.run === undefined || (kind !== 'run' && !fire.finished_at) ? 0 : Math.max(0, endedMs - startedMs);
    const text = [wordOfFire(fire), reasonOf(fire), tookMs > 0 ? `took ${duration(tookMs)}` : '']
      .filter((one) => one !== '')
      .join(', ');
    const lastMs = fire.last === undefined ? atMs : Date.parse(fire.last);
    return { atMs, lastMs, kind, count: fire.count ?? 1, tookMs, run: fire.run ?? null, text };
  });
  const coming = next.map((at): Note => {
    const atMs = Date.parse(at);
    return { atMs, lastMs: atMs, kind: 'next', count: 1, tookMs: 0, run: null, text: WORDS.next };
  });
  const others = unplanned.map((run) => noteOfRun(run, nowMs));
  return [...[...told, ...others].sort((left, right) => left.atMs - right.atMs), ...coming];
}

/** An unscheduled run is placed at its delayed start time, or else at its creation time. */
function noteOfRun(run: Run, nowMs: number): Note {
  const { id, state, cause, finished_at: end } = run;
  const atMs = Date.parse(run.begins_at ?? run.created_at);
  const tookMs = state === 'missed' ? 0 : Math.max(0, (end === null ? nowMs : Date.parse(end)) - atMs);
  const text = `${wordOfRun(state)}, ${CAUSES[cause]}${tookMs > 0 ? `, took ${duration(tookMs)}` : ''}`;
  return { atMs, lastMs: atMs, kind: kindOfRun(state), count: 1, tookMs, run: id, text };
}

/** Merges markers less than `leastMs` apart, keeping the worst outcome. */
export function thin(notes: readonly Note[], leastMs: number): readonly Note[] {
  const kept: Note[] = [];
  for (const note of notes) {
    const last = kept.at(-1);
    const isClose =
      last !== undefined && note.atMs - last.atMs < leastMs && (last.kind === 'next') === (note.kind === 'next');
    if (!isClose || isStretch(last) || isStretch(note)) {
      kept.push(note);
      continue;
    }
    const worse = WEIGHT.indexOf(note.kind) > WEIGHT.indexOf(last.kind) ? note : last;
    const count = last.count + note.count;
    kept[kept.length - 1] = {
      ...worse,
      atMs: last.atMs,
      lastMs: last.lastMs,
      count,
      tookMs: Math.max(last.tookMs, note.tookMs),
    };
  }
  return kept;
}

export function isStretch({ atMs, lastMs }: Note): boolean {
  return lastMs > atMs;
}
