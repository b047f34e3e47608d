/** A job's durations and outcomes by day, with its timeout and edits. The pointer or the arrow keys select a day. */
import { type KeyboardEvent, type PointerEvent, type ReactNode, useState } from 'react';
import type { JobEdit, JobStatistics } from '../../src/api/statistics/schemas.ts';
import { DAY_MS } from '../../src/base/time-units.ts';
import { dayOf, duration } from '../format/time.ts';
import { useWidth } from '../timeline/timeline.tsx';
import { BAR_HEIGHT_MAX } from './day-bars.ts';
import { dayNumber, dayTicks, durationAxis } from './day-scale.ts';
import { DayStrip } from './day-strip.tsx';
import { durationText, editsText, outcomesText } from './statistics-text.ts';

const [LEFT, TOP, PLOT_HEIGHT] = [46, 28, 130];
/** The chart of a new job covers this many days. */
const DAYS_MIN = 7;
/** With more edited days, each gets only a mark above the chart, because their lines would hide the durations. */
const EDIT_LINES_MAX = 8;
const TICK_WIDTH = 64;
/** How far the last date may reach into the card's padding. */
const OVERHANG = 14;
/** The width that the words "no statistics" need. */
const NOTE_WIDTH = 90;
const KEY_STEPS: Readonly<Record<string, number>> = {
  ArrowLeft: -1,
  ArrowDown: -1,
  ArrowRight: 1,
  ArrowUp: 1,
  PageDown: -7,
  PageUp: 7,
  Home: Number.NEGATIVE_INFINITY,
  End: Number.POSITIVE_INFINITY,
};

export function editsByDay(edits: readonly JobEdit[]): ReadonlyMap<number, readonly JobEdit[]> {
  const byDay = new Map<number, readonly JobEdit[]>();
  for (const edit of edits) byDay.set(dayNumber(edit.at), [...(byDay.get(dayNumber(edit.at)) ?? []), edit]);
  return byDay;
}

export function DayChart({ statistics }: { readonly statistics: JobStatistics }): ReactNode {
  const { days, timeout_ms: timeoutMs, max_duration_ms: longestMs } = statistics;
  const [box, width] = useWidth();
  const [chosen, setChosen] = useState<number>();
  const byDay = new Map(days.map((day) => [dayNumber(day.date), day]));
  const last = dayNumber(statistics.until);
  const begin = Math.min(last, ...byDay.keys(), Math.max(dayNumber(statistics.since), dayNumber(statistics.begins_at)));
  const first = Math.min(begin, last - DAYS_MIN + 1);
  const edits = editsByDay(statistics.edits.filter(({ at }) => dayNumber(at) >= first));
  const clamp = (day: number): number => Math.max(begin, Math.min(last, day));
  const selected = clamp(chosen ?? Math.max(...byDay.keys()));

  const highestMeanMs = Math.max(...days.map((day) => day.mean_duration_ms ?? 0));
  const axis = longestMs === null ? undefined : durationAxis(highestMeanMs, longestMs, timeoutMs);
  const bottom = axis === undefined ? TOP : TOP + PLOT_HEIGHT;
  const stripBottom = bottom + 12 + BAR_HEIGHT_MAX;
  const dayWidth = (width - LEFT) / (last - first + 1);
  const x = (day: number): number => Math.round(10 * (LEFT + (day - first + 0.5) * dayWidth)) / 10;
  const y = (ms: number): number => Math.round(10 * (bottom - Math.min(1, ms / (axis?.maxMs ?? 1)) * PLOT_HEIGHT)) / 10;
  const points = [...byDay].flatMap(([day, { mean_duration_ms: meanMs, max_duration_ms: maxMs }]) =>
    meanMs === null ? [] : [{ day, at: `${x(day)} ${y(meanMs)}`, meanMs, maxMs: maxMs ?? meanMs }],
  );
  const follows = (at: number): boolean => points[at - 1]?.day === (points[at]?.day ?? 0) - 1;
  const isTimeoutDrawn = axis !== undefined && timeoutMs !== null && timeoutMs <= axis.maxMs;

  const figures = byDay.get(selected);
  const edited = edits.get(selected);
  const selectedText = [
    outcomesText(figures),
    figures?.mean_duration_ms != null &&
      `mean ${duration(figures.mean_duration_ms)}, longest ${durationText(figures.max_duration_ms)}`,
    edited && editsText(edited),
  ]
    .filter(Boolean)
    .join('; ');
  const point = ({ clientX, currentTarget }: PointerEvent): void =>
    setChosen(first + Math.floor((clientX - currentTarget.getBoundingClientRect().x - LEFT) / dayWidth));
  const step = (event: KeyboardEvent): void => {
    const by = KEY_STEPS[event.key];
    if (by === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    setChosen(clamp(selected + by));
  };
  // Only the latest edit is labelled, so that labels never overlap.
  const [labelledDay, labelled] = [...edits].at(-1) ?? [];
  return (
    <div className="chart day-chart">
      <div
        ref={box}
        role="slider"
        tabIndex={0}
        aria-label="Day in the chart of durations and outcomes"
        aria-valuemin={begin}
        aria-valuemax={last}
        aria-valuenow={selected}
        aria-valuetext={`${dayOf(selected * DAY_MS, 'UTC')}: ${selectedText}`}
        onKeyDown={step}
        onPointerMove={point}
        onPointerDown={point}
        onPointerLeave={({ pointerType }) => pointerType === 'mouse' && setChosen(undefined)}
      >
        <svg width={width} height={stripBottom + 22} aria-hidden="true">
          {begin > first && (
            <rect className="to-come" x={LEFT} y={TOP} width={(begin - first) * dayWidth} height={stripBottom - TOP} />
          )}
          {(begin - first) * dayWidth > NOTE_WIDTH && (
            <text className="tick" x={x((first + begin - 1) / 2)} y={TOP + 17}>
              no statistics
            </text>
          )}
          <path className="grid" d={`M${LEFT} ${stripBottom}H${width}`} />
          {axis?.ticks.map(({ value, text }) => (
            <g key={value}>
              <path className="grid" d={`M${LEFT} ${y(value)}H${width}`} />
              <text className="tick value" x={LEFT - 7} y={y(value) + 4}>
                {text}
              </text>
            </g>
          ))}
          {dayTicks(first, last, (width - LEFT) / TICK_WIDTH).map(({ value, text }) => (
            <g key={value}>
              <path className="cursor" d={`M${x(value)} ${stripBottom + 2}v4`} />
              <text className="tick" x={Math.min(x(value), width + OVERHANG - 3.2 * text.length)} y={stripBottom + 18}>
                {text}
              </text>
            </g>
          ))}
          <path
            className="longest"
            strokeWidth={Math.max(1, Math.min(8, 0.72 * dayWidth))}
            d={points.map(({ at, maxMs }) => `M${at}V${y(maxMs)}`).join('')}
          />
          {isTimeoutDrawn && <path className="timeout" d={`M${LEFT} ${y(timeoutMs)}H${width}`} />}
          <path
            className="edit"
            d={[...edits.keys()]
              .map((day) => `M${x(day)} ${TOP - 9}V${edits.size > EDIT_LINES_MAX ? TOP - 3 : bottom + 4}`)
              .join('')}
          />
          {labelledDay !== undefined && labelled !== undefined && (
            <EditLabel text={editsText(labelled)} x={x(labelledDay)} width={width} />
          )}
          {chosen !== undefined && <path className="cursor" d={`M${x(selected)} ${TOP}V${stripBottom}`} />}
          <g className="series-finished">
            <path className="gaps" d={points.map(({ at }, index) => (index === 0 ? 'M' : 'L') + at).join('')} />
            <path className="series" d={points.map(({ at }, index) => (follows(index) ? 'L' : 'M') + at).join('')} />
            {points
              .filter(({ day }, index) => day === selected || !(follows(index) || follows(index + 1)))
              .map(({ day, meanMs }) => (
                <circle key={day} cx={x(day)} cy={y(meanMs)} r={day === selected ? 3.5 : 2} />
              ))}
          </g>
          <text className="tick value" x={LEFT - 7} y={stripBottom}>
            runs
          </text>
          <DayStrip days={days} first={first} last={last} left={LEFT} width={width - LEFT} bottom={stripBottom} />
        </svg>
      </div>
      <p className="selected-day">
        <b>{dayOf(selected * DAY_MS, 'UTC')}:</b> {selectedText.replace(/(?<=\d) /g, '\u00a0')}
      </p>
      <div className="legend">
        {axis !== undefined && <Key text="mean" className="series series-finished" />}
        {axis !== undefined && (
          <Key
            text={(longestMs ?? 0) > axis.maxMs ? 'longest, cut off at the top' : 'longest'}
            className="longest"
            d="M7 0V12"
          />
        )}
        {axis !== undefined && timeoutMs !== null && (
          <Key
            text={`timeout ${duration(timeoutMs)}${isTimeoutDrawn ? '' : ', above the chart'}`}
            className="timeout"
          />
        )}
        {edits.size > 0 && <Key text="edited" className="edit" d="M7 0V12" />}
        {statistics.succeeded > 0 && <BarKey text="succeeded" kind="ok" height={6} />}
        {statistics.failed > 0 && <BarKey text="failed" kind="bad" height={11} />}
        {statistics.missed > 0 && <BarKey text="missed" kind="missed" height={11} />}
        {statistics.skipped + statistics.cancelled > 0 && <BarKey text="skipped or cancelled" kind="skip" height={3} />}
      </div>
    </div>
  );
}

/** Centred on the edit, as far as the chart's edges allow. */
function EditLabel({ text, x, width }: { readonly text: string; readonly x: number; readonly width: number }) {
  const half = 3 * text.length;
  return (
    <text className="tick" x={Math.max(half, Math.min(width - half, x))} y={TOP - 15}>
      {text}
    </text>
  );
}

function Key({
  text,
  className,
  d = 'M0 6H14',
}: {
  readonly text: string;
  readonly className: string;
  readonly d?: string;
}) {
  return (
    <span>
      <svg width="14" height="12" aria-hidden="true">
        <path className={className} strokeWidth={6} d={d} />
      </svg>
      {text}
    </span>
  );
}

function BarKey({ text, kind, height }: { readonly text: string; readonly kind: string; readonly height: number }) {
  return (
    <span>
      <svg width="6" height="12" aria-hidden="true">
        <rect className={kind} x={0.5} y={11.5 - height} width={5} height={height} rx={1.2} />
      </svg>
      {text}
    </span>
  );
}
