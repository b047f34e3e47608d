/** Queues an execution's output for its job's processors, in the same queue as notifications. */
import type { ApplyContext } from '../core/apply-context.ts';
import type { Output } from '../model/notification-rows.ts';
import { executionView } from '../model/reader.ts';
import type { ExecutionRow, JobRow, RunRow } from '../model/rows.ts';
import { queueNotification } from './notification-queue.ts';
import { summarizeJob } from './subscribers.ts';

/** `key` is the row key of a finished execution. */
export function processOutput(applying: ApplyContext, row: JobRow, run: RunRow, key: string): void {
  const ended = applying.state.get<ExecutionRow>(key) as ExecutionRow;
  const { id, attempt, nodeName, scheduledAtMs, startedMs, exitCode, outputTail, outputBytes } = executionView(
    run,
    ended,
  );
  queueNotification(applying, {
    type: 'output',
    id,
    job: summarizeJob(row),
    run: run.id,
    scheduledAtMs,
    attempt,
    node: nodeName,
    startedMs,
    finishedMs: ended.finishedMs ?? applying.loggedMs,
    outcome: ended.state as Output['outcome'],
    exitCode,
    output: outputTail,
    outputBytes,
    processors: row.job.processors ?? {},
  });
}
