/** A timeline with its range selector and legend. */
import type { ScoreLine } from '../../src/api/job-schemas.ts';
import { MINUTE_MS } from '../../src/base/time-units.ts';
import { query } from '../api/client.ts';
import { FAST_POLL_MS, useApi } from '../api/queries.ts';
import { Choice } from '../components/choice.tsx';
import { Legend } from '../components/status-icon.tsx';
import { useUrlState } from '../components/url-state.ts';
import type { Status } from '../format/status.ts';
import { isLocalOffset, useNow } from '../format/time.ts';
import { Timeline } from './timeline.tsx';

/** The time ranges that a timeline can show on either side of now. */
const SPANS = [
  { name: '5m', text: '5 min', ms: 5 * MINUTE_MS },
  { name: '1h', text: 'hour', ms: 60 * MINUTE_MS },
  { name: '6h', text: '6 hours', ms: 360 * MINUTE_MS },
  { name: '1d', text: 'day', ms: 1_440 * MINUTE_MS },
  { name: '7d', text: 'week', ms: 10_080 * MINUTE_MS },
] as const;

type Span = (typeof SPANS)[number];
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

interface Range {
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

interface TimelineCardProps {
  readonly title?: string;
  readonly jobs: readonly string[];
  readonly zone: string;
  readonly span: SpanName;
  readonly isNamed?: boolean;
  readonly nexts?: ReadonlyMap<string, string>;
}

const MARKERS_MAX = 100;
const KINDS: readonly Status[] = ['ok', 'run', 'late', 'bad', 'missed', 'blocked', 'skip', 'next'];
export const SPAN_CHOICES = SPANS.map(({ name, text }) => [name, text] as const);

/** Loads one timeline row per job. */
function useTimelineRows(jobs: readonly string[], fallback: SpanName): readonly ScoreLine[] {
  const [span] = useSpan(fallback);
  const range = { ...queryRange(span, true, Date.now()), limit: MARKERS_MAX };
  const path = jobs.length === 0 ? null : `/v1/score${query({ jobs: jobs.join(','), ...range })}`;
  const found = useApi<readonly ScoreLine[]>(path, FAST_POLL_MS).data?.body ?? [];
  return jobs.map((job) => found.find((line) => line.job === job) ?? { job, past: [], unplanned: [], next: [] });
}

export function TimelineCard({ title = 'Timeline', jobs, zone, span: fallback, ...rest }: TimelineCardProps) {
  const [span, choose] = useSpan(fallback);
  const nowMs = useNow();
  const lines = useTimelineRows(jobs, fallback);
  return (
    <section className="card">
      <div className="row reach">
        <h2>{title}</h2>
        <Choice label="Time range" values={SPAN_CHOICES} value={span.name} onChange={choose} />
        <small className={isLocalOffset(zone) ? '' : 'foreign'}>{zone}</small>
      </div>
      <Timeline {...rest} lines={lines} fromMs={nowMs - span.ms} toMs={nowMs + span.ms} nowMs={nowMs} zone={zone} />
      <Legend kinds={KINDS} />
    </section>
  );
}
