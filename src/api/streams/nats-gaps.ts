/**
 * Decides whether a gap in the sequence numbers may have held messages for the job. NATS does not say which subjects the
 * missing messages had, so with a filter this follows from the stream's retention and limits, and from backlog samples.
 */
import type { StreamConfig, StreamInfo } from '@nats-io/jetstream';
import type { StreamPosition } from '../../jobs/runs/stream-cursor.ts';
import { pass, type StreamProgress } from '../../jobs/runs/stream-ledger.ts';
import { isCovered } from '../../jobs/runs/stream-ranges.ts';

/** A message that was seen waiting for the job's consumer. */
export interface BacklogSample extends StreamPosition {
  readonly subject: string;
}

export interface GapEvidence {
  /** Read after the gap was seen. */
  readonly info: StreamInfo;
  readonly nowMs: number;
  /** No unread message is older; 0 if unknown. */
  readonly unreadSinceMs: number;
  readonly samples: readonly BacklogSample[];
}

/** Records what was lost between the cursor and `end`, where the stream has no message for the job. */
export function recordGap(progress: StreamProgress, end: StreamPosition, evidence: GapEvidence): StreamProgress {
  const { info, nowMs: recordedMs } = evidence;
  const { subjects, initialLast, unprotected } = progress.ledger.source;
  const upTo = (last: number): StreamPosition => ({ sequence: Math.min(last, end.sequence), storedMs: end.storedMs });
  const readsAll = (subjectsOf(info.config) ?? ['>']).every((subject) => isCovered(subject, subjects));
  const rest =
    unprotected === undefined
      ? progress
      : pass(progress, upTo(unprotected.last), { reason: unprotected.reason, state: 'gone', recordedMs });
  const lost = { reason: 'discarded', state: 'gone', recordedMs } as const;
  const hadMessage = evidence.samples
    .filter(({ subject, storedMs }) => isCovered(subject, subjects) && storedMs >= Date.parse(info.created))
    .some(({ sequence }) => rest.cursor.sequence < sequence && sequence <= end.sequence);
  if (hadMessage || (readsAll && end.sequence > initialLast)) return pass(rest, end, lost);
  return readsAll || mayHaveDiscarded(rest.cursor, evidence) ? pass(rest, upTo(info.state.first_seq - 1), lost) : rest;
}

/** Work queues and interest streams also remove the messages of other subjects, as soon as nobody needs them. */
export function mayHaveDiscarded(
  after: StreamPosition,
  { info: { config, state }, nowMs, unreadSinceMs }: GapEvidence,
): boolean {
  if (config.retention === 'limits') return true;
  if (config.max_age > 0 && nowMs - Math.max(after.storedMs, unreadSinceMs) > config.max_age / 1e6) return true;
  if (config.discard === 'new') return false;
  const counts = [config.max_msgs, config.max_msgs_per_subject];
  if (counts.some((max) => max > 0 && state.last_seq - after.sequence > max)) return true;
  return config.max_bytes > 0 && state.bytes > config.max_bytes / 2;
}

/** A time that no message after the cursor precedes, or 0 if some of them have left the stream. */
export function unreadSince({ state }: StreamInfo, cursor: StreamPosition, nowMs: number): number {
  if (state.last_seq <= cursor.sequence) return nowMs;
  return state.messages > 0 && state.first_seq <= cursor.sequence + 1 ? Date.parse(state.first_ts) : 0;
}

/** Undefined if the stream may store other subjects too. */
export function subjectsOf(config: StreamConfig): readonly string[] | undefined {
  return config.mirror || config.sources?.length || config.subject_transform ? undefined : config.subjects;
}

/** A position that is no older than any message up to `sequence`. An empty stream may not know the time of its last one. */
export function positionAt({ state, ts }: StreamInfo, sequence: number, nowMs: number): StreamPosition {
  const lastMs = Date.parse(state.last_ts);
  // Prefer the clock of NATS (from 2.10): after a time in its future, a recreated stream would look like duplicates.
  return { sequence, storedMs: lastMs > 0 ? lastMs : Date.parse(ts ?? '') || nowMs };
}
