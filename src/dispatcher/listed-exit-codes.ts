/**
 * Applies a shell job's exit code lists to a failure that an older build reports, which ignores them. The node's version
 * does not identify such a result, because its shell host or outbox may be from before an upgrade.
 */

import { PROCESS_STOP } from '../executors/endings.ts';
import type { Finish } from '../jobs/execution.ts';
import { uidOfExecution } from '../jobs/ids.ts';
import { fullJob, type Job } from '../jobs/job.ts';
import {
  type ExitCodeLists,
  exitCodeOptionIn,
  listedSuccess,
  readExitCodes,
  withListedRetry,
  withoutExitCodes,
} from '../jobs/options/exit-code-lists.ts';
import { OptionReader } from '../jobs/options/option-reader.ts';
import { withReasonCode } from '../jobs/runs/reason-code.ts';
import { lastChangeOf } from '../scheduler/state/audit/audit.ts';
import { jobRow } from '../scheduler/state/core/apply-context.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../scheduler/state/model/rows.ts';
import { findAttempt } from '../scheduler/state/model/run-lookup.ts';

export function withListedExitCodes(state: State, finish: Finish): Finish {
  if (finish.outcome !== 'failed' || !finish.exitCode) return finish;
  const uid = uidOfExecution(finish.execution);
  const stored = uid === undefined ? undefined : jobRow(state, uid);
  if (stored?.exitCodesSinceMs === undefined) return finish;
  const assignedMs = findAttempt(state, finish.execution)?.row.assignedMs ?? 0;
  if (assignedMs < stored.exitCodesSinceMs) return finish;
  const failure = withReasonCode(finish);
  if (wasTerminated(failure)) return finish;
  const lists = listsSince(state, stored, assignedMs);
  const reason = listedSuccess(lists, finish.exitCode);
  if (reason === '') return withListedRetry(failure, lists, finish.exitCode);
  const { retryInMs: _retry, ...rest } = finish;
  return { ...rest, outcome: 'succeeded', reason, reasonCode: 'other' };
}

/** Below feature level 15, options with these names were stored but had no meaning. */
export function withoutIgnoredLists({ job, exitCodesSinceMs }: JobRow): Job {
  if (exitCodesSinceMs !== undefined || job.executor !== 'shell' || exitCodeOptionIn(job.executorConfig) === undefined)
    return job;
  return { ...job, executorConfig: withoutExitCodes(job.executorConfig) };
}

/** Returns the codes that all versions of the job since the assignment list: a resent order may have had any of them. */
function listsSince(state: State, row: JobRow, assignedMs: number): ExitCodeLists {
  const { name } = row.job;
  let { successCodes = [], noRetryCodes = [] } = listsOf(row.job);
  for (let [age, savedMs] = [1, lastChangeOf(row).atMs]; savedMs > assignedMs; age += 1) {
    const { first = 0, next = 0 } = state.get(keys.versions(name)) ?? {};
    const version = next - age < first ? undefined : state.get(keys.version(name, next - age));
    if (version === undefined) return {};
    const earlier = listsOf(fullJob(version.job));
    successCodes = successCodes.filter((code) => earlier.successCodes?.includes(code));
    noRetryCodes = noRetryCodes.filter((code) => earlier.noRetryCodes?.includes(code));
    savedMs = version.atMs;
  }
  return { successCodes, noRetryCodes };
}

function listsOf({ executor, executorConfig }: Job): ExitCodeLists {
  return executor === 'shell' ? readExitCodes(new OptionReader('shell', executorConfig ?? {})) : {};
}

/** A command that Carillon terminates has failed, whatever its signal handler exits with. */
function wasTerminated({ reason, reasonCode = 'other' }: Finish): boolean {
  return reasonCode === 'other' ? reason === PROCESS_STOP.reason : reasonCode !== 'exit-status';
}
