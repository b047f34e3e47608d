/**
 * Decides whether a gap in the sequence numbers may have held messages for the job. NATS does not say which subjects the
 * missing messages had, so with a filter this follows from the stream's retention and limits.
 */
import type { StreamConfig, StreamInfo } from '@nats-io/jetstream';
import type { StreamPosition } from '../../jobs/runs/stream-cursor.ts';
import { pass, type StreamProgress } from '../../jobs/runs/stream-ledger.ts';
import { isCovered } from '../../jobs/runs/stream-ranges.ts';

export interface GapEvidence {
  /** Read after the gap was seen. */
  readonly info: StreamInfo;
  readonly nowMs: number;
  /** When the reader last had nothing to read, or 0. */
  readonly idleMs: number;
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
  if (readsAll && end.sequence > initialLast) return pass(rest, end, lost);
  return readsAll || mayHaveDiscarded(rest.cursor, evidence) ? pass(rest, upTo(info.state.first_seq - 1), lost) : rest;
}

/** Work queues and interest streams also remove the messages of other subjects, as soon as nobody needs them. */
export function mayHaveDiscarded(
  after: StreamPosition,
  { info: { config, state }, nowMs, idleMs }: GapEvidence,
): boolean {
  if (config.retention === 'limits') return true;
  if (config.max_age > 0 && nowMs - Math.max(after.storedMs, idleMs) > config.max_age / 1e6) return true;
  if (config.discard === 'new') return false;
  const counts = [config.max_msgs, config.max_msgs_per_subject];
  if (counts.some((max) => max > 0 && state.last_seq - after.sequence > max)) return true;
  return config.max_bytes > 0 && state.bytes > config.max_bytes / 2;
}

/** Undefined if the stream may store other subjects too. */
export function subjectsOf(config: StreamConfig): readonly string[] | undefined {
  return config.mirror || config.sources?.length || config.subject_transform ? undefined : config.subjects;
}

/** A position that is no older than any message up to `sequence`. An empty stream may not know the time of its last one. */
export function positionAt({ state }: StreamInfo, sequence: number, nowMs: number): StreamPosition {
  const lastMs = Date.parse(state.last_ts);
  return { sequence, storedMs: lastMs > 0 ? lastMs : nowMs };
}
