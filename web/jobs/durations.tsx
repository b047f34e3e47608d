/** A scatter plot of recent run durations. */
import type { ListedRun } from '../../src/api/runs/schemas.ts';
import { Card } from '../components/card.tsx';
import { Shape } from '../components/status-icon.tsx';
import { statusOfRun } from '../format/status.ts';
import { duration } from '../format/time.ts';
import { useWidth } from '../timeline/timeline.tsx';

const COUNT = 40;
const HEIGHT = 110;

export function Durations({ runs }: { readonly runs: readonly ListedRun[] }) {
  const [box, width] = useWidth();
  const points = runs
    .slice(0, COUNT)
    .reverse()
    .flatMap((run) => (run.took_ms === null ? [] : [{ run, tookMs: run.took_ms }]));
  if (points.length < 2) return null;
  const sorted = points.map(({ tookMs }) => tookMs).sort((left, right) => left - right);
  const [median, most] = [sorted[Math.floor(sorted.length / 2)] ?? 0, Math.max(1, sorted.at(-1) ?? 1)];
  const y = (ms: number) => HEIGHT - 10 - (ms / most) * (HEIGHT - 24);
  return (
    <Card title="Duration" note={`median ${duration(median)}`}>
      <div ref={box}>
        <svg
          width={width}
          height={HEIGHT}
          role="img"
          aria-label={`From ${duration(sorted[0] ?? 0)} to ${duration(most)}, median ${duration(median)}`}
        >
          <path className="grid" d={`M0 ${HEIGHT - 2}H${width}M0 ${y(median)}H${width}`} />
          {points.map(({ run, tookMs }, at) => (
            <g key={run.id}>
              <title>{duration(tookMs)}</title>
              <Shape
                kind={statusOfRun(run.state)}
                x={6 + (at * (width - 12)) / (points.length - 1)}
                y={y(tookMs)}
                r={3.6}
              />
            </g>
          ))}
        </svg>
      </div>
    </Card>
  );
}
