/** Explains what a manual run in the middle of a graph does to the joins below it. */
import { partsOfRun } from '../../jobs/ids.ts';
import { triggersOf } from '../../jobs/triggers.ts';
import { logicalDayOf } from '../../jobs/workflows/workflow.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import type { Cycle } from '../../scheduler/state/model/status-row.ts';
import { hasJoinCycles } from '../../scheduler/state/model/unit-index.ts';
import type { WorkflowRow } from '../../scheduler/state/model/workflow-rows.ts';
import { findWorkflow, viaOf } from '../../scheduler/state/model/workflow-views.ts';
import { isUndone } from '../../scheduler/state/workflow-repairs/spare-steps.ts';
import { isInCycle, isOvertaken, mayStandIn } from '../../scheduler/state/workflows/cycles.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobScope } from '../state/job-filters.ts';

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
  return joins.slice(0, JOINS_MAX).map((row) => describeJoin(reader, workflow, row, reached));
}

function describeJoin(
  reader: DiskReader,
  workflow: WorkflowRow,
  { uid, job }: JobRow,
  reached: ReadonlyMap<string, JobRow>,
): string {
  const { id, createdMs: atMs } = workflow;
  const step = reader.get(keys.step(id, job.name));
  const slot =
    job.afterMatch === 'date'
      ? reader.get(keys.join(uid, logicalDayOf(workflow, job.afterWindowMs ?? 0)))
      : reader.get(keys.status(uid));
  const blocked = slot?.blockedCycle ?? null;
  const isClosed = isOvertaken(reader, blocked, id);
  const waiting = slot?.arrived.filter((run) =>
    isInCycle(blocked, run) ? !isClosed : isClosed || mayStandIn(reader, blocked, run),
  );
  const runs = step?.parents ?? waiting?.filter((run) => !reached.has(run.job)) ?? [];
  const [other] = viaOf(id, runs).via ?? [];
  const results = `the results of ${other ? `workflow run ${other}` : 'earlier runs'}, but not the same logical time and inputs`;
  const remedy = retryAdvice(reader, workflow, blocked);
  if (step?.parents !== undefined && step.state !== 'skipped' && step.state !== 'missed')
    return `this run has completed the join ${job.name}, with ${results}`;
  if (step !== undefined && step.state !== 'waiting') return `this run does not start the join ${job.name}${remedy}`;
  const isComplete = triggersOf(job).parents.every((name) =>
    reached.has(name)
      ? isClosed || mayStandIn(reader, blocked, { job: name, workflow: id, atMs })
      : runs.some((run) => run.job === name),
  );
  if (!hasJoinCycles(reader)) return `this run may feed the join ${job.name}, now or in a later workflow run${remedy}`;
  const pairing =
    'it can be paired with a manual run of another parent, even one that repairs a different workflow run';
  const caution = remedy && ' (cancel this run first, or the join can run twice)';
  if (isComplete) return `this run may complete the join ${job.name}, with ${results}; ${pairing}${remedy}${caution}`;
  return `this run alone does not start the join ${job.name}, which needs its other parents; ${pairing}${remedy}`;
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
