/** Draws a laid-out graph of jobs, which can be zoomed. */
import { type CSSProperties, type ReactNode, useEffect, useRef, useState } from 'react';
import type { Edge } from './dependency-graph.ts';
import type { GraphLayout, Position } from './graph-layout.ts';
import { HEIGHT_SHARE, type Size, useZoom } from './graph-zoom.tsx';

/** The size of a node in px. Must match styles/chain.css. */
const WIDTH = 176;
const HEIGHT = 52;
const PHONE_WIDTH_MAX = 600;

/** The size of a node and the distance between nodes, along the arrows and across them. */
interface Direction {
  readonly length: number;
  readonly breadth: number;
  readonly column: number;
  readonly row: number;
  readonly point: (along: number, across: number) => readonly [x: number, y: number];
}

const RIGHT: Direction = {
  length: WIDTH,
  breadth: HEIGHT,
  column: WIDTH + 70,
  row: HEIGHT + 14,
  point: (x, y) => [x, y],
};
const DOWN: Direction = {
  length: HEIGHT,
  breadth: WIDTH,
  column: HEIGHT + 40,
  row: WIDTH + 10,
  point: (y, x) => [x, y],
};

/** Below this scale, a step of a workflow run shows only the colour of its state. */
const TEXT_SCALE_MIN = 0.35;

interface GraphViewProps {
  readonly layout: GraphLayout;
  /** The job to centre if the graph is larger than its box. */
  readonly focus: string;
  /** The job whose page this is. There, narrow screens start with a list. */
  readonly current?: string;
  readonly children: (job: string) => ReactNode;
}

export function GraphView({ layout, focus, current, children }: GraphViewProps): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  const own = useRef<HTMLLIElement>(null);
  const [isListed, setIsListed] = useState(current !== undefined);
  const isPhone = innerWidth <= PHONE_WIDTH_MAX;
  const direction = isPhone && screensOf(sizeOf(layout, DOWN)) < screensOf(sizeOf(layout, RIGHT)) ? DOWN : RIGHT;
  const { width, height } = sizeOf(layout, direction);
  const { scale, fit, controls, onKeyDown } = useZoom(box, { width, height }, isPhone);
  // biome-ignore lint/correctness/useExhaustiveDependencies: re-centre as more jobs are loaded.
  useEffect(() => {
    if (box.current === null || own.current === null) return;
    const { offsetLeft, offsetTop } = own.current;
    const { clientWidth, clientHeight } = box.current;
    box.current.scrollTo(
      (offsetLeft + WIDTH / 2) * scale - clientWidth / 2,
      (offsetTop + HEIGHT / 2) * scale - clientHeight / 2,
    );
  }, [layout.jobs.length, focus, fit < 1, isListed]);
  return (
    <div className={isListed ? 'graph-listed' : undefined}>
      <div className="graph-tools">
        {current !== undefined && (
          <button type="button" className="small" onClick={() => setIsListed(!isListed)}>
            {isListed ? 'Show as a graph' : 'Show as a list'}
          </button>
        )}
        {controls}
      </div>
      <section
        className={scale < TEXT_SCALE_MIN && current === undefined ? 'chain distant' : 'chain'}
        aria-label="Jobs and their dependencies"
        ref={box}
        // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll and zoom it.
        tabIndex={0}
        onKeyDown={onKeyDown}
      >
        <svg width={width * scale} height={height * scale} viewBox={`0 0 ${width} ${height}`} aria-hidden="true">
          {layout.arrows.map(([arrow, way]) => (
            <EdgePath key={`${arrow.from} ${arrow.to}`} arrow={arrow} way={way} direction={direction} />
          ))}
        </svg>
        <ol style={{ '--scale': scale } as CSSProperties}>
          {layout.jobs.map(([job, position]) => (
            <li
              key={job}
              ref={job === focus ? own : null}
              style={cornerOf(position, direction)}
              {...(job === current ? { 'aria-current': 'true' } : {})}
            >
              {children(job)}
            </li>
          ))}
        </ol>
      </section>
      {layout.arrows.some(([{ isOneEnough }]) => isOneEnough) && (
        <p className="soft any">Dashed lines: any one parent triggers the job.</p>
      )}
    </div>
  );
}

function sizeOf({ columns, rows }: GraphLayout, direction: Direction): Size {
  const { left, top } = cornerOf({ column: columns - 1, row: rows - 1 }, direction);
  return { width: left + WIDTH, height: top + HEIGHT };
}

function screensOf({ width, height }: Size): number {
  return Math.max(width / innerWidth, height / (HEIGHT_SHARE * innerHeight));
}

function cornerOf({ column, row }: Position, direction: Direction): Readonly<{ left: number; top: number }> {
  const [left, top] = direction.point(column * direction.column, row * direction.row);
  return { left, top };
}

const HEAD = 5;

function EdgePath(props: { readonly arrow: Edge; readonly way: readonly Position[]; readonly direction: Direction }) {
  const { arrow, way, direction } = props;
  const { length, breadth, point } = direction;
  const bend = (direction.column - length) / 2;
  const [first, ...others] = way.map(({ column, row }) => ({
    along: column * direction.column,
    across: row * direction.row + breadth / 2,
  }));
  if (first === undefined) return null;
  const steps = others.map(({ along, across }, at) => {
    const from = others[at - 1] ?? first;
    const curve = `C${point(from.along + length + bend, from.across)} ${point(along - bend, across)}`;
    return at === others.length - 1
      ? `${curve} ${point(along - HEAD, across)}`
      : `${curve} ${point(along, across)}L${point(along + length, across)}`;
  });
  const [next = first, last = first] = [others[0], others.at(-1)];
  const [x, y] = point(first.along + length + bend, (first.across + next.across) / 2);
  return (
    <g className={arrow.end === 'failed' ? 'arrow failed' : 'arrow'}>
      <path
        className={arrow.isOneEnough ? 'any' : ''}
        d={`M${point(first.along + length, first.across)}${steps.join('')}`}
      />
      <path
        className="head"
        d={`M${point(last.along, last.across)}l${point(-HEAD - 2, -HEAD + 1)} ${point(0, 2 * HEAD - 2)}Z`}
      />
      {arrow.end !== 'succeeded' && (
        <text x={x} y={y + 4}>
          {arrow.end}
        </text>
      )}
    </g>
  );
}
