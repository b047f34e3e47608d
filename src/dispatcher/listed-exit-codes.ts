/**
 * Applies a shell job's exit code lists to a failure that an older build reports, which ignores them. The node's version
 * does not identify such a result, because its shell host or outbox may be from before an upgrade.
 */

import { PROCESS_STOP } from '../executors/endings.ts';
import type { Finish } from '../jobs/execution.ts';
import { uidOfExecution } from '../jobs/ids.ts';
import { exitCodeOptionIn, listedSuccess, readExitCodes, withListedRetry } from '../jobs/options/exit-code-lists.ts';
import { OptionReader } from '../jobs/options/option-reader.ts';
import { withReasonCode } from '../jobs/runs/reason-code.ts';
import { lastChangeOf } from '../scheduler/state/audit/audit.ts';
import { jobRow } from '../scheduler/state/core/apply-context.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { findAttempt } from '../scheduler/state/model/run-lookup.ts';

export function withListedExitCodes(state: State, finish: Finish): Finish {
  if (finish.outcome !== 'failed' || !finish.exitCode) return finish;
  const uid = uidOfExecution(finish.execution);
  const stored = uid === undefined ? undefined : jobRow(state, uid);
  if (stored === undefined) return finish;
  const { job } = stored;
  if (job.executor !== 'shell' || exitCodeOptionIn(job.executorConfig) === undefined) return finish;
  // Lists that were saved later may be meant for another command.
  if (lastChangeOf(stored).atMs > (findAttempt(state, finish.execution)?.row.assignedMs ?? 0)) return finish;
  const failure = withReasonCode(finish);
  if (wasTerminated(failure)) return finish;
  const lists = readExitCodes(new OptionReader('shell', job.executorConfig ?? {}));
  const reason = listedSuccess(lists, finish.exitCode);
  if (reason === '') return withListedRetry(failure, lists, finish.exitCode);
  const { retryInMs: _retry, ...rest } = finish;
  return { ...rest, outcome: 'succeeded', reason, reasonCode: 'other' };
}

/** A command that Carillon terminates has failed, whatever its signal handler exits with. */
function wasTerminated({ reason, reasonCode = 'other' }: Finish): boolean {
  return reasonCode === 'other' ? reason === PROCESS_STOP.reason : reasonCode !== 'exit-status';
}
