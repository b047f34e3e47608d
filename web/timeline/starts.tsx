/** A histogram of past and scheduled run starts. */
import type { Starts } from '../../src/api/job-schemas.ts';
import { query } from '../api/client.ts';
import { SLOW_POLL_MS, useApi } from '../api/queries.ts';
import { Card } from '../components/card.tsx';
import { duration, formatTime, formatTimeWithZone, useNow } from '../format/time.ts';
import { axisOf, useWidth } from './timeline.tsx';
import { queryRange, type SpanName, useSpan } from './timeline-card.tsx';

const HEIGHT = 92;
/** Bars on each side of now. Narrow screens get fewer, so that they remain visible. */
const BARS = 60;
const BARS_NARROW = 30;
const NARROW = 500;
const BAR_WIDTH_MAX = 20;
/** See `due-jobs.css`. On narrow screens the due jobs have no margin, so only the values need one. */
const DUE_JOBS_MARGIN = 460;
const VALUES_MARGIN = 56;
/** Past bars are multiples of the intervals in which queues record their history. */
const PAST_STEPS: Readonly<Record<SpanName, string>> = { '5m': '1m', '1h': '1m', '6h': '10m', '1d': '30m', '7d': '3h' };

interface StartsCardProps {
  readonly zone: string;
  readonly span: SpanName;
  readonly hasPast: boolean;
}

export function StartsCard({ zone, span: fallback, hasPast }: StartsCardProps) {
  const [span] = useSpan(fallback);
  const nowMs = useNow();
  const [box, width] = useWidth();
  const range = queryRange(span, hasPast, Date.now(), width < NARROW ? BARS_NARROW : BARS);
  const step = hasPast || span.name === '7d' ? PAST_STEPS[span.name] : range.step;
  const fields = { ...range, step, queues: hasPast ? 'true' : '' };
  const starts = useApi<Starts>(`/v1/starts${query(fields)}`, SLOW_POLL_MS).data?.body;
  // Uses the same axis as the timeline above, so that the two line up.
  const axis = hasPast
    ? axisOf(width, true, nowMs - span.ms, nowMs + span.ms)
    : axisOf(width, true, nowMs, nowMs + span.ms, innerWidth > 900 ? DUE_JOBS_MARGIN : VALUES_MARGIN);
  const { from = '', step_ms: stepMs = 1, counts = [] } = starts ?? {};
  const fromMs = Date.parse(from);
  const bars = counts
    .map((count, at) => ({ count, atMs: fromMs + at * stepMs }))
    .filter(({ count, atMs }) => count > 0 && atMs + stepMs > axis.fromMs && atMs < axis.toMs);
  const most = Math.max(1, ...bars.map(({ count }) => count));
  const coming = bars.filter(({ atMs }) => atMs > nowMs);
  const busiest = coming.reduce((best, bar) => (bar.count > best.count ? bar : best), { count: 0, atMs: 0 });
  const every = stepMs === 60_000 ? 'per minute' : `per ${duration(stepMs)}`;
  const note =
    busiest.count === 0
      ? 'no upcoming scheduled runs'
      : `upcoming peak: ${busiest.count.toLocaleString('en')} at ${formatTimeWithZone(busiest.atMs, zone)}`;
  return (
    <Card title={`Starts ${every}`} note={hasPast && width >= NARROW ? `schedules and queues · ${note}` : note}>
      <div ref={box}>
        <svg width={width} height={HEIGHT} role="img" aria-label={`Starts ${every}, ${note}`}>
          <path className="grid" d={`M${axis.left} ${HEIGHT - 1}H${axis.right}M${axis.left} 5H${axis.right}`} />
          <text className="tick value" x={axis.left - 10} y={9}>
            {most.toLocaleString('en')}
          </text>
          <text className="tick value" x={axis.left - 10} y={HEIGHT - 1}>
            0
          </text>
          {bars.map(({ count, atMs }) => {
            const start = Math.max(axis.left, axis.x(atMs) + 0.75);
            const end = Math.min(axis.right, axis.x(atMs + stepMs) - 0.75);
            const height = Math.max(2, (count / most) * (HEIGHT - 6));
            return (
              <rect
                key={atMs}
                className={!hasPast || atMs > nowMs ? 'bar to-be' : 'bar'}
                x={start}
                y={HEIGHT - 1 - height}
                width={Math.max(1, Math.min(BAR_WIDTH_MAX, end - start))}
                height={height}
                rx={2}
              >
                <title>{`${formatTime(atMs, zone)}: ${count}`}</title>
              </rect>
            );
          })}
          {hasPast && <path className="now" d={`M${axis.x(nowMs)} 0V${HEIGHT}`} />}
        </svg>
      </div>
    </Card>
  );
}
