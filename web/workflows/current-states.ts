/** Chooses the state that a dependency graph shows for each job, so that it never mixes two passes through it. */
import type { WorkflowRun } from '../../src/api/workflows/schemas.ts';
import { reachableFrom } from '../jobs/dependency-graph.ts';
import type { Marker } from '../timeline/markers.ts';
import { type Definitions, membersOf } from './workflow-graph.ts';
import { type Outcome, outcomeOfStep, stepsByJob } from './workflow-text.ts';

export interface CurrentState extends Outcome {
  /** The workflow run that the state is from. */
  readonly workflow?: WorkflowRun;
}

/** Returns the jobs whose latest workflow runs cover the graph: `own`, and the parents that no other job triggers. */
export function rootsOf(own: string, definitions: Definitions): readonly string[] {
  return [...definitions]
    .filter(([job, { startsBy, children }]) => job === own || (children.length > 0 && startsBy.isScheduled))
    .map(([job]) => job);
}

/**
 * A job has its state in the newest of the workflow runs that can reach it. Any other job has that of its last run,
 * in `lastRuns`.
 */
export function currentStates(
  definitions: Definitions,
  workflows: readonly WorkflowRun[],
  lastRuns: ReadonlyMap<string, Marker | undefined>,
): ReadonlyMap<string, CurrentState> {
  const passes = workflows
    .map((workflow) => ({
      workflow,
      createdMs: Date.parse(workflow.created_at),
      steps: stepsByJob(workflow),
      members: new Set([...membersOf(workflow.job, definitions), ...stepsByJob(workflow).keys()]),
      downstream: new Set(reachableFrom(workflow.job, (job) => definitions.get(job)?.children ?? [])),
    }))
    .sort((left, right) => right.createdMs - left.createdMs);
  const stateOf = (job: string): CurrentState => {
    const covering = passes.filter(({ members }) => members.has(job));
    const [newest] = covering;
    const isElsewhere = (newest?.steps.get(job)?.state ?? 'continued') === 'continued';
    const successor = covering.find(({ workflow }) => newest?.workflow.continued_in.includes(workflow.id));
    const pass = (isElsewhere ? successor : undefined) ?? newest;
    const last = lastRuns.get(job);
    const state: CurrentState =
      pass === undefined
        ? { kind: last?.kind ?? 'next', text: last?.text.replace(/,.*/, '') ?? 'never ran' }
        : { ...outcomeOfStep(pass.steps.get(job)), workflow: pass.workflow };
    // A job with a schedule is no step of its parent's workflow run, but a failure there holds it back all the same.
    const atMs = newest?.createdMs ?? last?.atMs ?? 0;
    const isOutdated = passes.some(
      ({ workflow, createdMs, downstream }) =>
        workflow.state !== 'succeeded' && createdMs > atMs && downstream.has(job),
    );
    return isOutdated && (state.kind === 'ok' || state.kind === 'late') ? outcomeOfStep(undefined) : state;
  };
  return new Map([...definitions.keys()].map((job) => [job, stateOf(job)]));
}
