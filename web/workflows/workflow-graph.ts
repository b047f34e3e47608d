/** Combines the steps of workflow runs with the job definitions, which tell what a workflow run has yet to reach. */
import type { WorkflowRun } from '../../src/api/workflows/schemas.ts';
import { isHiddenRoot } from '../../src/jobs/workflows/describe-workflow.ts';
import { type Edge, type GraphNode, reachableFrom } from '../jobs/dependency-graph.ts';
import { type GraphLayout, layOutGraph } from '../jobs/graph-layout.ts';

export type Definitions = ReadonlyMap<string, GraphNode>;

export interface WorkflowGraph {
  /** The workflow's jobs, each after its parents. */
  readonly jobs: readonly string[];
  /** Also places the parents that are not part of the workflow. */
  readonly layout: GraphLayout;
  readonly edges: readonly Edge[];
}

/** Returns the root and the jobs that its workflow runs reach. A job with a schedule starts its own instead. */
export function membersOf(root: string, definitions: Definitions): readonly string[] {
  const isTriggered = (job: string): boolean => definitions.get(job)?.startsBy.isScheduled === false;
  return reachableFrom(root, (job) => definitions.get(job)?.children.filter(isTriggered) ?? []);
}

const BY_NAME = new Intl.Collator('en', { numeric: true });

/** A step's own parents take precedence over the job's current ones. Of several steps of a job, the last applies. */
export function graphOf(root: string, workflows: readonly WorkflowRun[], definitions: Definitions): WorkflowGraph {
  const recorded = new Map(workflows.flatMap(({ steps = [] }) => steps.map(({ job, after }) => [job, after])));
  // If the server has cut the steps short, a job without one may have been reached after all.
  const isCut = workflows.some(({ next_steps: more }) => Boolean(more));
  const members = new Set([...(isCut || isHiddenRoot(root) ? [] : membersOf(root, definitions)), ...recorded.keys()]);
  // Sort, so that the picture does not depend on the order in which the jobs were reached.
  const names = [...members].sort(BY_NAME.compare);
  const edges = names.flatMap((to): readonly Edge[] => {
    const { parents = [], ends = [], isOneEnough = false } = definitions.get(to)?.startsBy ?? {};
    // The root starts a workflow run without its own parents.
    const after = (recorded.get(to) ?? parents).filter((from) => to !== root || members.has(from));
    const isAny = isOneEnough && after.length > 1;
    return after.map((from) => ({ from, to, end: ends[parents.indexOf(from)] ?? 'succeeded', isOneEnough: isAny }));
  });
  const layout = layOutGraph([...new Set([...names, ...edges.map(({ from }) => from)])], edges);
  return { jobs: layout.jobs.map(([job]) => job).filter((job) => members.has(job)), layout, edges };
}

/** A column with more jobs does not fit on a screen. */
const COLUMN_JOBS_MAX = 12;
/** Fewer jobs with the same state keep their own boxes. */
const GROUP_JOBS_MIN = 6;

export interface CollapsedGraph {
  readonly layout: GraphLayout;
  /** The boxes of the layout that stand for several jobs. */
  readonly groups: ReadonlyMap<string, readonly string[]>;
}

/** In each column that is too long, merges the jobs that have the same state into one box. */
export function collapse({ layout, edges }: WorkflowGraph, stateOf: (job: string) => string): CollapsedGraph {
  const alike = new Map<string, string[]>();
  const sizes = new Map<number, number>();
  for (const [, { column }] of layout.jobs) sizes.set(column, (sizes.get(column) ?? 0) + 1);
  for (const [job, { column }] of layout.jobs) {
    // No job name contains a space.
    const group = `${column} ${stateOf(job)}`;
    if ((sizes.get(column) ?? 0) > COLUMN_JOBS_MAX) alike.set(group, [...(alike.get(group) ?? []), job]);
  }
  const groups = new Map([...alike].filter(([, jobs]) => jobs.length >= GROUP_JOBS_MIN));
  if (groups.size === 0) return { layout, groups };
  const groupOf = new Map([...groups].flatMap(([group, jobs]) => jobs.map((job) => [job, group])));
  const boxOf = (job: string): string => groupOf.get(job) ?? job;
  const merged = edges.map((edge) => ({ ...edge, from: boxOf(edge.from), to: boxOf(edge.to) }));
  const distinct = new Map(merged.map((edge) => [`${edge.from} ${edge.to}`, edge]));
  return { layout: layOutGraph([...new Set(layout.jobs.map(([job]) => boxOf(job)))], [...distinct.values()]), groups };
}
