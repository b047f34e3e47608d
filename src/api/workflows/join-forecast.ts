/** Predicts which jobs a manual run's workflow run starts, provided that its runs succeed and nothing else is started. */
import { triggersOf } from '../../jobs/triggers.ts';
import { logicalDayOf } from '../../jobs/workflows/workflow.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import type { Cycle, ParentRunEnd } from '../../scheduler/state/model/status-row.ts';
import type { WorkflowRow } from '../../scheduler/state/model/workflow-rows.ts';
import { viaOf } from '../../scheduler/state/model/workflow-views.ts';
import { isInCycle, isOvertaken, mayStandIn } from '../../scheduler/state/workflows/cycles.ts';
import { parentRunOf } from '../../scheduler/state/workflows/join.ts';
import { isUnfinished } from '../../scheduler/state/workflows/steps.ts';
import type { DiskReader } from '../state/disk-reader.ts';

export interface Forecast {
  /** `ended`: without a run. `complete`: it can get a run of every parent. */
  readonly outlook: 'started' | 'ended' | 'complete' | 'incomplete';
  /** The parent runs that it has used, or those that other workflow runs offer. */
  readonly runs: readonly ParentRunEnd[];
  readonly blocked: Cycle | null;
  /** The other workflow runs whose results this job and the joins above it use. */
  readonly joined: readonly string[];
}

const ROOT: Forecast = { outlook: 'started', runs: [], blocked: null, joined: [] };

/** `reached` has the root and its descendants, by name. */
export function forecaster(
  reader: DiskReader,
  workflow: WorkflowRow,
  reached: ReadonlyMap<string, JobRow>,
): (name: string) => Forecast {
  const known = new Map([[workflow.job, ROOT]]);
  const forecast = (name: string): Forecast => {
    const row = reached.get(name);
    if (row !== undefined && !known.has(name)) {
      const parents = triggersOf(row.job).parents.filter((parent) => reached.has(parent));
      known.set(name, forecastJob(reader, workflow, row, new Map(parents.map((one) => [one, forecast(one)]))));
    }
    return known.get(name) ?? ROOT;
  };
  return forecast;
}

/** `above` has the forecasts of the parents that the workflow run reaches. */
function forecastJob(
  reader: DiskReader,
  workflow: WorkflowRow,
  row: JobRow,
  above: ReadonlyMap<string, Forecast>,
): Forecast {
  const { id, createdMs: atMs } = workflow;
  const { uid, job } = row;
  const { parents, ends, isOneEnough } = triggersOf(job);
  const step = reader.get(keys.step(id, job.name));
  const slot =
    job.afterMatch === 'date'
      ? reader.get(keys.join(uid, logicalDayOf(workflow, job.afterWindowMs ?? 0)))
      : reader.get(keys.status(uid));
  const blocked = slot?.blockedCycle ?? null;
  const isClosed = isOvertaken(reader, blocked, id);
  const waiting = (slot?.arrived ?? []).filter((run) =>
    isInCycle(blocked, run) ? !isClosed : isClosed || mayStandIn(reader, blocked, run),
  );
  const joinedAbove = [...new Set([...above.values()].flatMap((parent) => parent.joined))];
  const offered = [...joinedAbove.flatMap((other) => releasedRuns(reader, other, row)), ...waiting];
  const runs = step?.parents ?? offered.filter((run) => !above.has(run.job));
  const joined = [...new Set([...joinedAbove, ...(viaOf(id, runs).via ?? [])])];
  const found = { runs, blocked, joined };
  if (step?.parents !== undefined && step.state !== 'skipped' && step.state !== 'missed')
    return { ...found, outlook: 'started' };
  if (step !== undefined && step.state !== 'waiting') return { ...found, outlook: 'ended' };
  const isAvailable = (name: string, at: number): boolean => {
    const outlook = above.get(name)?.outlook;
    if (outlook === undefined) return runs.some((run) => run.job === name);
    if (ends[at] === 'succeeded' && (outlook === 'ended' || outlook === 'incomplete')) return false;
    return above.size === parents.length || isClosed || mayStandIn(reader, blocked, { job: name, workflow: id, atMs });
  };
  const isComplete = isOneEnough ? parents.some(isAvailable) : parents.every(isAvailable);
  return { ...found, outlook: isComplete ? 'complete' : 'incomplete' };
}

/** A workflow run that waits at an earlier join offers its parent runs to this one only when that wait ends. */
function releasedRuns(reader: DiskReader, workflow: string, { job }: JobRow): readonly ParentRunEnd[] {
  const own = reader.get(keys.step(workflow, job.name));
  if (own !== undefined && own.state !== 'waiting') return [];
  const { parents, ends } = triggersOf(job);
  return parents.flatMap((name, at) => {
    const step = reader.get(keys.step(workflow, name));
    if (step === undefined) return [];
    const isRunning = isUnfinished(step) && step.match === undefined;
    if (isRunning) return { job: name, run: step.run ?? '', state: 'succeeded', atMs: step.sinceMs, workflow };
    return parentRunOf(workflow, step, ends[at] ?? 'succeeded') ?? [];
  });
}
