/** Starts a job for its parents' runs. Like a scheduled time, each trigger has one outcome in the job's history. */

import type { NotRun } from '../../../jobs/fire.ts';
import { CAUSE } from '../../../jobs/run.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { type Decision, lastTriggerMs, OPEN_FIRE, recordTrigger } from '../history/fires.ts';
import type { JobRow } from '../model/rows.ts';
import type { ParentRunEnd } from '../model/status-row.ts';
import { findWorkflow } from '../model/workflow-views.ts';
import { notifyMiss } from '../notifications/run-notifications.ts';
import { addDeadlines } from '../notifications/sla-deadlines.ts';
import { withQueuedOverlaps } from '../queue/serial-queues.ts';
import type { Outcome } from '../workflows/join.ts';
import type { Lineage } from '../workflows/membership.ts';
import { admit, MISSED_BY_RESTORE, policyOf } from './admission.ts';
import { createRun, requestOf } from './apply-runs.ts';

export interface Trigger {
  /** The last one has completed the join. */
  readonly parents: readonly ParentRunEnd[];
  /** The parents ended before a restore, so the job may have run already. */
  readonly isRestored: boolean;
  readonly lineage?: Lineage;
}

/** Nobody is asked about a trigger that `triggerChild` would skip or miss anyway. */
export function needsApproval(applying: ApplyContext, child: JobRow, isRestored: boolean): boolean {
  if (child.job.approveWithinMs === null || isRestored) return false;
  return policyOf(applying, child, { cause: CAUSE.parent, scheduledAtMs: null }) === undefined;
}

/** Returns the id of the new run, or why there is none. */
export function triggerChild(applying: ApplyContext, row: JobRow, trigger: Trigger): string | Outcome {
  const { parents, isRestored, lineage } = trigger;
  const workflow = lineage?.type === 'step' ? findWorkflow(applying.state, lineage.workflow) : undefined;
  const child = workflow?.queuesSteps ? withQueuedOverlaps(row) : row;
  const run = { ...requestOf(applying, child, CAUSE.parent), parents };
  // A disabled job has missed nothing.
  const admission = isRestored && !child.job.disabled ? MISSED_BY_RESTORE : admit(applying, child, run, {});
  if (admission.type === 'reject') return rejectTrigger(applying, child, admission.decision, workflow?.logicalMs);
  const triggeredMs = recordOutcomeOfTrigger(applying, child, OPEN_FIRE, workflow?.logicalMs);
  return createRun(applying, child, { ...run, triggeredMs }, admission, lineage).id;
}

/** Records a trigger that starts no run, and returns the outcome of its step. */
export function rejectTrigger(applying: ApplyContext, child: JobRow, decision: NotRun, logicalMs?: number): Outcome {
  const previousMs = lastTriggerMs(applying.state, child.uid);
  const triggeredMs = recordOutcomeOfTrigger(applying, child, decision, logicalMs);
  // Skipped triggers can share a time, but one step's repair must not count for another.
  const isOwn = triggeredMs > previousMs;
  return { state: decision.outcome, reason: decision.reason, ...(isOwn && { triggeredMs }) };
}

/** Adds a trigger to the job's history, with its deadlines and notifications. Returns its time there. */
function recordOutcomeOfTrigger(
  applying: ApplyContext,
  child: JobRow,
  decision: Decision,
  logicalMs: number | undefined,
): number {
  const triggeredMs = recordTrigger(applying, child, decision);
  const fire = { ...decision, lastMs: triggeredMs, count: 1 };
  addDeadlines(applying, child, fire, logicalMs);
  if (decision.outcome === 'missed') notifyMiss(applying, child, fire);
  return triggeredMs;
}
