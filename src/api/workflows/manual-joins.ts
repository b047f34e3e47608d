/** Explains what a manual run in the middle of a graph does to the joins below it. */
import { triggersOf } from '../../jobs/triggers.ts';
import { logicalDayOf } from '../../jobs/workflows/workflow.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import { hasJoinCycles } from '../../scheduler/state/model/unit-index.ts';
import type { WorkflowRow } from '../../scheduler/state/model/workflow-rows.ts';
import { findWorkflow, viaOf } from '../../scheduler/state/model/workflow-views.ts';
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
  if (step?.parents !== undefined) return `this run has completed the join ${job.name}, with ${results}`;
  if (step !== undefined && step.state !== 'waiting') return `this run does not start the join ${job.name}`;
  const isComplete = triggersOf(job).parents.every((name) =>
    reached.has(name)
      ? isClosed || mayStandIn(reader, blocked, { job: name, workflow: id, atMs })
      : runs.some((run) => run.job === name),
  );
  if (!hasJoinCycles(reader)) return `this run may feed the join ${job.name}, now or in a later workflow run`;
  const limit = blocked === null ? '' : ', unless a newer workflow run reaches the join first';
  if (isComplete) return `if this run succeeds, it completes the join ${job.name}, with ${results}${limit}`;
  return `this run does not start the join ${job.name} yet, which waits for its other parents or for an unfinished workflow run`;
}
