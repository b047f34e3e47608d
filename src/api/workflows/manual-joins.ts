/** Explains what a manual run in the middle of a graph does to the joins below it. */
import { partsOfRun } from '../../jobs/ids.ts';
import { triggersOf } from '../../jobs/triggers.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import type { Cycle } from '../../scheduler/state/model/status-row.ts';
import type { WorkflowRow } from '../../scheduler/state/model/workflow-rows.ts';
import { findWorkflow, viaOf } from '../../scheduler/state/model/workflow-views.ts';
import { isUndone } from '../../scheduler/state/workflow-repairs/spare-steps.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobScope } from '../state/job-filters.ts';
import { type Forecast, forecaster } from './join-forecast.ts';

/** A larger graph gets no warning. */
const DESCENDANTS_MAX = 200;
/** Proxies limit the size of headers. */
const JOINS_MAX = 3;

/** Returns a warning for each of the nearest joins that need parents from outside the workflow run `id`. */
export function fedJoinWarnings(reader: DiskReader, id: string, { fits }: JobScope): readonly string[] {
  const workflow = findWorkflow(reader, id);
  const root = workflow && reader.get(keys.step(id, workflow.job));
  if (workflow === undefined || root === undefined) return [];
  const reached = new Map<string, JobRow>();
  const uids = new Set([root.uid]);
  for (const uid of uids) {
    if (uids.size > DESCENDANTS_MAX) return [];
    const row = reader.get(keys.job(uid));
    if (row === undefined || triggersOf(row.job).isScheduled) continue;
    reached.set(row.job.name, row);
    for (const child of reader.get(keys.status(uid))?.children ?? []) uids.add(child);
  }
  const joins = [...reached.values()].slice(1).filter(({ job }) => {
    const { isOneEnough, parents } = triggersOf(job);
    return !isOneEnough && fits?.(job) !== false && parents.some((name) => !reached.has(name));
  });
  const forecast = forecaster(reader, workflow, reached);
  return joins.slice(0, JOINS_MAX).map(({ job }) => describeJoin(reader, workflow, job.name, forecast(job.name)));
}

function describeJoin(
  reader: DiskReader,
  workflow: WorkflowRow,
  name: string,
  { outlook, runs, blocked }: Forecast,
): string {
  const [other] = viaOf(workflow.id, runs).via ?? [];
  const results = `the results of ${other ? `workflow run ${other}` : 'earlier runs'}, but not the same logical time and inputs`;
  const remedy = retryAdvice(reader, workflow, blocked);
  if (outlook === 'started') return `this run has completed the join ${name}, with ${results}`;
  if (outlook === 'ended') return `this run does not start the join ${name}${remedy}`;
  const pairing =
    'it can be paired with a manual run of another parent, even one that repairs a different workflow run';
  const caution = remedy && ' (cancel this run first, or the join can run twice)';
  if (outlook === 'complete')
    return `this run may complete the join ${name}, with ${results}; ${pairing}${remedy}${caution}`;
  return `this run alone does not start the join ${name}, which needs its other parents; ${pairing}${remedy}`;
}

/** Suggests a retry of the workflow run in which the manually started job has left work undone, if there is one. */
function retryAdvice(reader: DiskReader, { id, job }: WorkflowRow, blocked: Cycle | null): string {
  const [uid] = partsOfRun(id);
  const newest = reader.get(keys.status(uid))?.newestFailure ?? null;
  const failure = newest === null ? undefined : reader.get(keys.failure(uid, newest));
  const failedIn = failure && findRun(reader, `${uid}-${failure.run}`)?.workflow?.id;
  const undone = [failedIn ?? [], blocked?.workflows ?? []].flat().find((other) => {
    const [row, step] = [findWorkflow(reader, other), reader.get(keys.step(other, job))];
    // A retry would repeat a join that a manual run has completed.
    return row !== undefined && row.job !== job && !row.hasCompletions && step !== undefined && isUndone(step);
  });
  return undone === undefined
    ? ''
    : `; to repair the unsuccessful workflow run, use: carillon workflow retry ${undone}`;
}
