/** A line chart of a queue's history. */
import type { PointerEvent, ReactNode } from 'react';
import type { QueueInterval } from '../../src/api/queues/schemas.ts';
import { DAY_MS } from '../../src/base/time-units.ts';
import { dayOf, duration, offsetOf, timeOf } from '../format/time.ts';
import { useWidth } from '../timeline/timeline.tsx';
import { axisMax, ticksOf, timeUnitOf } from './chart-scale.ts';
import { figure } from './queue-text.ts';

export interface Series {
  readonly field: Exclude<keyof QueueInterval, 'at'>;
  readonly text: string;
  /** The class that sets the colour and dash pattern. */
  readonly style: string;
}

type Sample = Partial<QueueInterval> & { readonly atMs: number };

const HEIGHT = 130;
const [LEFT, TOP, BOTTOM] = [46, 8, HEIGHT - 22];
/** Half the width of a time label. */
const LABEL_MARGIN = 30;
const COMPACT = new Intl.NumberFormat('en', { notation: 'compact' });

interface ChartProps {
  readonly title: string;
  readonly series: readonly Series[];
  readonly samples: readonly Sample[];
  readonly pointed: Sample | undefined;
  /** The legend's values while nothing is pointed at. Default: the last sample. */
  readonly summary: QueueInterval | undefined;
  readonly fromMs: number;
  readonly toMs: number;
  readonly tickMs: number;
  readonly isDuration?: boolean;
  readonly zone: string;
  readonly onPoint: (atMs: number | undefined) => void;
}

export function HistoryChart(props: ChartProps): ReactNode {
  const { title, series, samples, pointed, summary, fromMs, toMs, tickMs, isDuration = false, zone, onPoint } = props;
  const [box, width] = useWidth();
  const peakOf = ({ field }: Series): number => Math.max(...samples.map((sample) => sample[field] ?? 0));
  const peak = Math.max(...series.map(peakOf));
  const [unit, suffix] = isDuration ? timeUnitOf(peak) : [1, ''];
  const most = unit * axisMax(peak / unit);
  const right = width - 4;
  const x = (atMs: number): number => right - ((toMs - atMs) / (toMs - fromMs)) * (right - LEFT);
  const y = (value: number): number => BOTTOM - (value / most) * (BOTTOM - TOP);
  const lineOf = ({ field }: Series): string =>
    samples
      .map(({ atMs, [field]: value }, at) => {
        if (typeof value !== 'number') return '';
        const position = `${x(atMs).toFixed(1)} ${y(value).toFixed(1)}`;
        // An interval without runs has no latency. The short stroke keeps a lone value visible.
        return typeof samples[at - 1]?.[field] === 'number'
          ? `L${position}`
          : `M${position}${isDuration ? 'm-3 0h3' : ''}`;
      })
      .join('');
  const format = (value: number | null = null): string => {
    if (isDuration && value !== null) return duration(value);
    return value !== null && value > 0 && value < 0.1 ? '< 0.1' : figure(value);
  };
  const point = ({ clientX, currentTarget }: PointerEvent): void => {
    const distance = ({ atMs }: Sample): number =>
      Math.abs(currentTarget.getBoundingClientRect().x + x(atMs) - clientX);
    onPoint(samples.reduce((best, sample) => (distance(sample) < distance(best) ? sample : best)).atMs);
  };
  const shown = pointed ?? samples.at(-1);
  // A line that stays at zero would only cover the others.
  const drawn = series.filter((one, at) => at === 0 || peakOf(one) > 0);
  const peaks = series.map((one) => `${one.text}: peak ${format(peakOf(one))}`).join(', ');
  return (
    <figure className="chart">
      <figcaption>
        <b>{title}</b>
        {series.map(({ field, text, style }) => (
          <span key={field}>
            <svg width="14" height="8" aria-hidden="true" className={style}>
              <path className="series" d="M0 4H14" />
            </svg>
            {text} <b>{format((pointed ?? summary ?? shown)?.[field])}</b>
          </span>
        ))}
      </figcaption>
      <div ref={box}>
        <svg
          width={width}
          height={HEIGHT}
          role="img"
          aria-label={`${title}. ${peaks}`}
          onPointerMove={point}
          onPointerDown={point}
          onPointerLeave={({ pointerType }) => pointerType === 'mouse' && onPoint(undefined)}
        >
          {[0, most / 2, most].map((value) => (
            <g key={value}>
              <path className="grid" d={`M${LEFT} ${y(value)}H${right}`} />
              <text className="tick value" x={LEFT - 7} y={y(value) + 4}>
                {value === 0 ? 0 : `${COMPACT.format(value / unit)}${suffix}`}
              </text>
            </g>
          ))}
          {ticksOf(fromMs, toMs, tickMs, offsetOf(toMs, zone))
            // Across a DST change, midnight would otherwise be labelled with the day before.
            .map((atMs) => (tickMs < DAY_MS ? atMs : atMs + offsetOf(toMs, zone) - offsetOf(atMs, zone)))
            .filter((atMs) => x(atMs) < width - LABEL_MARGIN)
            .map((atMs) => (
              <text key={atMs} className="tick" x={x(atMs)} y={HEIGHT - 4}>
                {(tickMs < DAY_MS ? timeOf : dayOf)(atMs, zone)}
              </text>
            ))}
          {pointed !== undefined && <path className="cursor" d={`M${x(pointed.atMs)} ${TOP}V${BOTTOM}`} />}
          {drawn.map((one, at) => (
            <g key={one.field} className={one.style}>
              {at === 0 && !isDuration && (
                <path className="area" d={`${lineOf(one)}V${BOTTOM}H${x(samples[0]?.atMs ?? toMs)}Z`} />
              )}
              <path className="series" d={lineOf(one)} />
              {typeof shown?.[one.field] === 'number' && (
                <circle cx={x(shown.atMs)} cy={y(Math.min(most, shown[one.field] ?? 0))} r={3} />
              )}
            </g>
          ))}
        </svg>
      </div>
    </figure>
  );
}
