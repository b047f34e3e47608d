/** Builds client views of workflow runs. Works on the in-memory state and, in the API, on rows read from disk. */

import type { Attributed, Caller } from '../../../jobs/caller.ts';
import { parseWorkflowId } from '../../../jobs/ids.ts';
import type { RunState } from '../../../jobs/run.ts';
import {
  isWorkflowFinished,
  type StepCounts,
  type StepState,
  WORKFLOW_STATES,
  type WorkflowContext,
  type WorkflowState,
} from '../../../jobs/workflows/workflow.ts';
import type { RowSource } from './reader.ts';
import { keys } from './row-keys.ts';
import type { ParentRunEnd } from './status-row.ts';
import { keyOfStep } from './workflow-branches.ts';
import type { StepRow, WorkflowRow } from './workflow-rows.ts';

type Rows = Pick<RowSource, 'get'>;

export interface WorkflowView extends WorkflowContext, Attributed {
  /** The name of the root job. */
  readonly job: string;
  /** Includes the workflow runs in `continuedIn`. */
  readonly state: WorkflowState;
  readonly createdMs: number;
  readonly endedMs: number | null;
  /** Excludes the waits before retries. */
  readonly durationMs: number | null;
  readonly counts: StepCounts;
  readonly retries: number;
  readonly continuedIn: readonly string[];
  readonly cancelledBy?: Caller;
}

/** A step, with its run's state in place of `active`. Jobs that the workflow run has not reached have no step. */
export interface StepView extends Omit<StepRow, 'type' | 'state' | 'older' | 'isNotifying' | 'hasOverrides'> {
  readonly state: Exclude<StepState, 'active'> | RunState;
}

/** Maximum workflow runs whose states are combined. */
const LINKED_MAX = 50;

/** Returns undefined if `id` is not that of a retained workflow run. */
export function findWorkflow(source: Rows, id: string): WorkflowRow | undefined {
  const row = parseWorkflowId(id) === undefined ? undefined : source.get(keys.workflow(id));
  return row?.isDropped === true ? undefined : row;
}

export function contextOf({
  id,
  logicalMs,
  offsetMs,
  isBackfill,
  inputs,
  omittedInputs,
}: WorkflowContext): WorkflowContext {
  return {
    id,
    logicalMs,
    ...(offsetMs === undefined ? {} : { offsetMs }),
    ...(isBackfill === undefined ? {} : { isBackfill }),
    ...(inputs === undefined ? {} : { inputs }),
    ...(omittedInputs === undefined ? {} : { omittedInputs }),
  };
}

export function workflowView(source: Rows, row: WorkflowRow): WorkflowView {
  const { job, createdMs, counts, retries = 0, marks = 0, continuedIn = [], by, cancelledBy } = row;
  const linked = linkedWorkflows(source, row);
  const states = new Set(linked.map(ownStateOf));
  const state = WORKFLOW_STATES.find((one) => states.has(one)) as WorkflowState;
  const endedMs = isWorkflowFinished(state) ? Math.max(...linked.map((one) => one.endedMs ?? 0)) : null;
  const durationOf = (one: WorkflowRow): number => (one.endedMs ?? 0) - createdMs - (one.idleMs ?? 0);
  const durationMs = endedMs === null ? null : Math.max(...linked.map(durationOf));
  return {
    ...contextOf(row),
    ...{ job, state, createdMs, endedMs, durationMs, counts, retries: retries - marks, continuedIn },
    ...(by === undefined ? {} : { by }),
    ...(cancelledBy === undefined ? {} : { cancelledBy }),
  };
}

/** Returns the workflow run and those in which it continued, directly or not. */
export function linkedWorkflows(source: Rows, row: WorkflowRow): readonly WorkflowRow[] {
  const found = new Map([[row.id, row]]);
  for (const { continuedIn = [] } of found.values())
    for (const id of continuedIn) {
      const next = found.has(id) || found.size >= LINKED_MAX ? undefined : findWorkflow(source, id);
      if (next !== undefined) found.set(id, next);
    }
  return [...found.values()];
}

/** The state of the workflow run's own steps. */
export function ownStateOf({ endedMs, counts, notifying, matching, isCancelled }: WorkflowRow): WorkflowState {
  if (endedMs === null) return counts.active + notifying === 0 && matching > 0 ? 'waiting' : 'running';
  if (isCancelled === true) return 'cancelled';
  if (counts.failed > 0) return 'failed';
  if (counts.cancelled > 0) return 'cancelled';
  return counts.skipped > 0 ? 'incomplete' : 'succeeded';
}

/** Yields the steps from the newest to the root's. */
export function* stepsOf(source: Rows, { id, newestStep }: Pick<WorkflowRow, 'id' | 'newestStep'>): Iterable<StepRow> {
  for (let link = newestStep; link !== null;) {
    const step = source.get(keyOfStep(id, link));
    if (step === undefined) return;
    yield step;
    link = step.older;
  }
}

const VIA_MAX = 20;

/** Returns the other workflow runs from which a run with these parents descends. */
export function viaOf(workflow: string, parents: readonly ParentRunEnd[] = []): Pick<ParentRunEnd, 'via'> {
  const all = parents.flatMap(({ workflow: own = workflow, via = [] }) => [own, ...via]);
  const via = [...new Set(all)].filter((other) => other !== workflow).slice(0, VIA_MAX);
  return via.length === 0 ? {} : { via };
}
