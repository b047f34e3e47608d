/** Invariants of workflow runs: they agree with their steps, runs, timers and lists, and cannot get stuck. */
import { keys } from '../state/model/row-keys.ts';
import type { RunRow } from '../state/model/run-row.ts';
import { timerId } from '../state/model/timer-kinds.ts';
import { countedKindOf, keyOfStep } from '../state/model/workflow-branches.ts';
import {
  type EndedWorkflowRow,
  type JoinRow,
  type StepRow,
  type TriggerListRow,
  type TriggerRow,
  WORKFLOW_LISTS,
  type WorkflowList,
  type WorkflowListsRow,
  type WorkflowRow,
} from '../state/model/workflow-rows.ts';
import { type Checks, type Inspection, owned } from './inspection.ts';

export const WORKFLOW_CHECKS = {
  workflow: checkWorkflow,
  workflowStart: owned,
  step: checkStep,
  workflows: checkLists,
  endedWorkflow: checkEnded,
  triggers: checkTriggerList,
  trigger: checkTrigger,
  join: checkJoin,
} satisfies Checks;

const NOTIFYING = 'steps with children to notify';
const MATCHING = 'steps waiting for a match or an approval';
const TRIGGERS = 'pending triggers';

/** Takes a run that has not ended. */
export function checkStepOfRun(inspection: Inspection, { id, job, workflow }: RunRow): void {
  const step = workflow && inspection.need(keys.step(workflow.id, job, workflow.branch));
  if (step) inspection.expect(step.run === id && step.state === 'active', 'is not the active run of its step');
}

function checkWorkflow(inspection: Inspection, workflow: WorkflowRow): void {
  const { id, createdMs, endedMs, timerMs, newestStep, counts, notifying } = workflow;
  inspection.own(keys.workflowStart(createdMs, id));
  inspection.expectTimer(id, timerMs);
  if (newestStep !== null) inspection.own(keyOfStep(id, newestStep));
  if (endedMs !== null) inspection.expectOwner();
  if (workflow.isDropped === true) return;
  for (const [kind, count] of Object.entries(counts)) inspection.claim(`${kind} steps`, count);
  inspection.claim(NOTIFYING, notifying);
  inspection.claim(MATCHING, workflow.matching);
  const isBusy = counts.active + notifying > 0;
  inspection.expect((endedMs === null) === (isBusy || counts.waiting > 0), 'must end with its last step');
  inspection.expect(endedMs !== null || isBusy || timerMs !== undefined, 'is stuck: it has neither a run nor a timer');
}

function checkStep(inspection: Inspection, step: StepRow, rootUid: string): void {
  const id = `${rootUid}-${inspection.key.split('/')[2]}`;
  const key = keys.workflow(id);
  const workflow = inspection.need(key);
  inspection.expectOwner();
  if (step.older !== null) inspection.own(keyOfStep(id, step.older));
  if (workflow === undefined || workflow.isDropped === true) return;
  inspection.count(key, `${countedKindOf(step)} steps`);
  if (step.state === 'active')
    inspection.expect(inspection.need(keys.runById(step.run ?? ''))?.finishedMs === undefined, 'has outlasted its run');
  if (step.isNotifying === true) {
    inspection.count(key, NOTIFYING);
    inspection.claim(TRIGGERS, 1);
  }
  checkWaitOfStep(inspection, step, workflow);
}

function checkWaitOfStep(inspection: Inspection, step: StepRow, { id, timerMs, cursor }: WorkflowRow): void {
  const { uid, state, match, awaitsApproval, untilMs } = step;
  if (match !== undefined || awaitsApproval) {
    inspection.count(keys.workflow(id), MATCHING);
    inspection.expect(untilMs !== undefined, 'waits without a deadline');
  }
  if (awaitsApproval) {
    inspection.expect(state === 'waiting', 'needs an approval, but is not waiting');
    if (inspection.hasJob(uid)) inspection.count(keys.status(uid), 'pending approvals');
  }
  if (untilMs === undefined) return;
  const willExpire = timerMs !== undefined && (cursor !== undefined || timerMs <= untilMs);
  inspection.expect(willExpire, 'has no timer for its deadline');
}

function checkLists(inspection: Inspection, lists: WorkflowListsRow, uid: string): void {
  for (const list of WORKFLOW_LISTS) inspection.claim(`workflow runs (${list})`, lists[list].next - lists[list].first);
  inspection.expectTimer(timerId('workflow-retention', uid), lists.timerMs);
}

function checkEnded(inspection: Inspection, { id }: EndedWorkflowRow, uid: string): void {
  const list = inspection.key.split('/')[2] as WorkflowList;
  inspection.countInRange(keys.workflows(uid), `workflow runs (${list})`, inspection.get(keys.workflows(uid))?.[list]);
  // After a retry, the row is outdated.
  if (inspection.get(keys.workflow(id))?.listed === inspection.key) inspection.own(keys.workflow(id));
}

function checkTriggerList(inspection: Inspection, { first, next, timerMs }: TriggerListRow, uid: string): void {
  inspection.expect(first < next && timerMs !== undefined, 'is empty or has no timer');
  inspection.claim(TRIGGERS, next - first);
  inspection.expectTimer(timerId('triggers', uid), timerMs);
}

function checkTrigger(inspection: Inspection, { ended }: TriggerRow, uid: string): void {
  inspection.countInRange(keys.triggers(uid), TRIGGERS, inspection.get(keys.triggers(uid)));
  if ('step' in ended) inspection.count(keyOfStep(ended.workflow, ended.step), TRIGGERS);
}

function checkJoin(inspection: Inspection, { untilMs }: JoinRow, uid: string): void {
  inspection.expectEntry(keys.joins(uid), inspection.suffix);
  inspection.expectTimer(timerId('join', uid, inspection.suffix), untilMs);
}
