/** Describes the history of a run as a list of timestamped steps, for the `why` operation. */

import { byCallerSuffix } from '../../jobs/caller.ts';
import { reasonSuffix } from '../../jobs/pause.ts';
import { describeEnding, describeSkippedNodes, WAIT_DESCRIPTIONS } from '../../jobs/runs/describe-outcome.ts';
import { describeWait, type WaitContext } from '../../jobs/runs/describe-wait.ts';
import { formatDuration } from '../../jobs/schedule/time/duration.ts';
import { noRetrySuffix, redirectSuffix } from '../../jobs/stored-wording.ts';
import { shortDuration } from '../../jobs/values/field-types.ts';
import type { FinishedRun } from '../../scheduler/state/model/intent.ts';
import type { AttemptView, RunView } from '../../scheduler/state/model/views.ts';
import { isOpen } from '../view-json.ts';

interface Step {
  readonly atMs: number;
  readonly text: string;
  readonly isWait?: true;
}

const EXECUTIONS_MAX = 20;
/** A run that was assigned to a node this soon after its last parent finished was waiting only for its parents. */
const PLACING_MS = 1_000;

export function stepsOf({ run, executions: attempts }: FinishedRun, lacking: WaitContext): readonly Step[] {
  const shown = attempts.toSorted((left, right) => left.assignedMs - right.assignedMs).slice(0, EXECUTIONS_MAX);
  const { leftOut, scheduledAtMs, createdMs } = run;
  const beginsMs = Math.max(createdMs, run.beginsMs ?? 0);
  const late = scheduledAtMs === null ? '' : `, ${formatDuration(createdMs - scheduledAtMs)} after its scheduled time`;
  const steps: Step[] = [{ atMs: createdMs, text: `fired${late}` }];
  if (leftOut !== undefined && leftOut.count > 0) steps.push({ atMs: createdMs, text: describeSkippedNodes(leftOut) });
  if (beginsMs > createdMs) steps.push({ atMs: createdMs, text: `delayed by ${shortDuration(beginsMs - createdMs)}` });
  const [first] = shown;
  const placedMs = first?.assignedMs ?? run.finishedMs ?? beginsMs;
  const awaited = run.needsSinceMs === undefined ? [] : (run.parents ?? []).filter(({ atMs }) => atMs > beginsMs);
  const arrivedMs = Math.max(beginsMs, ...awaited.map(({ atMs }) => atMs));
  const readyMs = awaited.length > 0 && placedMs - arrivedMs < PLACING_MS ? placedMs : arrivedMs;
  if (awaited.length > 0) {
    const words = describeWait('', { ...lacking, parents: awaited.map(({ job }) => job) });
    steps.push({ atMs: beginsMs, text: `waited ${formatDuration(readyMs - beginsMs)} ${words}`, isWait: true });
  }
  const waitedMs = placedMs - readyMs;
  if (waitedMs > 0 || (first === undefined && waitedMs === 0 && run.state !== 'delayed')) {
    const waited = run.state === 'pending' ? 'waits' : `waited ${formatDuration(waitedMs)}`;
    steps.push({ atMs: readyMs, text: `${waited}${waitReasonText(run, lacking)}`, isWait: true });
  }
  for (const attempt of shown) steps.push(...stepsOfAttempt(attempt));
  steps.sort((left, right) => left.atMs - right.atMs);
  const left = attempts.length - shown.length;
  if (left > 0) steps.push({ atMs: (steps.at(-1) as Step).atMs, text: `and ${left} more attempts on other nodes` });
  const stopped = run.stoppedBy === undefined ? '' : `, stopped${byCallerSuffix(run.stoppedBy)}`;
  if (run.finishedMs !== null)
    steps.push({ atMs: run.finishedMs, text: `the run has ended: ${run.state}${reasonSuffix(run.reason)}${stopped}` });
  return steps;
}

/** Once a run is assigned to a node, the reason why it waited is known only if it was recorded. */
function waitReasonText({ reason, lack, state }: RunView, lacking: WaitContext): string {
  const isKnown =
    Object.hasOwn(WAIT_DESCRIPTIONS, reason) || lack !== undefined || state === 'pending' || state === 'missed';
  return isKnown ? ` ${describeWait(reason, lacking)}` : ' for its turn';
}

function stepsOfAttempt(execution: AttemptView): readonly Step[] {
  const { nodeName, attempt, assignedMs, startedMs, finishedMs, state, exitCode, signal, reason } = execution;
  const steps: Step[] = [{ atMs: assignedMs, text: `attempt ${attempt} was sent to ${nodeName}` }];
  if (startedMs !== null) steps.push({ atMs: startedMs, text: `it started on ${nodeName}` });
  if (isOpen(state) || finishedMs === null) return steps;
  const took = startedMs === null ? '' : ` after ${formatDuration(finishedMs - startedMs)}`;
  const how = describeEnding({
    outcome: state,
    exit_code: exitCode,
    signal,
    reason,
    reason_code: execution.reasonCode,
  });
  const why = state === 'failed' && how !== state ? how + redirectSuffix(reason) + noRetrySuffix(reason) : reason;
  return [...steps, { atMs: finishedMs, text: `it ended on ${nodeName}${took}: ${state}${reasonSuffix(why)}` }];
}
