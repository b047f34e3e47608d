/** A job's dependency graph, shown as a list on narrow screens. Hidden if the job has no parents or children. */
import { useEffect, useRef, useState } from 'react';
import { Link } from 'wouter';
import type { Job, ScoreLine } from '../../src/api/job-schemas.ts';
import { describeDependencies, documentTriggers } from '../../src/jobs/dependencies.ts';
import { isPaused } from '../api/api-types.ts';
import { ApiError, encodeSegment, query } from '../api/client.ts';
import { useApi, useApiEach } from '../api/queries.ts';
import { Card } from '../components/card.tsx';
import { StatusLabel } from '../components/status-icon.tsx';
import { isSame } from '../format/job-document.ts';
import { count } from '../format/text.ts';
import { markersOf } from '../timeline/markers.ts';
import { buildGraph, type Edge, edgesOf, JOBS_MAX } from './dependency-graph.ts';
import { layOutGraph, type Position } from './graph-layout.ts';

/** The size of a node in px. Must match styles/chain.css. */
const WIDTH = 176;
const HEIGHT = 52;
const COLUMN = WIDTH + 70;
const ROW = HEIGHT + 14;

/** Loads the jobs around `name`, one level at a time. A job that cannot be loaded maps to null. */
function useGraph(name: string) {
  const [requested, setRequested] = useState<readonly string[]>([name]);
  const answers = useApiEach<Job>(requested.map((one) => `/v1/jobs/${encodeSegment(one)}`));
  const jobs = new Map<string, Job | null>();
  for (const [at, one] of requested.entries()) {
    const { data, error } = answers[at] ?? {};
    if (data?.body.name === one) jobs.set(one, data.body);
    else if (error instanceof ApiError) jobs.set(one, null);
  }
  const linked = new Map(
    [...jobs].flatMap(([one, job]) =>
      job === null ? [] : [[one, { startsBy: documentTriggers(job), children: job.dependent_jobs ?? [] }] as const],
    ),
  );
  const chain = buildGraph(name, linked);
  if (!isSame(chain.names, requested)) setRequested(chain.names);
  const names = chain.names.filter((one) => jobs.has(one));
  return { jobs, names, arrows: edgesOf(names, linked), more: chain.more };
}

export function DependenciesCard({ name }: { readonly name: string }) {
  const { jobs, names, arrows, more } = useGraph(name);
  const lines = useApi<readonly ScoreLine[]>(
    names.length < 2 ? null : `/v1/score${query({ jobs: names.join(','), from: 0, limit: 1 })}`,
  ).data?.body;
  const box = useRef<HTMLDivElement>(null);
  const layout = layOutGraph(names, arrows);
  // Centre this job if the graph is larger than the card.
  // biome-ignore lint/correctness/useExhaustiveDependencies: re-centre as more jobs are loaded.
  useEffect(() => {
    const { current } = box;
    const own = current?.querySelector<HTMLElement>('[aria-current]');
    if (current === null || !own) return;
    const left = own.offsetLeft + (own.offsetWidth - current.clientWidth) / 2;
    current.scrollTo(left, own.offsetTop + (own.offsetHeight - current.clientHeight) / 2);
  }, [names.length]);

  if (names.length < 2) return null;
  const hasChoice = arrows.some(({ isOneEnough }) => isOneEnough);
  return (
    <Card
      title="Dependencies"
      {...(more === 0 ? {} : { note: `nearest ${JOBS_MAX} jobs, ${count(more, 'more', 'more')} not shown` })}
    >
      <div className="chain" ref={box}>
        <svg
          width={layout.columns * COLUMN - COLUMN + WIDTH}
          height={layout.rows * ROW - ROW + HEIGHT}
          aria-hidden="true"
        >
          {layout.arrows.map(([arrow, way]) => (
            <EdgePath key={`${arrow.from} ${arrow.to}`} arrow={arrow} way={way} />
          ))}
        </svg>
        <ol>
          {layout.jobs.map(([one, { column, row }]) => (
            <li
              key={one}
              style={{ left: column * COLUMN, top: row * ROW }}
              {...(one === name ? { 'aria-current': 'true' } : {})}
            >
              <GraphJob name={one} job={jobs.get(one) ?? null} line={lines?.find(({ job }) => job === one)} />
            </li>
          ))}
        </ol>
      </div>
      {hasChoice && <p className="soft any">Dashed lines: any one parent triggers the job.</p>}
    </Card>
  );
}

interface GraphJobProps {
  readonly name: string;
  readonly job: Job | null;
  readonly line: ScoreLine | undefined;
}

function GraphJob({ name, job, line }: GraphJobProps) {
  if (job === null)
    return (
      <>
        <b>{name}</b>
        <small>job not found</small>
      </>
    );
  const last = line && markersOf({ ...line, next: [] }, Date.now()).at(-1);
  const held = job.disabled ? ', disabled' : isPaused(job) ? ', paused' : '';
  return (
    <>
      <Link href={`/jobs/${encodeSegment(name)}`} title={name}>
        {name}
      </Link>
      <StatusLabel kind={last?.kind ?? 'next'}>
        {last?.text.replace(/,.*/, '') ?? 'never ran'}
        {held}
      </StatusLabel>
      <small className="after">{describeDependencies(job)}</small>
    </>
  );
}

const HEAD = 5;
const BEND = 35;

function EdgePath({ arrow, way }: { readonly arrow: Edge; readonly way: readonly Position[] }) {
  const [first, ...others] = way.map(({ column, row }) => ({ x: column * COLUMN, y: row * ROW + HEIGHT / 2 }));
  if (first === undefined) return null;
  let { x, y } = { x: first.x + WIDTH, y: first.y };
  const steps = others.map((next, at) => {
    const isLast = at === others.length - 1;
    const curve = `C${x + BEND} ${y} ${next.x - BEND} ${next.y} ${next.x - (isLast ? HEAD : 0)} ${next.y}`;
    [x, y] = [next.x + WIDTH, next.y];
    return isLast ? curve : `${curve}H${x}`;
  });
  const [next = first] = others;
  const color = arrow.end === 'failed' ? 'arrow failed' : 'arrow';
  return (
    <g className={color}>
      <path className={arrow.isOneEnough ? 'any' : ''} d={`M${first.x + WIDTH} ${first.y}${steps.join('')}`} />
      <path className="head" d={`M${x - WIDTH} ${y}l${-HEAD - 2} ${-HEAD + 1}v${2 * HEAD - 2}Z`} />
      {arrow.end !== 'succeeded' && (
        <text x={first.x + (WIDTH + COLUMN) / 2} y={(first.y + next.y) / 2 + 4}>
          {arrow.end}
        </text>
      )}
    </g>
  );
}
