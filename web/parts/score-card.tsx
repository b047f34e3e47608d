/** A timeline with its range selector and legend. */
import type { ScoreLine } from '../../src/api/rows/job-answers.ts';
import { query } from '../api.ts';
import { SOON_MS, useApi } from '../data.ts';
import type { Kind } from '../outcome.ts';
import { askedRange, SPANS, type SpanName, useSpan } from '../span.ts';
import { isMine, useNow } from '../time.ts';
import { Choice } from './choice.tsx';
import { Legend } from './mark.tsx';
import { Score } from './score.tsx';

interface ScoreCardProps {
  readonly jobs: readonly string[];
  readonly zone: string;
  readonly span: SpanName;
  readonly hasPast?: boolean;
  readonly isNamed?: boolean;
  readonly nexts?: ReadonlyMap<string, string>;
}

const NOTES_MAX = 100;
const KINDS: readonly Kind[] = ['ok', 'run', 'late', 'bad', 'missed', 'skip', 'next'];
const CHOICES = SPANS.map(({ name, text }) => [name, text] as const);

/** Loads one timeline row per job. Callers with the same jobs and range share the query. */
export function useLines(jobs: readonly string[], fallback: SpanName, hasPast = true): readonly ScoreLine[] {
  const [span] = useSpan(fallback);
  const range = { ...askedRange(span, hasPast, Date.now()), limit: NOTES_MAX };
  const path = jobs.length === 0 ? null : `/v1/score${query({ jobs: jobs.join(','), ...range })}`;
  const found = useApi<readonly ScoreLine[]>(path, SOON_MS).data?.body ?? [];
  return jobs.map((job) => found.find((line) => line.job === job) ?? { job, past: [], unplanned: [], next: [] });
}

export function ScoreCard({ jobs, zone, span: fallback, hasPast = true, ...rest }: ScoreCardProps) {
  const [span, choose] = useSpan(fallback);
  const nowMs = useNow();
  const lines = useLines(jobs, fallback, hasPast);
  return (
    <section className="card">
      <div className="row reach">
        <h2>{hasPast ? 'Timeline' : 'Upcoming timeline'}</h2>
        <Choice label="Time range" values={CHOICES} value={span.name} onChange={choose} />
        <small className={isMine(zone) ? '' : 'foreign'}>{zone}</small>
      </div>
      <Score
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
