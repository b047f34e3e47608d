/**
 * Decides whether a gap in the sequence numbers may have held messages for the job. NATS does not say which subjects the
 * missing messages had, so with a filter this follows from the stream's retention and limits, and from backlog samples.
 */
import type { StreamInfo } from '@nats-io/jetstream';
import type { StreamPosition } from '../jobs/runs/stream-cursor.ts';
import { pass, type StreamProgress } from '../jobs/runs/stream-ledger.ts';
import { isCovered } from '../jobs/runs/stream-ranges.ts';
import type { BacklogSample } from './consumer-history.ts';
import { hasControlMessages, isFilteredMirror, readsAll } from './nats-features.ts';

/** NATS refuses a shorter `Nats-TTL`. */
export const TTL_MS_MIN = 1_000;

export interface GapEvidence {
  /** Read after the gap was seen. */
  readonly info: StreamInfo;
  readonly nowMs: number;
  /** No unread message is older; 0 if unknown. */
  readonly unreadSinceMs: number;
  readonly samples: readonly BacklogSample[];
  /** Later messages found a pull waiting, so none of the job's had time to expire. */
  readonly waitedLast: number;
  /** Messages up to this one arrived before the reader, so possibly while no backlog was sampled. */
  readonly unwatchedLast: number;
}

type LimitEvidence = Pick<GapEvidence, 'info' | 'nowMs' | 'unreadSinceMs'>;

/** Records what was lost between the cursor and `end`, where the stream has no message for the job. */
export function recordGap(progress: StreamProgress, end: StreamPosition, evidence: GapEvidence): StreamProgress {
  const { info, nowMs: recordedMs } = evidence;
  const { subjects, initialLast, unprotected } = progress.ledger.source;
  const upTo = (last: number): StreamPosition => ({ sequence: Math.min(last, end.sequence), storedMs: end.storedMs });
  const isUnfiltered = readsAll(info.config, subjects);
  const rest =
    unprotected === undefined
      ? progress
      : pass(progress, upTo(unprotected.last), { reason: unprotected.reason, state: 'gone', recordedMs });
  const lost = { reason: 'discarded', state: 'gone', recordedMs } as const;
  const hadMessage = evidence.samples
    .filter(({ subject, storedMs }) => isCovered(subject, subjects) && storedMs >= Date.parse(info.created))
    .some(({ sequence }) => rest.cursor.sequence < sequence && sequence <= end.sequence);
  if (hadMessage) return pass(rest, end, lost);
  const inferred = hasControlMessages(info.config) ? ({ ...lost, reason: 'unknown' } as const) : lost;
  if (isUnfiltered) return pass(rest, end.sequence > initialLast ? end : upTo(info.state.first_seq - 1), inferred);
  const kept = pass(rest, upTo(lastDiscarded(rest.cursor, evidence)), inferred);
  if (!info.config.allow_msg_ttl) return kept;
  const [first, last] = possiblyExpired(kept, end.sequence, evidence);
  return first > last ? kept : pass(pass(kept, upTo(first - 1)), upTo(last), { ...lost, reason: 'unknown' });
}

/** Up to where the messages that have left the start of the stream may have included some of a filtered job. */
function lastDiscarded(after: StreamPosition, evidence: GapEvidence): number {
  const { info, waitedLast } = evidence;
  const { config, state } = info;
  if (!mayHaveDiscarded(after, evidence)) return 0;
  const expires = config.max_age > 0 ? config.max_age / 1e6 >= TTL_MS_MIN : config.allow_msg_ttl;
  return Math.min(state.first_seq - 1, expires && !mayHaveOverflowed(after, info) ? waitedLast : state.last_seq);
}

/** The first and last message of a gap that a per-message TTL may have removed, anywhere in the stream. */
function possiblyExpired({ cursor, ledger }: StreamProgress, end: number, evidence: GapEvidence): [number, number] {
  const { info, waitedLast, unwatchedLast } = evidence;
  const { first_seq: firstStored, num_deleted: holes, deleted } = info.state;
  const first = Math.max(cursor.sequence, ledger.source.initialLast) + 1;
  // Where gaps are routine, every backlog would look like a loss.
  const last = Math.min(end, hasRoutineGaps(info) ? unwatchedLast : waitedLast);
  if (first > last || (holes > 0 && deleted === undefined)) return [first, last];
  const missing = (deleted ?? []).filter((sequence) => first <= sequence && sequence <= last);
  return [first < firstStored ? first : (missing[0] ?? last + 1), missing.at(-1) ?? Math.min(last, firstStored - 1)];
}

function hasRoutineGaps({ config, state }: StreamInfo): boolean {
  const isShared = config.retention === 'workqueue' && state.consumer_count > 1;
  return isShared || config.retention === 'interest' || isFilteredMirror(config);
}

/** Work queues and interest streams also remove the messages of other subjects, as soon as nobody needs them. */
export function mayHaveDiscarded(after: StreamPosition, evidence: LimitEvidence): boolean {
  const { config } = evidence.info;
  // While a filtered mirror is empty, each message that it skips moves its start.
  if (config.retention === 'limits' && !isFilteredMirror(config)) return true;
  if (config.max_age > 0 && longestWaitMs(after, evidence) > config.max_age / 1e6) return true;
  return mayHaveOverflowed(after, evidence.info);
}

function mayHaveOverflowed(after: StreamPosition, { config, state }: StreamInfo): boolean {
  const exceeds = (max: number): boolean => max > 0 && state.last_seq - after.sequence > max;
  if (exceeds(config.max_msgs_per_subject) && !config.discard_new_per_subject) return true;
  if (config.discard === 'new') return false;
  return exceeds(config.max_msgs) || (config.max_bytes > 0 && state.bytes > config.max_bytes / 2);
}

function longestWaitMs(after: StreamPosition, { nowMs, unreadSinceMs }: LimitEvidence): number {
  return nowMs - Math.max(after.storedMs, unreadSinceMs);
}

/** A time that no message after the cursor precedes, or 0 if some of them have left the stream. */
export function unreadSince({ state }: StreamInfo, cursor: StreamPosition, nowMs: number): number {
  if (state.last_seq <= cursor.sequence) return nowMs;
  return state.messages > 0 && state.first_seq <= cursor.sequence + 1 ? Date.parse(state.first_ts) : 0;
}

/** A position that is no older than any message up to `sequence`. An empty stream may not know the time of its last one. */
export function positionAt({ state, ts }: StreamInfo, sequence: number, nowMs: number): StreamPosition {
  const lastMs = Date.parse(state.last_ts);
  // Prefer the clock of NATS (from 2.10): after a time in its future, a recreated stream would look like duplicates.
  return { sequence, storedMs: lastMs > 0 ? lastMs : Date.parse(ts ?? '') || nowMs };
}

/** Also true of a stream that was restored with all its messages. */
export function isCreatedSince({ created }: StreamInfo, { cursor, ledger }: StreamProgress): boolean {
  const knownMs = Math.max(cursor.storedMs, ledger.source.observed?.streamCreatedMs ?? 0);
  return knownMs > 0 && Date.parse(created) > knownMs;
}
