/** Finds one job's steps in recent workflow runs, to explain why it is waiting or did not run. */
import { triggersOf } from '../../jobs/triggers.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import type { JoinRow, WorkflowRow } from '../../scheduler/state/model/workflow-rows.ts';
import { findWorkflow } from '../../scheduler/state/model/workflow-views.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { jobNamed } from '../state/stored-state.ts';
import { mergeStep } from './merge-steps.ts';
import { type ExplainedStep, explainStep } from './workflow-steps.ts';

export interface RecentStep {
  readonly workflow: WorkflowRow;
  readonly step: ExplainedStep;
}

/** Any ancestor can be a root, by a manual run. This many are searched, each in its newest workflow runs. */
const ANCESTORS_MAX = 200;
const PER_ANCESTOR_MAX = 100;
const WORKFLOWS_MAX = 2_000;
const DATES_MAX = 1_000;

/** Returns the steps that are waiting or have the outcome `upstream-failed`, by logical time. */
export async function readRecentSteps(reader: DiskReader, row: JobRow): Promise<readonly RecentStep[]> {
  const workflows = new Map<string, WorkflowRow | undefined>();
  const ancestors = new Set(triggersOf(row.job).parents);
  for (const name of ancestors) {
    const ancestor = jobNamed(reader, name);
    if (ancestor === undefined || workflows.size >= WORKFLOWS_MAX) continue;
    for (const { value } of await reader.page(...keys.workflowsOfJob(ancestor.uid), PER_ANCESTOR_MAX, true)) {
      const workflow = decodeRow<WorkflowRow>(value);
      if (workflow.isDropped !== true) workflows.set(workflow.id, workflow);
    }
    const { isScheduled, parents } = triggersOf(ancestor.job);
    if (!isScheduled && ancestors.size < ANCESTORS_MAX) for (const parent of parents) ancestors.add(parent);
  }
  // A join with parents from other workflow runs can be much older.
  const prefix = keys.join(row.uid, 0).slice(0, -1);
  const dates = (await reader.page(prefix, `${prefix}~`, DATES_MAX)).map(({ value }) => decodeRow<JoinRow>(value));
  for (const slot of [reader.get(keys.status(row.uid)), ...dates])
    for (const { workflow: id } of slot?.arrived ?? [])
      if (id !== undefined) workflows.set(id, findWorkflow(reader, id));
  const found = [...workflows.values()].flatMap((workflow) => {
    const step = workflow && reader.get(keys.step(workflow.id, row.job.name));
    const isWanted = step?.uid === row.uid && (step.state === 'waiting' || step.state === 'upstream-failed');
    return workflow !== undefined && isWanted
      ? [{ workflow, step: explainStep(reader, workflow, mergeStep(undefined, step)) }]
      : [];
  });
  return found.sort((left, right) => left.workflow.logicalMs - right.workflow.logicalMs);
}
