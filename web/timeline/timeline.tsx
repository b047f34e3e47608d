/** The timeline chart: one row per job and one marker per run or scheduled time, with details on hover. */
import { type PointerEvent, useCallback, useEffect, useMemo, useRef, useState } from 'react';
import { Link, useLocation } from 'wouter';
import type { ScoreLine } from '../../src/api/job-schemas.ts';
import { DAY_MS, HOUR_MS } from '../../src/base/time-units.ts';
import { encodeSegment } from '../api/client.ts';
import { Shape } from '../components/status-icon.tsx';
import { STATUS_LABELS } from '../format/status.ts';
import { dayOf, formatTime, offsetOf, timeOf } from '../format/time.ts';
import { PAUSED } from '../jobs/job-list.ts';
import { isRange, type Marker, markersOf, mergeMarkers } from './markers.ts';

interface TimelineProps {
  readonly lines: readonly ScoreLine[];
  readonly fromMs: number;
  readonly toMs: number;
  readonly nowMs: number;
  readonly zone: string;
  readonly isNamed?: boolean;
  /** Each job's next run time, or `PAUSED`, for rows with no upcoming marker in range. */
  readonly nexts?: ReadonlyMap<string, string>;
}

/** Half the width of an axis label character in px, used to omit labels that would be clipped. */
const HALF_LETTER = 3.3;
const LINE = 34;
const TOP = 40;
/** Markers closer than this many px are merged. */
const GAP = 11;

export function Timeline({ lines, fromMs, toMs, nowMs, zone, isNamed = true, nexts }: TimelineProps) {
  const [box, width] = useWidth();
  const [hovered, setHovered] = useState<{
    readonly note: Marker;
    readonly job: string;
    readonly x: number;
    readonly y: number;
  }>();
  const [, navigate] = useLocation();
  const { left, right, x } = axisOf(width, isNamed, fromMs, toMs);
  const height = TOP + lines.length * LINE - 10;
  const leastMs = (GAP / Math.max(1, right - left)) * (toMs - fromMs);
  const isShown = useCallback(
    ({ atMs, lastMs, tookMs }: Marker) => atMs <= toMs && Math.max(lastMs, atMs + tookMs) >= fromMs,
    [fromMs, toMs],
  );
  const drawn = useMemo(
    () =>
      lines.map((line) => ({ job: line.job, notes: mergeMarkers(markersOf(line, nowMs), leastMs).filter(isShown) })),
    [lines, nowMs, leastMs, isShown],
  );

  /** Finds the nearest marker in the row, so that a touch need not hit it exactly. */
  const find = (event: PointerEvent | React.MouseEvent) => {
    const place = event.currentTarget.getBoundingClientRect();
    const [px, py] = [event.clientX - place.left, event.clientY - place.top];
    const at = Math.round((py - TOP) / LINE);
    const line = drawn[at];
    if (line === undefined || px < left - 8) return undefined;
    const distance = (note: Marker) =>
      Math.max(0, x(note.atMs) - px, px - Math.max(x(note.lastMs), x(note.atMs + note.tookMs)));
    const [note] = line.notes.filter((one) => distance(one) < 12).sort((one, other) => distance(one) - distance(other));
    return note && { note, job: line.job, x: Math.max(left, x(note.atMs)), y: TOP + at * LINE };
  };

  const hasRoom = (at: number, text: string) => {
    const half = text.length * HALF_LETTER;
    return Math.abs(at - x(nowMs)) > half + 23 && at - half >= 0 && at + half <= width;
  };

  return (
    <div className="score" ref={box}>
      {/* biome-ignore lint/a11y/useKeyWithClickEvents: the same data and links are in keyboard-accessible tables. */}
      <svg
        width={width}
        height={height}
        role="img"
        aria-label={drawn.map(({ job, notes }) => describe(job, notes)).join('. ')}
        className={hovered?.note.run ? 'can-go' : ''}
        onPointerMove={(event) => setHovered(find(event))}
        onPointerLeave={() => setHovered(undefined)}
        onClick={(event) => {
          const found = find(event);
          if (found?.note.run) navigate(`/jobs/${encodeSegment(found.job)}/runs/${encodeSegment(found.note.run)}`);
        }}
      >
        <rect
          className="to-come"
          x={x(Math.max(nowMs, fromMs))}
          y={20}
          width={Math.max(0, right - x(nowMs))}
          height={height - 24}
        />
        {ticks(fromMs, toMs, right - left, zone).map(({ atMs, text }) => (
          <g key={atMs}>
            <path className="grid" d={`M${x(atMs)} 22V${height - 4}`} />
            {hasRoom(x(atMs), text) && (
              <text className="tick" x={x(atMs)} y={13}>
                {text}
              </text>
            )}
          </g>
        ))}
        {drawn.map(({ job, notes }, at) => (
          <g key={job}>
            <path className="grid" d={`M${left} ${TOP + at * LINE}H${right}`} />
            {notes
              .toSorted((one, other) => Number(other.kind === 'next') - Number(one.kind === 'next'))
              .map((note) => (
                <MarkerShape
                  key={`${note.kind}${note.atMs}`}
                  note={note}
                  x={x}
                  y={TOP + at * LINE}
                  from={left}
                  to={right}
                />
              ))}
            {!notes.some(({ kind }) => kind === 'next') && (
              <text className="tick far" x={right - 6} y={TOP + at * LINE + 4}>
                {farTime(nexts?.get(job), toMs, zone)}
              </text>
            )}
          </g>
        ))}
        <path className="now" d={`M${x(nowMs)} 18V${height - 2}`} />
        <rect className="now" x={x(nowMs) - 19} y={2} width={38} height={16} rx={8} />
        <text className="now-text" x={x(nowMs)} y={13.6}>
          now
        </text>
      </svg>
      {isNamed &&
        lines.map(({ job }, at) => (
          <Link
            key={job}
            className="name"
            href={`/jobs/${encodeSegment(job)}`}
            title={job}
            style={{ top: TOP + at * LINE - 11, width: left - 12 }}
          >
            {job}
          </Link>
        ))}
      {hovered !== undefined && (
        <div className="hint" style={{ left: Math.min(hovered.x, width - 120), top: hovered.y + 14 }}>
          <b>{timesOf(hovered.note, zone)}</b>{' '}
          {hovered.note.count > 1 && !isRange(hovered.note) ? `${hovered.note.count} runs, worst outcome: ` : ''}
          {hovered.note.text}
        </div>
      )}
    </div>
  );
}

function MarkerShape(props: {
  readonly note: Marker;
  readonly x: (atMs: number) => number;
  readonly y: number;
  readonly from: number;
  readonly to: number;
}) {
  const { note, y, from, to } = props;
  const within = (at: number) => Math.min(to, Math.max(from, at));
  const [start, end] = [within(props.x(note.atMs)), within(props.x(Math.max(note.lastMs, note.atMs + note.tookMs)))];
  if (isRange(note))
    return <path className={`stretch ${note.kind}`} d={`M${start} ${y}H${Math.max(end, start + 6)}`} />;
  return (
    <>
      {end - start > 7 && (
        <rect className={`took ${note.kind}`} x={start} y={y - 5} width={end - start + 3} height={10} rx={5} />
      )}
      <Shape kind={note.kind} x={start} y={y} />
    </>
  );
}

/** Labels a next run time that is beyond the visible range. */
function farTime(next: string | undefined, toMs: number, zone: string): string {
  if (next === PAUSED) return PAUSED;
  const atMs = Date.parse(next ?? '');
  if (!(atMs > toMs)) return '';
  return `${atMs - toMs < DAY_MS ? timeOf(atMs, zone) : dayOf(atMs, zone)} →`;
}

function timesOf({ atMs, lastMs }: Marker, zone: string): string {
  return lastMs > atMs ? `${formatTime(atMs, zone)} to ${formatTime(lastMs, zone)}` : formatTime(atMs, zone);
}

function describe(job: string, notes: readonly Marker[]): string {
  const counts = new Map<string, number>();
  for (const { kind, count } of notes) counts.set(STATUS_LABELS[kind], (counts.get(STATUS_LABELS[kind]) ?? 0) + count);
  return `${job}: ${[...counts].map(([word, count]) => `${count} ${word}`).join(', ') || 'no runs'}`;
}

/** Maps times to x coordinates, leaving room for job names on the left. */
export function axisOf(width: number, isNamed: boolean, fromMs: number, toMs: number, margin?: number) {
  const left = margin ?? (isNamed ? Math.min(190, Math.max(124, width * 0.17)) : 8);
  const right = width - 10;
  const x = (atMs: number) => left + ((atMs - fromMs) / (toMs - fromMs)) * (right - left);
  return { left, right, x, fromMs, toMs };
}

const STEPS_MIN = [1, 2, 5, 10, 15, 30, 60, 120, 180, 240, 360, 720, 1_440, 2_880, 5_760, 10_080];
/** The room for a label with a month, in px. */
const FULL_LABEL = 90;

/** Returns ticks at round local times, spaced so that their labels fit. In about a week, short labels omit the month. */
export function ticks(fromMs: number, toMs: number, width: number, zone: string, labelWidth = FULL_LABEL) {
  const isShort = labelWidth < FULL_LABEL && toMs - fromMs <= 8 * DAY_MS;
  const most = Math.max(2, Math.floor(width / (isShort ? Math.max(labelWidth, width / 12) : FULL_LABEL)));
  const leastMs = (toMs - fromMs) / most;
  const stepMs =
    STEPS_MIN.map((step) => step * 60_000).find((ms) => ms >= leastMs) ?? Math.ceil(leastMs / DAY_MS) * DAY_MS;
  const offsetMs = offsetOf(fromMs, zone);
  const first = Math.ceil((fromMs + offsetMs) / stepMs) * stepMs - offsetMs;
  return Array.from({ length: Math.floor((toMs - first) / stepMs) + 1 }, (_, at) => {
    const evenMs = first + at * stepMs;
    // Stay at the same local times after a DST change.
    const atMs = stepMs > HOUR_MS ? evenMs + offsetMs - offsetOf(evenMs, zone) : evenMs;
    const [time, day] = [timeOf(atMs, zone), dayOf(atMs, zone)];
    if (stepMs < DAY_MS && !(isShort && time === '00:00')) return { atMs, text: time };
    return { atMs, text: isShort ? day.split(' ', 2).join(' ') : day };
  });
}

export function useWidth(): [(element: HTMLDivElement | null) => void, number] {
  const [width, setWidth] = useState(800);
  const observer = useRef<ResizeObserver>(undefined);
  useEffect(() => () => observer.current?.disconnect(), []);
  const measure = useRef((element: HTMLDivElement | null) => {
    observer.current?.disconnect();
    if (element === null) return;
    observer.current = new ResizeObserver(() => setWidth(element.clientWidth));
    observer.current.observe(element);
    setWidth(element.clientWidth);
  });
  return [measure.current, width];
}
