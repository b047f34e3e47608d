/** A job's dependency graph, with the states of the latest workflow run. Hidden if the job has no parents or children. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { Job, ScoreLine } from '../../src/api/job-schemas.ts';
import type { WorkflowRun } from '../../src/api/workflows/schemas.ts';
import { describeDependencies } from '../../src/jobs/dependencies.ts';
import { isHiddenRoot } from '../../src/jobs/workflows/describe-workflow.ts';
import { isPaused } from '../api/api-types.ts';
import { ApiError, encodeSegment, query } from '../api/client.ts';
import { type Page, useApi, useApiEach } from '../api/queries.ts';
import { Card } from '../components/card.tsx';
import { StatusLabel } from '../components/status-icon.tsx';
import { isSame } from '../format/job-document.ts';
import { count } from '../format/text.ts';
import { formatTimeWithZone } from '../format/time.ts';
import { buildGraph, edgesOf, JOBS_MAX, nodeOf } from '../jobs/dependency-graph.ts';
import { layOutGraph } from '../jobs/graph-layout.ts';
import { GraphView } from '../jobs/graph-view.tsx';
import { markersOf } from '../timeline/markers.ts';
import { type CurrentState, currentStates, rootsOf } from './current-states.ts';
import { gridPath, workflowPath } from './workflow-text.ts';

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
  const linked = new Map([...jobs].flatMap(([one, job]) => (job === null ? [] : [[one, nodeOf(job)] as const])));
  const chain = buildGraph(name, linked);
  if (!isSame(chain.names, requested)) setRequested(chain.names);
  const names = chain.names.filter((one) => jobs.has(one));
  return { jobs, linked, names, arrows: edgesOf(names, linked), more: chain.more };
}

export function DependenciesCard({ name, zone }: { readonly name: string; readonly zone: string }): ReactNode {
  const { jobs, linked, names, arrows, more } = useGraph(name);
  const lines = useApi<readonly ScoreLine[]>(
    names.length < 2 ? null : `/v1/score${query({ jobs: names.join(','), from: 0, limit: 1 })}`,
  ).data?.body;
  const answers = useApiEach<Page<WorkflowRun>>(
    (names.length < 2 ? [] : rootsOf(name, linked)).map(
      (job) => `/v1/workflows${query({ job, steps: 'true', limit: 1, order: 'logical' })}`,
    ),
  );
  if (names.length < 2) return null;
  const latest = answers.flatMap(({ data }) => data?.body.items ?? []).filter(({ job }) => !isHiddenRoot(job));
  const lastRuns = new Map(lines?.map((line) => [line.job, markersOf({ ...line, next: [] }, Date.now()).at(-1)]));
  // A job's last run may be from another night, so do not show it while a workflow run may still replace it.
  const isLoading = lines === undefined || answers.some(({ isPending }) => isPending);
  const states = currentStates(linked, latest, lastRuns);
  const sources = new Map([...states.values()].flatMap(({ workflow }) => (workflow ? [[workflow.id, workflow]] : [])));
  return (
    <Card
      title="Dependencies"
      {...(more === 0 ? {} : { note: `nearest ${JOBS_MAX} jobs, ${count(more, 'more', 'more')} not shown` })}
    >
      <GraphView layout={layOutGraph(names, arrows)} focus={name} current={name}>
        {(one) => <GraphJob name={one} job={jobs.get(one) ?? null} state={isLoading ? undefined : states.get(one)} />}
      </GraphView>
      {[...sources.values()].map(({ id, job, logical_time: time }) => (
        <p key={id} className="soft source">
          States from the{' '}
          <Link href={workflowPath(id)}>
            workflow run of {job}, {formatTimeWithZone(time, zone)}
          </Link>{' '}
          ·{' '}
          <Link href={gridPath(job, name)} aria-label={`View the grid of ${job}`}>
            View the grid
          </Link>
        </p>
      ))}
    </Card>
  );
}

interface GraphJobProps {
  readonly name: string;
  readonly job: Job | null;
  /** Undefined while loading. */
  readonly state: CurrentState | undefined;
}

function GraphJob({ name, job, state }: GraphJobProps): ReactNode {
  if (job === null)
    return (
      <>
        <b>{name}</b>
        <small>job not found</small>
      </>
    );
  const held = job.disabled ? ', disabled' : isPaused(job) ? ', paused' : '';
  return (
    <>
      <Link href={`/jobs/${encodeSegment(name)}`} title={name} data-kind={state?.kind}>
        {name}
      </Link>
      <StatusLabel kind={state?.kind ?? 'next'}>
        {state?.text ?? '…'}
        {held}
      </StatusLabel>
      <small className="after">{describeDependencies(job)}</small>
    </>
  );
}
