/** Random repairs of an incident, and the ways to interrupt them. */
import { pick } from '../../helpers/seed.ts';
import { chance } from '../../sim/draw.ts';
import type { ApiRequest } from '../virtual-cluster.ts';
import { enqueueRequest, type Incident, type Subject, UNITS } from './incident.ts';

export interface Repair extends ApiRequest {
  /** The units that it may repeat if it warns. Without any, it promises to run only what is owed. */
  readonly mayRepeat?: readonly string[];
  /** The units that it runs only if they are owed, or, with a warning, if their runs have been dropped. */
  readonly ifOwed?: readonly string[];
  /** The units that need not succeed once it is accepted. */
  readonly dismisses?: readonly string[];
  /** The runs that it cancels, which may still fail first. */
  readonly stops?: readonly string[];
}

export const ALL_MISSES = 'also=skipped,paused,restored';

const post = (path: string, fields: Partial<Repair> = {}): Repair => ({
  method: 'POST',
  url: `/v1/${path}`,
  ...fields,
});

/** `backfills` has the request that started each backfill so far. */
export function drawRepair(incident: Incident, backfills: ReadonlyMap<string, Repair>): Repair {
  const { random, subject } = incident;
  const oneOf = <Item>(items: readonly Item[]): Item[] => (items.length === 0 ? [] : [pick(random, items)]);
  const [job, unit] = [pick(random, incident.jobs), pick(random, UNITS)];
  const runs = incident.runs();
  const failed = oneOf(runs.filter(({ end }) => end !== undefined && end !== 'succeeded'));
  const active = oneOf(runs.filter(({ end }) => end === undefined));
  const times = UNITS.filter((one) => one === unit || chance(random, 0.5));
  const parallel = pick(random, [1, 3]);
  // Cancelling a repair leaves its work owed, but in a workflow it also calls off the steps that have never run.
  const cancels = (units: readonly string[]): Partial<Repair> => ({ dismisses: subject === 'workflow' ? units : [] });
  const ofRuns = [
    post(`runs/retry?job=${job}`),
    post(`runs/retry?job=${job}&phase=failed,missed,cancelled`),
    post(`runs/again?job=${job}`),
    post(`queues/${job}/failures/retry?all=true`),
    post(`runs/cancel?job=${job}`, {
      ...cancels(UNITS),
      stops: runs.filter((run) => run.job === job && run.end === undefined).map(({ id }) => id),
    }),
    ...active.map((run) => post(`runs/${run.id}/stop?wait=false`, { ...cancels([run.unit]), stops: [run.id] })),
    ...failed.flatMap((run) => [
      post(`runs/${run.id}/retry`, { mayRepeat: [run.unit] }),
      post(`queues/${run.job}/failures/retry?run=${run.id}`, { mayRepeat: [run.unit] }),
      post(`queues/${run.job}/failures/discard?run=${run.id}`, { dismisses: [run.unit] }),
    ]),
  ];
  const ofTimes = [
    post('jobs/bill/backfills', { body: { times, parallel, missing: true }, ifOwed: times }),
    post('jobs/bill/backfills', { body: { times, parallel }, mayRepeat: times }),
    post('jobs/bill/run?wait=false&missing=true', { body: { scheduled_at: unit }, ifOwed: [unit] }),
    post('jobs/bill/run?wait=false', { body: { scheduled_at: unit }, mayRepeat: [unit] }),
    ...oneOf([...backfills]).flatMap(([id, { mayRepeat = [], ifOwed = [] }]) => [
      post(`backfills/${id}/cancel`),
      post(`backfills/${id}/resume`, { mayRepeat, ifOwed }),
    ]),
  ];
  const ofSubject: Readonly<Record<Subject, readonly Repair[]>> = {
    job: ofTimes,
    schedule: ['', ALL_MISSES, `from=${unit}`].map((query) => post(`queues/bill/schedules/backfill?${query}`)),
    request:
      failed.length === 0
        ? [enqueueRequest(unit)]
        : failed.map((run) => ({ ...enqueueRequest(run.unit, `&again=${run.id}`), ifOwed: [run.unit] })),
    workflow: [
      ...ofTimes,
      post(`jobs/bill/workflows/retry?date=${unit.slice(0, 10)}`),
      ...failed.map((run) => post(`workflows/${run.workflow}/retry`, { mayRepeat: [run.unit] })),
      ...active.map((run) => post(`workflows/${run.workflow}/cancel`, cancels([run.unit]))),
    ],
  };
  return pick(random, chance(random, 0.5) ? ofRuns : ofSubject[subject]);
}
