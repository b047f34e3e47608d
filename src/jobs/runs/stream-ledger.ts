/** What a job records about its streams in addition to the cursor, and how that changes. */
import { advanceCursor, type StreamCursor, type StreamPosition } from './stream-cursor.ts';
import {
  boundRanges,
  isSelected,
  type RangeReason,
  remainderOf,
  replacePart,
  type StreamFilter,
  type StreamRange,
} from './stream-ranges.ts';

/** A stream with the filter under which its cursor advances. After an edit, it differs from the job until it is read. */
export interface StreamSource extends StreamFilter {
  /** The first sequence number that was read with this filter. */
  readonly filterFrom: number;
  /** Gaps up to this sequence number may be older than the job. */
  readonly initialLast: number;
  /** The latest restore of the cluster that has been accounted for, or 0. */
  readonly restoredMs: number;
  /** Set by a single-job restore until the new consumer exists: messages stored up to this time may have run. 0: none. */
  readonly unknownUntilMs?: number;
  /** No consumer protected the messages up to `last`, so missing ones are recorded. */
  readonly unprotected?: { readonly last: number; readonly reason: RangeReason };
  /** The cursor is older than the ledger, so its earlier filters are unknown. */
  readonly isInherited?: true;
  /** What the latest reader found in NATS. Absent in rows stored before level 14. */
  readonly observed?: {
    readonly streamCreatedMs: number;
    /** The consumer's `inactive_threshold`, or 0. */
    readonly inactiveMs: number;
    readonly warnings: readonly string[];
  };
}

export interface StreamLedger {
  /** Increases with every change. A reader's write states the revision that it follows. */
  readonly revision: number;
  /** The number of operators' changes, each of which restarts the reader. */
  readonly requests: number;
  readonly source: StreamSource;
  /** Where the job left other streams, most recent first. */
  readonly earlier: readonly { readonly source: StreamSource; readonly cursor: StreamCursor }[];
  readonly ranges: readonly StreamRange[];
}

export interface StreamProgress {
  readonly cursor: StreamCursor;
  readonly ledger: StreamLedger;
}

/** A job that returns to an older stream reads it as a new job does. */
const EARLIER_STREAMS_MAX = 8;

/** Omits what earlier filters left out, unless the current filter selects it. */
export function visibleRanges(ledger: StreamLedger | null | undefined): readonly StreamRange[] {
  if (!ledger) return [];
  const sources = [ledger.source, ...ledger.earlier.map(({ source }) => source)];
  return ledger.ranges.filter(
    (range) =>
      range.except.length === 0 ||
      sources.some(({ stream, subjects }) => stream === range.stream && isSelected(range, subjects)),
  );
}

export function canRun({ source }: StreamLedger, range: StreamRange): boolean {
  return range.stream === source.stream && range.state !== 'gone' && isSelected(range, source.subjects);
}

export function runningRanges(ledger: StreamLedger | null): readonly StreamRange[] {
  return ledger?.ranges.filter(({ stream, state }) => state === 'running' && stream === ledger.source.stream) ?? [];
}

/** Changes the ranges of the current stream. */
export function mapRanges(
  ledger: StreamLedger,
  change: (range: StreamRange) => StreamRange | readonly StreamRange[],
): StreamLedger {
  const ranges = ledger.ranges.flatMap((range) => (range.stream === ledger.source.stream ? change(range) : range));
  return { ...ledger, ranges: boundRanges(ranges) };
}

/** The running ranges have been read up to `sequence`, or the stream no longer has them up to there. */
export function advanceRanges(ledger: StreamLedger, sequence: number, outcome: 'read' | 'gone' = 'read'): StreamLedger {
  const rest = (part: StreamRange): readonly StreamRange[] =>
    outcome === 'gone' ? [{ ...part, state: 'gone' }] : remainderOf(part, ledger.source.subjects);
  const advanced = mapRanges(ledger, (range) =>
    range.state === 'running' ? replacePart(range, [0, sequence], rest) : range,
  );
  return { ...advanced, revision: ledger.revision + 1 };
}

export type NewRange = Pick<StreamRange, 'first' | 'last' | 'storedMs' | 'reason' | 'recordedMs'> &
  Partial<StreamRange>;

export function addRange(ledger: StreamLedger, range: NewRange): StreamLedger {
  if (range.first > range.last) return ledger;
  const { stream, subjects } = ledger.source;
  return {
    ...ledger,
    ranges: boundRanges([...ledger.ranges, { stream, subjects, except: [], state: 'open', ...range }]),
  };
}

/** Moves the cursor forward without a run. Omit `outcome` only if the job wants none of the passed messages. */
export function pass(
  progress: StreamProgress,
  to: StreamPosition,
  outcome?: Pick<StreamRange, 'reason' | 'state' | 'recordedMs'>,
): StreamProgress {
  const { cursor: before, ledger } = progress;
  if (to.sequence <= before.sequence) return progress;
  const cursor = advanceCursor(before, before.stream, to);
  const range = { first: before.sequence + 1, last: to.sequence, storedMs: cursor.storedMs };
  return { cursor, ledger: outcome === undefined ? ledger : addRange(ledger, { ...range, ...outcome }) };
}

/** Sets the cursor back to `to`, because the messages after `shared` are no longer the ones that it has passed. */
export function rewind({ cursor, ledger }: StreamProgress, shared: number, to: StreamPosition): StreamProgress {
  const { unprotected: _unprotected, isInherited, ...old } = ledger.source;
  const source: StreamSource = {
    ...old,
    filterFrom: Math.min(old.filterFrom, shared + 1),
    initialLast: Math.min(old.initialLast, shared),
    ...(isInherited && shared > 0 && { isInherited }),
  };
  const visible = visibleRanges(ledger);
  return {
    cursor: { ...cursor, sequence: to.sequence, storedMs: to.storedMs },
    ledger: mapRanges({ ...ledger, source }, (range) =>
      replacePart(range, [shared + 1, range.last], (part) =>
        range.state === 'dismissed' || !visible.includes(range) ? [] : [{ ...part, state: 'gone' }],
      ),
    ),
  };
}

/** One range covers everything that the old filter has left out. */
export function changeFilter(
  { cursor, ledger }: StreamProgress,
  subjects: readonly string[],
  recordedMs: number,
): StreamProgress {
  const { isInherited, ...old } = ledger.source;
  const changed = mapRanges({ ...ledger, source: { ...old, subjects, filterFrom: cursor.sequence + 1 } }, (range) =>
    isSelected(range, subjects) && !isSelected(range, old.subjects) ? { ...range, recordedMs } : range,
  );
  if (old.subjects.includes('>')) return { cursor, ledger: changed };
  const span = { first: old.filterFrom, last: cursor.sequence, storedMs: cursor.storedMs };
  const reason = isInherited ? 'unknown' : 'filter-changed';
  return { cursor, ledger: addRange(changed, { ...span, subjects: ['>'], except: old.subjects, reason, recordedMs }) };
}

/** Continues where the job left the stream of `fresh`, or else starts like `fresh`. */
export function changeStream({ cursor, ledger }: StreamProgress, fresh: StreamProgress): StreamProgress {
  const known = ledger.earlier.find(({ source }) => source.stream === fresh.cursor.stream);
  const earlier = [{ source: ledger.source, cursor }, ...ledger.earlier.filter((other) => other !== known)];
  const { source } = known ?? fresh.ledger;
  const next = known?.cursor ?? fresh.cursor;
  return {
    cursor: next,
    // What the job left unread is ahead of the cursor again.
    ledger: mapRanges({ ...ledger, source, earlier: earlier.slice(0, EARLIER_STREAMS_MAX) }, (range) =>
      range.state === 'gone' ? range : replacePart(range, [next.sequence + 1, range.last], () => []),
    ),
  };
}
