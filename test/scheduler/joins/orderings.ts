/** The graphs and events whose orderings are compared, and what each event means for the model. */
import { type Flow, type Graph, isOpen, isUndone, Model, type World } from './model.ts';

const ROOTS = { x: [], y: [], d: ['x', 'y'] };
const DIAMOND = { a: [], b: ['a'], c: ['a'], d: ['b', 'c'] };
const WIDER = { a: [], b: ['a'], c: ['a'], e: ['a'], d: ['b', 'c', 'e'] };
const LONGER = { a: [], g: ['a'], b: ['g'], c: ['a'], d: ['b', 'c'] };
const BEHIND = { x: [], y: [], j: ['x', 'y'], b: ['j'], c: ['j'], d: ['b', 'c'] };
const SPLIT = { x: [], y: [], b: ['x', 'y'], c: ['x'], d: ['b', 'c'] };

export const GRAPHS: Readonly<Record<string, Graph>> = {
  'a diamond': { parents: DIAMOND, match: 'newest' },
  'a longer diamond': { parents: LONGER, match: 'newest' },
  'a longer diamond with an approval': { parents: LONGER, match: 'newest', needsApproval: 'g' },
  'independent roots by newest run': { parents: ROOTS, match: 'newest' },
  'independent roots by date': { parents: ROOTS, match: 'date' },
  'a diamond behind roots by newest run': { parents: BEHIND, match: 'newest' },
  'a diamond behind roots by date': { parents: BEHIND, match: 'date' },
  'a diamond with a second root in one branch': { parents: SPLIT, match: 'newest' },
  'a diamond that gains a third parent': { parents: DIAMOND, edited: WIDER, match: 'newest' },
  'a diamond with an unrelated third parent': { parents: { x: [], ...DIAMOND, d: ['b', 'c', 'x'] }, match: 'newest' },
  'a parent that forbids overlaps': { parents: DIAMOND, match: 'newest', forbidsOverlap: 'b' },
  'a join that forbids overlaps': { parents: ROOTS, match: 'date', forbidsOverlap: 'd' },
};

const INTERVENTIONS = ['manual', 'backfill', 'retry', 'retry-run', 'mark', 'cancel', 'cancelled', 'pause'] as const;

/** `day` fires the roots. A `backfill` is for the first day, and covers all roots if it has no job. */
export interface Event {
  readonly type:
    | (typeof INTERVENTIONS)[number]
    | 'day'
    | 'edit'
    | 'succeeded'
    | 'failed'
    | 'approve'
    | 'reject'
    | 'resume';
  readonly job: string;
  readonly flow: string;
}

/** Two days, on each of which one run may fail or one approval may be rejected. */
export interface Position {
  readonly world: World;
  /** How many are left. */
  readonly interventions: number;
  readonly failedDays: readonly number[];
}

export const textOf = (events: readonly Event[]): string =>
  events.map(({ type, job, flow }) => `${type} ${job}${flow && `@${flow}`}`.trim()).join(', ');
export const rootsOf = ({ parents }: Graph): string[] =>
  Object.keys(parents).filter((job) => parents[job]?.length === 0);
export const firstPosition = (graph: Graph, interventions: number): Position => ({
  world: new Model(graph).world,
  interventions,
  failedDays: [],
});
export const isIntervention = ({ type }: Event): boolean => INTERVENTIONS.some((one) => one === type);

/** When the last join ends matters only to repairs, so the larger graphs let it succeed at once. */
export const endsAtOnce = ({ parents }: Graph, job: string): boolean => job === 'd' && Object.keys(parents).length > 3;

/** Interventions come last. */
export function possibleEvents(graph: Graph, { world, interventions, failedDays }: Position): Event[] {
  const model = new Model(graph, world);
  const events: Event[] = [];
  const add = (type: Event['type'], job = '', flow = '') => events.push({ type, job, flow });
  for (const flow of world.flows) {
    const { id, steps } = flow;
    const mayFail = !failedDays.includes(flow.day);
    const isIdle = (jobs: string[]) => model.withDescendants(jobs).every((job) => steps[job]?.state !== 'active');
    for (const [job, step] of Object.entries(steps)) {
      if (step.state === 'active') for (const type of ['succeeded', 'cancelled'] as const) add(type, job, id);
      if (step.state === 'active' && mayFail) add('failed', job, id);
      if (step.state === 'approval' && world.paused !== job) add('approve', job, id);
      if (step.state === 'approval' && mayFail) add('reject', job, id);
      if (step.state === 'failed' && isIdle([job])) add('mark', job, id);
      if (step.state === 'failed' && ![graph.needsApproval, graph.forbidsOverlap, world.paused].includes(job))
        add('retry-run', job, id);
    }
    if (undoneJobs(flow).length > 0 && isIdle(undoneJobs(flow))) add('retry', '', id);
    if (Object.values(steps).some(isOpen)) add('cancel', '', id);
  }
  if (world.day < 2) add('day');
  if (graph.edited && !world.isEdited) add('edit');
  if (world.paused) add('resume', world.paused);
  const roots = rootsOf(graph);
  for (const job of Object.keys(model.graph.parents)) {
    if (!['d', graph.needsApproval].includes(job)) add('manual', job, `manual${interventions}`);
    if (!roots.includes(job) && !world.paused) add('pause', job);
  }
  if (world.day > 0 && world.flows.every(({ kind }) => kind !== 'backfill'))
    for (const job of roots.length > 1 ? [...roots, ''] : roots) add('backfill', job, `backfill${interventions}`);
  return [
    ...events.filter((event) => !isIntervention(event)),
    ...(interventions > 0 ? events.filter(isIntervention) : []),
  ];
}

function undoneJobs({ steps }: Flow): string[] {
  return Object.entries(steps).flatMap(([job, step]) => (isUndone(step) ? job : []));
}

export function positionAfter(graph: Graph, before: Position, event: Event): Position {
  const model = new Model(graph, copyOf(before.world));
  const { world } = model;
  applyEvent(model, event);
  model.settle();
  for (const flow of world.flows)
    if (endsAtOnce(graph, 'd') && flow.steps['d']?.state === 'active') model.end(flow, 'd', 'succeeded');
  const failed = ['failed', 'reject'].includes(event.type) ? [model.flow(event.flow).day] : [];
  return {
    world,
    interventions: before.interventions - Number(isIntervention(event)),
    failedDays: [...before.failedDays, ...failed].sort(),
  };
}

function applyEvent(model: Model, { type, job, flow: id }: Event): void {
  const { world, graph } = model;
  const flow = model.flow(id);
  switch (type) {
    case 'day':
      world.day += 1;
      for (const root of rootsOf(graph)) model.begin(`${root}${world.day}`, root, 'scheduled', world.day);
      return;
    case 'edit':
      return model.edit();
    case 'backfill':
      for (const root of job ? [job] : rootsOf(graph)) model.begin(`${id}${root}`, root, 'backfill', 1);
      return;
    case 'manual':
      return model.begin(id, job, 'manual', Math.max(1, world.day));
    case 'pause':
    case 'resume':
      world.paused = type === 'pause' ? job : '';
      return;
    case 'approve':
      return model.launch(flow, job, flow.steps[job]?.parents ?? []);
    case 'reject':
      return model.end(flow, job, 'cancelled');
    case 'cancel':
      return model.cancel(flow);
    case 'retry':
      return model.reset(flow, undoneJobs(flow));
    case 'retry-run':
      return model.reset(flow, [job]);
    case 'mark':
      model.reset(flow, [job]);
      return model.end(flow, job, 'succeeded');
    default:
      return model.end(flow, job, type);
  }
}

/** Several times faster than `structuredClone`. The model never changes an array of runs in place. */
function copyOf(world: World): World {
  const copies = <Value>(values: Record<string, Value>): Record<string, Value> => {
    const copy = { ...values };
    for (const key in copy) copy[key] = { ...(copy[key] as Value) };
    return copy;
  };
  const flows = world.flows.map((flow) => ({ ...flow, steps: copies(flow.steps) }));
  return { ...world, flows, runs: copies(world.runs), pools: copies(world.pools) };
}
