/** Splits a run into the steps of its timeline, from due to finished. */
import type { Execution, WholeRun } from '../../src/api/runs/schemas.ts';
import { describeEnding } from '../../src/jobs/runs/describe-outcome.ts';
import { type Status, waitReasonOf } from '../format/status.ts';
import { duration, formatTime } from '../format/time.ts';

export interface Step {
  readonly name: string;
  readonly fromMs: number;
  readonly toMs: number;
  readonly kind: Status | 'wait';
  readonly took: string;
  readonly how?: string;
  readonly execution?: string;
  /** For a wait, the ID of the execution that followed it. */
  readonly before?: string;
}

/** Such a wait is described by the event that ends it. */
const ENDING_BLOCKERS: ReadonlySet<WholeRun['blocked_by']> = new Set(['paused', 'disabled', 'quarantined']);

/** The current wait of an active run that has no running attempt. The page's header gives the reason. */
function lastStepOf(run: WholeRun, executions: readonly Execution[], waitedMs: number, zone: string) {
  if (executions.length === 0) {
    const hasEnd = run.state === 'delayed' ? run.begins_at !== undefined : ENDING_BLOCKERS.has(run.blocked_by);
    return { name: 'waiting', took: hasEnd ? waitReasonOf(run, zone) : `${duration(waitedMs)} so far` };
  }
  const { next_try_at: next } = run;
  return { name: 'waiting to retry', took: next ? `until ${formatTime(next, zone, 'second')}` : '' };
}

/** `executions` may be only the first of the run's executions. */
export function stepsOf(run: WholeRun, executions: readonly Execution[], nowMs: number, zone: string): readonly Step[] {
  const dueMs = Date.parse(run.scheduled_at ?? run.created_at);
  const createdMs = Math.max(dueMs, Date.parse(run.created_at));
  const steps: Step[] = [
    {
      name: run.scheduled_at === null ? 'requested' : 'due',
      fromMs: dueMs,
      toMs: dueMs,
      kind: 'ok',
      took: formatTime(dueMs, zone, 'ms'),
    },
  ];
  if (run.scheduled_at !== null)
    steps.push({
      name: 'created',
      fromMs: dueMs,
      toMs: createdMs,
      kind: 'ok',
      took: `+${duration(createdMs - dueMs)}`,
    });
  const hasRetries = executions.some(({ attempt }) => attempt > 1);
  let fromMs = createdMs;
  for (const execution of executions) {
    const { id, node_name: node, attempt, outcome, started_at: startedAt, finished_at: finishedAt } = execution;
    const startedMs = Math.max(dueMs, Date.parse(startedAt));
    const isOpen = outcome === null;
    if (startedMs - fromMs > 0)
      steps.push({
        name: attempt > 1 ? 'retry delay' : 'waited',
        fromMs,
        toMs: startedMs,
        kind: 'wait',
        took: `+${duration(startedMs - fromMs)}`,
        before: id,
      });
    const endedMs = isOpen ? Math.max(startedMs, nowMs) : Math.max(startedMs, Date.parse(finishedAt));
    const kind = isOpen ? 'run' : outcome === 'succeeded' ? 'ok' : outcome === 'cancelled' ? 'skip' : 'bad';
    const name = hasRetries ? `attempt ${attempt} on ${node}` : `on ${node}`;
    steps.push({
      name,
      fromMs: startedMs,
      toMs: endedMs,
      kind,
      took: duration(endedMs - startedMs),
      how: describeEnding(execution),
      execution: id,
    });
    fromMs = executions.some((other) => other.attempt > attempt) ? endedMs : createdMs;
  }
  if (executions.length === 0 && run.finished_at !== null) {
    const toMs = Math.max(fromMs, Date.parse(run.finished_at));
    steps.push({ name: 'waited', fromMs, toMs, kind: 'wait', took: `+${duration(toMs - fromMs)}` });
  }
  const isWaiting = run.finished_at === null && run.executions.every(({ outcome }) => outcome !== null);
  if (isWaiting) {
    const sinceMs = Math.max(createdMs, ...executions.map(({ finished_at: endedAt }) => Date.parse(endedAt)));
    const toMs = Math.max(sinceMs, nowMs);
    steps.push({ ...lastStepOf(run, executions, toMs - sinceMs, zone), fromMs: sinceMs, toMs, kind: 'wait' });
  }
  return steps;
}
