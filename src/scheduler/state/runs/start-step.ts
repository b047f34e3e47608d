/** Gives a decided step its run, its approval request, or an outcome without a run. */

import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { recordTrigger } from '../history/fires.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import type { ParentRunEnd } from '../model/status-row.ts';
import { originsOf } from '../model/unit-index.ts';
import { branchOf } from '../model/workflow-branches.ts';
import type { StepRow } from '../model/workflow-rows.ts';
import { viaOf } from '../model/workflow-views.ts';
import { requestApproval } from '../workflows/approvals.ts';
import type { Outcome } from '../workflows/join.ts';
import { type Step, stepRow, workflowRow } from '../workflows/steps.ts';
import { endWithoutRun } from './owed-joins.ts';
import { claimTrigger, markRetried } from './record-repairs.ts';
import { needsApproval, triggerChild } from './trigger-child.ts';

export interface Deciding {
  /** The id of the workflow run. */
  readonly id: string;
  readonly child: JobRow;
  readonly step: Step;
  readonly isRestored: boolean;
}

/** Further origins are looked up while their workflow runs are retained. */
const ORIGINS_MAX = 40;
const UPSTREAM_FAILED = { outcome: 'skipped', reason: 'upstream-failed' } as const;

export function blockStep(applying: ApplyContext, { id, child, step }: Deciding, outcome: Outcome): void {
  if (outcome.state === 'upstream-failed') recordTrigger(applying, child, UPSTREAM_FAILED);
  endWithoutRun(applying, id, child, step, outcome);
}

export function startStep(applying: ApplyContext, deciding: Deciding, parents: readonly ParentRunEnd[]): void {
  const { id, child, isRestored } = deciding;
  const { isOwed: _isOwed, ...step } = deciding.step;
  recordOrigins(applying.state, id, parents);
  if (step.mark?.as !== 'approved' && needsApproval(applying, child, isRestored))
    return requestApproval(applying, id, child, { ...step, parents });
  const started = triggerChild(applying, child, {
    parents,
    isRestored,
    lineage: { type: 'step', workflow: id, ...branchOf(step) },
  });
  if (typeof started !== 'string') return endWithoutRun(applying, id, child, { ...step, parents }, started);
  if (step.triggeredMs !== undefined) claimTrigger(applying.state, started, step.triggeredMs);
  if (step.run !== undefined) markRetried(applying, step.run, started);
  else if (step.branch !== undefined) markReplacedRun(applying, stepRow(applying.state, id, step.job, step.branch));
}

/** Retention may remove the other workflow runs before this one is retried. */
function recordOrigins(state: State, id: string, parents: readonly ParentRunEnd[]): void {
  const { via } = viaOf(id, parents);
  if (via === undefined) return;
  const row = workflowRow(state, id);
  const { joined = [] } = row;
  const added = via.filter((other) => !joined.some((origin) => origin.id === other));
  if (added.length === 0) return;
  const origins = originsOf(state, id, parents).filter((origin) => added.includes(origin.id));
  state.put(keys.workflow(id), { ...row, joined: [...joined, ...origins].slice(0, ORIGINS_MAX) });
}

/** Call when a step in a branch has got a run, which replaces any from before the branch was undone. */
export function markReplacedRun(applying: ApplyContext, step: StepRow | undefined): void {
  const replaced = step?.earlier?.at(-1)?.run;
  if (replaced !== undefined && step?.run !== undefined) markRetried(applying, replaced, step.run);
}
