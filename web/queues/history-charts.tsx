/** Charts of a queue's depth and throughput over time. Pointing at either shows the values of that moment in both. */
import { type PointerEvent, type ReactNode, useState } from 'react';
import type { QueueSample } from '../../src/api/queues/schemas.ts';
import { Choice } from '../components/choice.tsx';
import { useUrlState } from '../components/url-state.ts';
import { formatTime, offsetOf, timeOf, useZone } from '../format/time.ts';
import { useWidth } from '../timeline/timeline.tsx';
import { axisMax, ticksOf } from './chart-scale.ts';
import { figure } from './queue-text.ts';

const MINUTE_MS = 60_000;
const SPANS = [
  { name: '', text: '5 min', ms: 5 * MINUTE_MS, tickMs: MINUTE_MS },
  { name: '1h', text: 'hour', ms: 60 * MINUTE_MS, tickMs: 15 * MINUTE_MS },
  { name: '3h', text: '3 hours', ms: 180 * MINUTE_MS, tickMs: 60 * MINUTE_MS },
] as const;

interface Series {
  readonly field: Exclude<keyof QueueSample, 'at'>;
  readonly text: string;
  /** The class that sets the colour and dash pattern. */
  readonly style: string;
}

/** The first series of a chart is also filled. */
const DEPTH: readonly Series[] = [
  { field: 'waiting', text: 'waiting', style: 'series-waiting' },
  { field: 'running', text: 'running', style: 'series-running' },
  { field: 'retrying', text: 'retrying', style: 'series-failed' },
];
const THROUGHPUT: readonly Series[] = [
  { field: 'out_per_minute', text: 'finished', style: 'series-finished' },
  { field: 'in_per_minute', text: 'enqueued', style: 'series-enqueued' },
  { field: 'failed_per_minute', text: 'failed attempts', style: 'series-failed' },
];

type Sample = QueueSample & { readonly atMs: number };

export function HistoryCharts({ history }: { readonly history: readonly QueueSample[] }): ReactNode {
  const zone = useZone();
  const [read, write] = useUrlState();
  const [pointedMs, setPointedMs] = useState<number>();
  const span = SPANS.find(({ name }) => name === read('span')) ?? SPANS[0];
  const all = history.map((sample) => ({ ...sample, atMs: Date.parse(sample.at) }));
  // The server's clock, so that a browser with a wrong clock still shows the samples.
  const toMs = all.at(-1)?.atMs ?? Date.now();
  const samples = all.filter(({ atMs }) => atMs >= toMs - span.ms);
  const pointed = samples.find(({ atMs }) => atMs === pointedMs);
  const common = { samples, pointed, toMs, span, zone, onPoint: setPointedMs };
  return (
    <section className="card">
      <div className="row reach">
        <h2>History</h2>
        <Choice
          label="Period"
          values={SPANS.map(({ name, text }) => [name, text] as const)}
          value={span.name}
          onChange={(name) => write('span', name)}
        />
        <small className="foreign">{pointed === undefined ? zone : formatTime(pointed.atMs, zone, 'second')}</small>
      </div>
      {samples.length < 2 ? (
        <p className="soft none">No history yet. This server takes a sample every 5 seconds.</p>
      ) : (
        <div className="charts">
          <Chart title="Depth" series={DEPTH} {...common} />
          <Chart title="Runs per minute" series={THROUGHPUT} {...common} />
        </div>
      )}
    </section>
  );
}

const HEIGHT = 160;
const [LEFT, TOP, BOTTOM] = [36, 8, HEIGHT - 22];
/** Half the width of a time label. */
const LABEL_MARGIN = 16;
const COMPACT = new Intl.NumberFormat('en', { notation: 'compact' });

interface ChartProps {
  readonly title: string;
  readonly series: readonly Series[];
  readonly samples: readonly Sample[];
  readonly pointed: Sample | undefined;
  readonly toMs: number;
  readonly span: (typeof SPANS)[number];
  readonly zone: string;
  readonly onPoint: (atMs: number | undefined) => void;
}

function Chart({ title, series, samples, pointed, toMs, span, zone, onPoint }: ChartProps): ReactNode {
  const [box, width] = useWidth();
  const peakOf = ({ field }: Series): number => Math.max(...samples.map((sample) => sample[field]));
  const most = axisMax(Math.max(...series.map(peakOf)));
  const right = width - 4;
  const x = (atMs: number): number => right - ((toMs - atMs) / span.ms) * (right - LEFT);
  const y = (value: number): number => BOTTOM - (value / most) * (BOTTOM - TOP);
  const lineOf = ({ field }: Series): string =>
    `M${samples.map((sample) => `${x(sample.atMs).toFixed(1)} ${y(sample[field]).toFixed(1)}`).join('L')}`;
  const point = ({ clientX, currentTarget }: PointerEvent): void => {
    const distance = ({ atMs }: Sample): number =>
      Math.abs(currentTarget.getBoundingClientRect().x + x(atMs) - clientX);
    onPoint(samples.reduce((best, sample) => (distance(sample) < distance(best) ? sample : best)).atMs);
  };
  const shown = pointed ?? samples.at(-1);
  // A line that stays at zero would only cover the others.
  const drawn = series.filter((one, at) => at === 0 || peakOf(one) > 0);
  const summary = series.map((one) => `${one.text}: peak ${figure(peakOf(one))}`).join(', ');
  return (
    <figure className="chart">
      <figcaption>
        <b>{title}</b>
        {series.map(({ field, text, style }) => (
          <span key={field}>
            <svg width="14" height="8" aria-hidden="true" className={style}>
              <path className="series" d="M0 4H14" />
            </svg>
            {text} <b>{figure(shown?.[field] ?? null)}</b>
          </span>
        ))}
      </figcaption>
      <div ref={box}>
        <svg
          width={width}
          height={HEIGHT}
          role="img"
          aria-label={`${title}, ${span.text}. ${summary}`}
          onPointerMove={point}
          onPointerDown={point}
          onPointerLeave={({ pointerType }) => pointerType === 'mouse' && onPoint(undefined)}
        >
          {[0, most / 2, most].map((value) => (
            <g key={value}>
              <path className="grid" d={`M${LEFT} ${y(value)}H${right}`} />
              <text className="tick value" x={LEFT - 7} y={y(value) + 4}>
                {COMPACT.format(value)}
              </text>
            </g>
          ))}
          {ticksOf(toMs - span.ms, toMs, span.tickMs, offsetOf(toMs, zone))
            .filter((atMs) => x(atMs) < width - LABEL_MARGIN)
            .map((atMs) => (
              <text key={atMs} className="tick" x={x(atMs)} y={HEIGHT - 4}>
                {timeOf(atMs, zone)}
              </text>
            ))}
          {pointed !== undefined && <path className="cursor" d={`M${x(pointed.atMs)} ${TOP}V${BOTTOM}`} />}
          {drawn.map((one, at) => (
            <g key={one.field} className={one.style}>
              {at === 0 && <path className="area" d={`${lineOf(one)}V${BOTTOM}H${x(samples[0]?.atMs ?? toMs)}Z`} />}
              <path className="series" d={lineOf(one)} />
              {shown !== undefined && <circle cx={x(shown.atMs)} cy={y(shown[one.field])} r={3} />}
            </g>
          ))}
        </svg>
      </div>
    </figure>
  );
}
