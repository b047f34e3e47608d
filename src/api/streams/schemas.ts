import { bool, integer, listOf, object, text, time, type ValueOf, word } from '../../base/json/shape.ts';
import { RANGE_REASONS, RANGE_STATES } from '../../jobs/runs/stream-ranges.ts';

const STREAM_RANGE = object(
  {
    stream: text('the JetStream stream'),
    first: integer('the first sequence number'),
    last: integer('the last sequence number; messages in between may have other subjects'),
    reason: word(RANGE_REASONS, 'why the messages started no run; with `unknown`, some may have run'),
    state: word(RANGE_STATES, '`gone` if the stream is known not to have the messages any more'),
    explanation: text('the reason in words'),
    recorded_at: time('when the range was recorded or last extended'),
    needs_attention: bool('false once it is dismissed, or a week old'),
  },
  'StreamRange',
);

export const STREAM_RANGES = object({ items: listOf(STREAM_RANGE, 'by sequence number') }, 'StreamRanges');
export type StreamRanges = ValueOf<typeof STREAM_RANGES>;
