/** A strip of daily outcomes, for use inside an SVG element. */
import type { ReactNode } from 'react';
import type { StatisticsDay } from '../../src/api/statistics/schemas.ts';
import { barsOf } from './day-bars.ts';

interface DayStripProps {
  readonly days: readonly StatisticsDay[];
  readonly first: number;
  readonly last: number;
  readonly left: number;
  readonly width: number;
  readonly bottom: number;
}

/** The least width of a bar with its gap. */
const PITCH_MIN = 3;
const BAR_WIDTH_MAX = 24;

export function DayStrip({ days, first, last, left, width, bottom }: DayStripProps): ReactNode {
  const dayWidth = width / (last - first + 1);
  return barsOf(days, first, last, Math.floor(width / PITCH_MIN)).map((bar) => {
    const pitch = (bar.last - bar.first + 1) * dayWidth;
    const barWidth = Math.min(BAR_WIDTH_MAX, 0.72 * pitch);
    return bar.parts.map(({ kind, height }, at) => (
      <rect
        key={`${bar.last} ${kind}`}
        className={kind}
        x={left + (bar.first - first) * dayWidth + (pitch - barWidth) / 2}
        y={bottom - height - (at === 0 ? 0 : (bar.parts[0]?.height ?? 0) + 1)}
        width={barWidth}
        height={height}
        rx={1.2}
      />
    ));
  });
}
