/** Changes a job's stream ledger, for the stream's reader or for an operator. */

import { noSuch } from '../../../base/errors.ts';
import { isSameCursor, type StreamCursor } from '../../../jobs/runs/stream-cursor.ts';
import { canRun, type StreamLedger, visibleRanges } from '../../../jobs/runs/stream-ledger.ts';
import { boundRanges, RANGES_MAX, replacePart, type StreamRange } from '../../../jobs/runs/stream-ranges.ts';
import {
  type Applied,
  type ApplyContext,
  appliedToJob,
  jobNamed,
  markSubjectsChanged,
  patchStatus,
  refused,
  statusRow,
} from '../core/apply-context.ts';
import type { StatusRow } from '../model/status-row.ts';
import type { NoteStream, SettleRanges } from '../model/stream-intents.ts';
import { noteLoss } from '../notifications/subscribers.ts';

/** Whether a reader's write follows the job's current state. Without `revision`, only the cursor is compared. */
export function isNextInStream(status: StatusRow, cursor: StreamCursor | null, revision: number | undefined): boolean {
  const current = status.streamLedger?.revision ?? 0;
  return isSameCursor(cursor, status.streamCursor) && (revision ?? current) === current;
}

export function noteStream(applying: ApplyContext, command: NoteStream): Applied {
  const { state } = applying;
  const { name, checkedIndex, afterCursor, cursor, ledger } = command;
  const row = jobNamed(state, name);
  if (
    row?.modifiedIndex !== checkedIndex ||
    !isNextInStream(statusRow(state, row.uid), afterCursor, ledger.revision - 1)
  )
    return refused('conflict', `job '${name}' or its stream position has changed meanwhile`);
  const previousMs = lastRangeMs(statusRow(state, row.uid).streamLedger);
  if (lastRangeMs(ledger) > previousMs) noteLoss(applying, row.uid, 'missed-messages', previousMs);
  patchStatus(state, row.uid, { streamCursor: cursor, streamLedger: ledger });
  return { result: { type: 'noted' }, answer: { type: 'noted' } };
}

function lastRangeMs(ledger: StatusRow['streamLedger']): number {
  return Math.max(0, ...visibleRanges(ledger).map(({ recordedMs }) => recordedMs));
}

/** Selecting nothing is no error, so that a request can be repeated. */
export function settleRanges(applying: ApplyContext, { name, action, from, to }: SettleRanges): Applied {
  const { state } = applying;
  const row = jobNamed(state, name);
  if (row === undefined) return refused('not-found', noSuch('job', name));
  const ledger = statusRow(state, row.uid).streamLedger;
  const within = visibleRanges(ledger).filter(({ first, last }) => first <= (to ?? last) && (from ?? first) <= last);
  // Only an explicit range runs dismissed messages.
  const selected = within.filter((range) => range.state !== 'dismissed' || (action === 'run' && from !== undefined));
  const [example] = selected;
  if (ledger === null || example === undefined) return appliedToJob(state, row);

  const stream = row.job.natsStream;
  const changed = selected.filter(
    (range) => action === 'dismiss' || (range.stream === stream && canRun(ledger, range)),
  );
  if (changed.length === 0) return refused('conflict', whyNotRunnable(ledger, example, stream));
  const change = (part: StreamRange): StreamRange[] => [{ ...part, state: action === 'run' ? 'running' : 'dismissed' }];
  const ranges = boundRanges(
    ledger.ranges.flatMap((range) =>
      changed.includes(range) ? replacePart(range, [from ?? range.first, to ?? range.last], change) : range,
    ),
  );
  if (countRunning(ranges) > Math.max(RANGES_MAX, countRunning(ledger.ranges)))
    return refused('conflict', `at most ${RANGES_MAX} ranges of a job can be running: wait until some have finished`);
  const streamLedger = { ...ledger, ranges, revision: ledger.revision + 1, requests: ledger.requests + 1 };
  patchStatus(state, row.uid, { streamLedger });
  markSubjectsChanged(applying, row.job);
  return appliedToJob(state, row);
}

function countRunning(ranges: readonly StreamRange[]): number {
  return ranges.filter(({ state }) => state === 'running').length;
}

function whyNotRunnable({ source }: StreamLedger, range: StreamRange, jobStream: string): string {
  const { stream, first, last, state } = range;
  const messages = `messages ${first}-${last}`;
  if (state === 'gone') return `stream ${stream} no longer has ${messages}: they can only be dismissed`;
  return stream === source.stream && stream === jobStream
    ? `nats_subjects no longer selects ${messages}: add ${range.subjects.join(', ')} to run them`
    : `the job is not reading stream ${stream}: set nats_stream to ${stream} to run ${messages}`;
}
