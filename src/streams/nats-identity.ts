/**
 * Verifies that a stream is still the one that the cursor refers to. A message is identified by its sequence number and
 * time: a stream that was recreated, or restored from an older copy, reuses the numbers for newer messages.
 *
 *   as read    1 2 3 4 5 6 7      the cursor is at 5, so 6 and 7 are lost
 *   restored   1 2 3 4'5'6'7'8'   it forks after 3, and the cursor returns there
 */
import type { ConsumerInfo, StreamInfo } from '@nats-io/jetstream';
import type { StreamPosition } from '../jobs/runs/stream-cursor.ts';
import { addRange, pass, rewind, type StreamProgress } from '../jobs/runs/stream-ledger.ts';
import { isCreatedSince, mayHaveDiscarded } from './nats-gaps.ts';
import type { StreamReader } from './nats-reader.ts';
import { type NatsStream, positionOf } from './nats-requests.ts';

interface Fork {
  /** The last stored message that both versions of the stream have, or 0. */
  readonly shared: number;
  /** The messages from there up to this one are missing, and may have belonged to either version. */
  readonly missing: number;
}

/** Returns `progress` itself if nothing contradicts it. */
export async function verifyCursor(
  reader: StreamReader,
  progress: StreamProgress,
  info: StreamInfo,
  known: ConsumerInfo | undefined,
): Promise<StreamProgress> {
  const { stream } = reader;
  const { context, history } = reader.reading;
  const { cursor } = progress;
  const { backlogEnd = cursor } = history;
  const recordedMs = context.clock.now();
  const lost = { reason: 'unknown', state: 'gone', storedMs: cursor.storedMs, recordedMs } as const;
  const isNew = known === undefined && isCreatedSince(info, progress);
  const fork = await findFork(stream, info, cursor, isNew);
  const backlogFork = backlogEnd.sequence > cursor.sequence && (await findFork(stream, info, backlogEnd, isNew));
  let result = progress;
  if (fork !== undefined) {
    const beforeFirst = Math.max(0, (info.config.first_seq ?? 0) - 1);
    const shared = { sequence: Math.max(fork.shared, beforeFirst), storedMs: cursor.storedMs };
    const mayRemove =
      info.config.allow_msg_ttl || mayHaveDiscarded(shared, { info, nowMs: recordedMs, unreadSinceMs: 0 });
    const mayBeLost = info.config.retention !== 'workqueue' || mayRemove;
    const copied = Math.min(fork.missing, lastCopied(info, known, cursor, mayRemove));
    // With the time of its creation, the next reader recognises this stream.
    const storedMs = Math.max(cursor.storedMs, Date.parse(info.created));
    result = rewind(progress, fork.shared, { sequence: Math.max(shared.sequence, copied), storedMs });
    result = pass(result, { sequence: fork.missing, storedMs }, mayBeLost ? lost : undefined);
  }
  if (backlogFork) {
    const first = Math.max(cursor.sequence, backlogFork.shared) + 1;
    const backlog = { ...lost, first, last: backlogEnd.sequence, reason: 'discarded' } as const;
    result = { ...result, ledger: addRange(result.ledger, backlog) };
  } else if (fork !== undefined && !history.wasDrained) {
    // One sequence number stands for whatever arrived unseen.
    const next = cursor.sequence + 1;
    result = { ...result, ledger: addRange(result.ledger, { ...lost, first: next, last: next }) };
  }
  return verifyAccepted(stream, progress, result, { info, recordedMs });
}

/** The messages up to this one are from before the restore, even if the stream no longer has them. */
function lastCopied(
  { state }: StreamInfo,
  known: ConsumerInfo | undefined,
  cursor: StreamPosition,
  mayRemove: boolean,
): number {
  const lastMs = Date.parse(state.last_ts);
  if (lastMs > 0 && lastMs <= cursor.storedMs) return state.last_seq;
  const { stream_seq: floor = 0, consumer_seq: deliveries = 0 } = known?.ack_floor ?? {};
  // The floor also passes new messages that the stream removes unread, but those add no deliveries.
  return mayRemove ? Math.min(floor, deliveries) : floor;
}

/** Work queues and limits remove the message at `mark`, so the nearest earlier one takes its place. */
async function findFork(
  stream: NatsStream,
  info: StreamInfo,
  mark: StreamPosition,
  isNew: boolean,
): Promise<Fork | undefined> {
  const { state, config } = info;
  const nearest = await lastStored(stream, info, { ...mark, storedMs: Number.POSITIVE_INFINITY });
  const isReused = nearest !== undefined && nearest.storedMs > mark.storedMs;
  const isShorter = Math.max(state.last_seq, nearest?.sequence ?? 0) < mark.sequence;
  const isUnverified = isNew && nearest === undefined && !isDrainedCopy(info, mark);
  // A rebuilt mirror gets its sequence numbers and times back.
  if (!isReused && (config.mirror || !(isShorter || isUnverified))) return undefined;
  const shared = (await lastStored(stream, info, mark))?.sequence ?? 0;
  const { seq: next = state.last_seq + 1 } = (await stream.next(shared + 1, ['>'])) ?? {};
  return { shared, missing: Math.min(next - 1, mark.sequence) };
}

/** A stream that ends at `mark` without having received a message got that number from a snapshot, or from `first_seq`. */
function isDrainedCopy({ state, config }: StreamInfo, mark: StreamPosition): boolean {
  const hasReceived = Date.parse(state.last_ts) > 0;
  return (
    state.last_seq === mark.sequence && !hasReceived && (config.first_seq ?? 0) <= mark.sequence && mark.sequence > 0
  );
}

/** Older messages prove no fork, but may or may not have run: another stream has this name, or a second copy is back. */
async function verifyAccepted(
  stream: NatsStream,
  beforeFork: StreamProgress,
  progress: StreamProgress,
  { info, recordedMs }: { readonly info: StreamInfo; readonly recordedMs: number },
): Promise<StreamProgress> {
  const { accepted, ...cursor } = progress.cursor;
  const unknown = { reason: 'unknown', state: 'open', recordedMs } as const;
  if (await isOlderStream(stream, info, beforeFork)) {
    const start = { ...cursor, sequence: info.state.first_seq - 1 };
    const end = await lastStored(stream, info, { ...beforeFork.cursor, sequence: info.state.last_seq });
    return pass(rewind({ ...progress, cursor }, 0, start), end ?? cursor, unknown);
  }
  if (accepted === undefined || accepted.sequence <= cursor.sequence) return progress;
  return pass(progress, (await lastStored(stream, info, accepted)) ?? cursor, unknown);
}

/** Whether an older message has the number of the last accepted one, or is the next after it. */
async function isOlderStream(
  stream: NatsStream,
  info: StreamInfo,
  { cursor, ledger }: StreamProgress,
): Promise<boolean> {
  const { accepted } = cursor;
  if (accepted === undefined || accepted.sequence > cursor.sequence) return false;
  const message = await stream.next(accepted.sequence, ['>']);
  if (message === undefined) return false;
  const { sequence, storedMs } = positionOf(message);
  if (sequence === accepted.sequence) return storedMs !== accepted.storedMs && storedMs <= cursor.storedMs;
  // Times can also decrease within one stream, when it moves to another NATS server.
  return storedMs < accepted.storedMs && Date.parse(info.created) !== ledger.source.observed?.streamCreatedMs;
}

/** The last stored message that is beyond `limit` in neither number nor time. A binary search that starts at the limit. */
export async function lastStored(
  stream: NatsStream,
  { state }: StreamInfo,
  limit: StreamPosition,
): Promise<StreamPosition | undefined> {
  let found: StreamPosition | undefined;
  let [low, high] = [Math.max(1, state.first_seq), limit.sequence];
  for (let probe = high; low <= high; probe = Math.ceil((low + high) / 2)) {
    const message = await stream.next(probe, ['>']);
    const position = message && positionOf(message);
    if (position === undefined || position.sequence > high || position.storedMs > limit.storedMs) high = probe - 1;
    else [found, low] = [position, position.sequence + 1];
  }
  return found;
}
