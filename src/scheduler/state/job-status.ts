/** Updates a job's `status` and its consecutive failures (`pause_after`) when a run ends. */
import type { JobStatus } from '../../jobs/job.ts';
import { isOver } from '../../jobs/pause.ts';
import type { RunChange, RunState } from '../../jobs/run.ts';
import { WRITTEN_INPUT } from '../../jobs/written-input.ts';
import type { Applying } from './applying.ts';
import { isAtLevel } from './feature-level.ts';
import type { JobRow, RunRow } from './rows.ts';
import type { State } from './state.ts';
import type { StatusRow } from './status-row.ts';

/** A missed run leaves the status unchanged. */
const JOB_STATUS: Readonly<Partial<Record<RunState, JobStatus>>> = {
  succeeded: 'success',
  'partially-failed': 'partially_failed',
  failed: 'failed',
  cancelled: 'failed',
};
/** Executor options that change a run's input but not its work: payloads and environment variables. */
const INPUTS: ReadonlySet<string> = new Set(['payload', 'input', WRITTEN_INPUT, 'body', 'env']);

type Said = Partial<Pick<StatusRow, 'status' | 'failures' | 'paused' | 'taken'>>;

export function judgeJob(applying: Applying, { job }: JobRow, status: StatusRow, run: RunRow): Said {
  const { state, loggedMs } = applying;
  const isSaid = saysStatus(state, run);
  const isCounted = isAtLevel(state, 7) ? isSaid : run.isStopped !== true;
  return {
    status: (isSaid ? JOB_STATUS[run.state] : undefined) ?? status.status,
    ...(isSaid && run.state === 'succeeded' && status.taken !== null ? { taken: null } : {}),
    ...(job.pauseAfter === null || !isCounted ? {} : countFailures(job.pauseAfter, status, run.state, loggedMs)),
  };
}

/** Whether the run's outcome counts towards its job's status. */
export function saysStatus(state: State, { state: end, isStopped, change }: RunRow): boolean {
  const isEndedOnPurpose = isStopped === true && end !== 'succeeded';
  if (isAtLevel(state, 7)) return !isEndedOnPurpose && isOwnWork(change);
  return !isAtLevel(state, 4) || !(isEndedOnPurpose || change !== undefined);
}

/**
 * A run with a different payload, environment or tags still does the job's work; one with a different command does not.
 */
function isOwnWork(change: RunChange | undefined): boolean {
  return Object.keys(change?.executorConfig ?? {}).every((option) => INPUTS.has(option));
}

/** A success resets the count; a cancelled or missed run leaves it unchanged. */
function countFailures(pauseAfter: number, status: StatusRow, end: RunState, loggedMs: number): Said {
  if (end === 'succeeded') return { failures: 0 };
  if (end !== 'failed' && end !== 'partially-failed') return {};
  const failures = status.failures + 1;
  if (failures < pauseAfter) return { failures };
  const reason = `${failures} failed runs in a row`;
  const isPausedYet = status.paused !== null && !isOver(status.paused, loggedMs);
  return { failures: 0, ...(isPausedYet ? {} : { paused: { sinceMs: loggedMs, untilMs: null, reason } }) };
}
