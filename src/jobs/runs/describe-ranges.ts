/** Puts the ranges of stream messages without a run into words. */
import { pluralize } from '../../base/text/pluralize.ts';
import { type StreamLedger, visibleRanges } from './stream-ledger.ts';
import { needsAttention, type RangeReason, type StreamRange } from './stream-ranges.ts';

const EXPLANATIONS: Readonly<Record<RangeReason, string>> = {
  'filter-changed': 'left out by an earlier filter',
  'stream-changed': 'unread when nats_stream changed',
  discarded: 'discarded by the stream before being read',
  binary: 'not text, which requires nats_encoding: base64',
  invalid: 'too large, or not valid for the executor (see the log)',
  unknown:
    'outcome unknown after a restore, an upgrade or a merge of ranges, or because NATS does not say what it removed',
};
const UNCOUNTED =
  "outcome unknown, and no longer stored (if the stream was replaced, the last number is the old stream's, and represents any number of unseen messages, or none)";
const DESCRIBED_MAX = 3;

/** Whether the range may include the unseen end of a replaced stream, so that its size is no upper bound. */
function isUncounted({ reason, state }: StreamRange): boolean {
  return reason === 'unknown' && state === 'gone';
}

export function summarizeRanges(ranges: readonly StreamRange[], count: number): string {
  if (ranges.some(isUncounted)) return 'an unknown number of stream messages may have no run';
  return `up to ${pluralize(count, 'stream message')} without a run`;
}

export function explainRange(range: StreamRange): string {
  const { reason, except } = range;
  return `${isUncounted(range) ? UNCOUNTED : EXPLANATIONS[reason]}${except.length === 0 ? '' : ` (subjects other than ${except.join(', ')})`}`;
}

export function describeSequences({ first, last }: Pick<StreamRange, 'first' | 'last'>): string {
  return first === last ? String(first) : `${first}-${last}`;
}

/** The most recently recorded ones, newest first. */
export function describeRanges(ranges: readonly StreamRange[]): string {
  const newest = ranges.toSorted((left, right) => right.recordedMs - left.recordedMs).slice(0, DESCRIBED_MAX);
  const texts = newest.map((range) => `${range.stream} ${describeSequences(range)}: ${explainRange(range)}`);
  return `${texts.join('; ')}${ranges.length > DESCRIBED_MAX ? `; and ${ranges.length - DESCRIBED_MAX} more` : ''}`;
}

/** A clause for `job why`, or ''. */
export function rangesClause(name: string, ledger: StreamLedger | undefined, nowMs: number): string {
  const ranges = visibleRanges(ledger).filter((range) => needsAttention(range, nowMs));
  if (ranges.length === 0) return '';
  return `; stream messages without a run: ${describeRanges(ranges)}; to run or dismiss them, see carillon job ranges ${name}`;
}

/** A clause for `job why` with the warnings about the settings of the job's stream, or ''. */
export function streamWarningsClause(stream: string, ledger: StreamLedger | undefined): string {
  const warnings = ledger?.source.stream === stream ? (ledger.source.observed?.warnings ?? []) : [];
  return warnings.map((warning) => `; ${warning}`).join('');
}
