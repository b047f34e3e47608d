/** The time ranges that a timeline can show on either side of now. */
import { useUrlState } from '../components/url-state.ts';

const MINUTE_MS = 60_000;

export const SPANS = [
  { name: '5m', text: '5 min', ms: 5 * MINUTE_MS },
  { name: '1h', text: 'hour', ms: 60 * MINUTE_MS },
  { name: '6h', text: '6 hours', ms: 360 * MINUTE_MS },
  { name: '1d', text: 'day', ms: 1_440 * MINUTE_MS },
  { name: '7d', text: 'week', ms: 10_080 * MINUTE_MS },
] as const;

export type Span = (typeof SPANS)[number];
export type SpanName = Span['name'];

/** The number of markers that fit on half a row. */
const MARKERS = 30;

export function useSpan(fallback: SpanName): readonly [Span, (name: SpanName) => void] {
  const [read, write] = useUrlState();
  const wanted = read('span') || fallback;
  return [SPANS.find(({ name }) => name === wanted) ?? SPANS[1], (name) => write('span', name)];
}

/** Returns the shortest range that shows several runs of a job with this interval. */
export function spanFor(intervalMs: number): SpanName {
  return (SPANS.find(({ ms }) => ms / intervalMs >= MARKERS / 4) ?? SPANS[4]).name;
}

export interface Range {
  readonly from: number;
  readonly to: number;
  readonly step: string;
}

/**
 * Returns the range to request, rounded and slightly wider than the visible one so that the query key is stable for a
 * while.
 */
export function queryRange({ ms }: Span, hasPast: boolean, nowMs: number, steps = MARKERS): Range {
  const slackMs = ms / MARKERS;
  const atMs = Math.floor(nowMs / slackMs) * slackMs;
  return { from: hasPast ? atMs - ms : atMs, to: atMs + ms + slackMs, step: `${ms / steps / 1_000}s` };
}
