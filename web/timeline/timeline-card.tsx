/** A timeline with its range selector and legend. */
import type { ScoreLine } from '../../src/api/job-schemas.ts';
import { query } from '../api/client.ts';
import { FAST_POLL_MS, useApi } from '../api/queries.ts';
import { Choice } from '../components/choice.tsx';
import { Legend } from '../components/status-icon.tsx';
import type { Status } from '../format/status.ts';
import { isLocalOffset, useNow } from '../format/time.ts';
import { queryRange, SPANS, type SpanName, useSpan } from './span.ts';
import { Timeline } from './timeline.tsx';

interface TimelineCardProps {
  readonly jobs: readonly string[];
  readonly zone: string;
  readonly span: SpanName;
  readonly hasPast?: boolean;
  readonly isNamed?: boolean;
  readonly nexts?: ReadonlyMap<string, string>;
}

const MARKERS_MAX = 100;
const KINDS: readonly Status[] = ['ok', 'run', 'late', 'bad', 'missed', 'skip', 'next'];
const CHOICES = SPANS.map(({ name, text }) => [name, text] as const);

/** Loads one timeline row per job. Callers with the same jobs and range share the query. */
export function useTimelineRows(jobs: readonly string[], fallback: SpanName, hasPast = true): readonly ScoreLine[] {
  const [span] = useSpan(fallback);
  const range = { ...queryRange(span, hasPast, Date.now()), limit: MARKERS_MAX };
  const path = jobs.length === 0 ? null : `/v1/score${query({ jobs: jobs.join(','), ...range })}`;
  const found = useApi<readonly ScoreLine[]>(path, FAST_POLL_MS).data?.body ?? [];
  return jobs.map((job) => found.find((line) => line.job === job) ?? { job, past: [], unplanned: [], next: [] });
}

export function TimelineCard({ jobs, zone, span: fallback, hasPast = true, ...rest }: TimelineCardProps) {
  const [span, choose] = useSpan(fallback);
  const nowMs = useNow();
  const lines = useTimelineRows(jobs, fallback, hasPast);
  return (
    <section className="card">
      <div className="row reach">
        <h2>{hasPast ? 'Timeline' : 'Upcoming timeline'}</h2>
        <Choice label="Time range" values={CHOICES} value={span.name} onChange={choose} />
        <small className={isLocalOffset(zone) ? '' : 'foreign'}>{zone}</small>
      </div>
      <Timeline
        {...rest}
        lines={lines}
        fromMs={hasPast ? nowMs - span.ms : nowMs}
        toMs={nowMs + span.ms}
        nowMs={nowMs}
        zone={zone}
      />
      {hasPast && <Legend kinds={KINDS} />}
    </section>
  );
}
