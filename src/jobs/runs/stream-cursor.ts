/** How far a job has consumed its JetStream stream. Messages are accepted in order, so one cursor deduplicates them all. */

export interface StreamPosition {
  readonly sequence: number;
  /** When the stream stored the message. */
  readonly storedMs: number;
}

/** The sequence number of the last accepted message, and the latest time of any accepted message. */
export interface StreamCursor extends StreamPosition {
  readonly stream: string;
  /** Identifies the last message that started a run. Absent until a message has started one. */
  readonly accepted?: StreamPosition;
}

/** A recreated stream reuses sequence numbers, but its messages are newer than all accepted ones. */
export function isConsumed(cursor: StreamCursor | null, stream: string, message: StreamPosition): boolean {
  return cursor?.stream === stream && message.sequence <= cursor.sequence && message.storedMs <= cursor.storedMs;
}

export function advanceCursor(cursor: StreamCursor | null, stream: string, message: StreamPosition): StreamCursor {
  // Times can decrease when the stream moves to another NATS server.
  const storedMs = Math.max(message.storedMs, cursor?.stream === stream ? cursor.storedMs : 0);
  const accepted = cursor?.stream === stream ? cursor.accepted : undefined;
  // A cursor that was set back can pass another message with that number.
  const isReused = accepted && cursor && cursor.sequence < accepted.sequence && accepted.sequence <= message.sequence;
  return { stream, sequence: message.sequence, storedMs, ...(accepted && !isReused && { accepted }) };
}

export function acceptMessage(cursor: StreamCursor | null, stream: string, message: StreamPosition): StreamCursor {
  const { sequence, storedMs } = message;
  return { ...advanceCursor(cursor, stream, message), accepted: { sequence, storedMs } };
}

export function isSameCursor(left: StreamCursor | null, right: StreamCursor | null): boolean {
  return left?.stream === right?.stream && left?.sequence === right?.sequence && left?.storedMs === right?.storedMs;
}
