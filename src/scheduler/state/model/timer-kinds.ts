/**
 * The kinds of timers. The ID of a job's timer is like that of a run, with the kind's letter in place of the cause:
 * `<uid>-<letter><subject>`. Delays, backoffs and batches use the ID of their run, wait or batch.
 */
import { BACKFILL_LETTER, causeOfRun, partsOfRun, WORKFLOW_LETTER } from '../../../jobs/ids.ts';

const LETTERS = {
  /** Releases a deduplication key after `key_for`. The subject is the key's hash, as for the next two. */
  'key-release': 'k',
  /** Gives a concurrency key its next turn. */
  'key-turn': 'l',
  /** Continues to apply a job's changed limits to its concurrency keys. */
  'key-sweep': 'm',
  retention: 'r',
  schedules: 'q',
  backfill: BACKFILL_LETTER,
  workflow: WORKFLOW_LETTER,
  'workflow-retention': 'x',
  /** Continues to notify the children of ended steps. */
  triggers: 't',
  /** Expires parent runs that wait for a match. The subject is their slot. */
  join: 'd',
  /** Settles a pending clock jump. The subject is the rest of the ID of the delay or backoff. */
  jump: 'j',
  /** Ends a run whose own `start_within` or `expires_in` has passed. The subject is the rest of its ID. */
  expiry: 'z',
} as const;

export type TimerKind = keyof typeof LETTERS | 'delay' | 'backoff' | 'batch';

const KIND_BY_LETTER = new Map<string, TimerKind>(
  Object.entries(LETTERS).map(([kind, letter]) => [letter, kind as TimerKind]),
);

/** `subject` must not contain a hyphen, which would be taken for the end of the uid. */
export function timerId(kind: keyof typeof LETTERS, uid: string, subject: string | number = ''): string {
  return `${uid}-${LETTERS[kind]}${subject}`;
}

export function partsOfTimerId(id: string): readonly [uid: string, subject: string] {
  const [uid, key] = partsOfRun(id);
  return [uid, key.slice(1)];
}

export function kindOfTimer(id: string): TimerKind {
  if (!id.includes('-')) return 'batch';
  return KIND_BY_LETTER.get(causeOfRun(id)) ?? (id.includes('.') ? 'backoff' : 'delay');
}
