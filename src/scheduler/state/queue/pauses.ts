/**
 * Decides which waiting runs a pause defers: all runs older than the pause, including their retries. A manual run
 * started during the pause proceeds, unless the job has `on_pause: hold` or the run is the follow-up of a batch. Disabling
 * a job defers its runs in the same way.
 */

import { noSuch } from '../../../base/errors.ts';
import { causeOfRun, partsOfRun } from '../../../jobs/ids.ts';
import { hasPauseEnded, type Label, type Pause, pausesOf, type SharedPause } from '../../../jobs/pause.ts';
import { CAUSE, isRequestedCause } from '../../../jobs/run.ts';
import {
  type Applied,
  type ApplyContext,
  appliedToJob,
  jobNamed,
  patchStatus,
  refused,
  statusRow,
} from '../core/apply-context.ts';
import type { Command } from '../model/command.ts';
import type { PauseChange } from '../model/intent.ts';
import { longestPause, type RowSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, RunRow } from '../model/rows.ts';
import type { StatusRow } from '../model/status-row.ts';
import type { PauseView } from '../model/views.ts';

type ActivePause = PauseView & { readonly isDisabled?: true };

export function activePauses(source: RowSource, uid: string, nowMs: number): readonly ActivePause[] {
  const row = source.get<JobRow>(keys.job(uid));
  const status = source.get<StatusRow>(keys.status(uid));
  if (row === undefined || status === undefined) return [];
  const disabled: ActivePause = {
    sinceMs: row.openedMs,
    untilMs: null,
    reason: 'the job is disabled',
    isDisabled: true,
  };
  const pauses = pausesOf(row.job, status.paused, source.pauses).filter((pause) => !hasPauseEnded(pause, nowMs));
  return row.job.disabled ? [...pauses, disabled] : pauses;
}

/** Returns the pause that defers the run longest, out of those from `activePauses`. */
export function deferringPause(source: RowSource, run: string, pauses: readonly ActivePause[]): ActivePause | null {
  if (pauses.length === 0) return null;
  const cause = causeOfRun(run);
  // Scheduled and child runs always predate the pause, and event runs always wait, so the run's row is not needed.
  if (!isRequestedCause(cause) || cause === CAUSE.event) return longestPause(pauses);
  if (source.get<JobRow>(keys.job(partsOfRun(run)[0]))?.job.onPause === 'hold') return longestPause(pauses);
  const { createdMs = 0, afterBatch } = source.get<RunRow>(keys.run(...partsOfRun(run))) ?? {};
  return longestPause(pauses.filter(({ sinceMs }) => createdMs < sinceMs || afterBatch !== undefined));
}

// Sets and ends pauses. `chain.ts` applies them to scheduled times.

const SHARED_MAX = 100;
/** How long an ended pause is kept. By then every job has recorded the times that it skipped. */
const ENDED_RETENTION_MS = 3_600_000;

export function setPause(applying: ApplyContext, command: Extract<Command, { type: 'set-pause' }>): Applied {
  const { of, pause } = command;
  if (of.type === 'job') return pauseJob(applying, of.name, pause);
  const { state, loggedMs } = applying;
  const label = of.type === 'label' ? of.label : null;
  const isTarget = (shared: SharedPause): boolean => isSameLabel(shared.label, label);
  const others = state.pauses.filter(
    (shared) => !isTarget(shared) && !hasPauseEnded(shared, loggedMs - ENDED_RETENTION_MS),
  );
  const changed = updatedPause(applying, state.pauses.find(isTarget) ?? null, pause);
  if (changed !== null && others.length >= SHARED_MAX)
    return refused('overloaded', `there are ${SHARED_MAX} pauses by label already: end one first`);
  state.meta = { ...state.meta, pauses: changed === null ? others : [...others, { ...changed, label }] };
  return { result: { type: 'pauses', pauses: state.pauses }, answer: { type: 'pauses' } };
}

function pauseJob(applying: ApplyContext, name: string, pause: PauseChange['pause']): Applied {
  const { state } = applying;
  const row = jobNamed(state, name);
  if (row === undefined) return refused('not-found', noSuch('job', name));
  patchStatus(state, row.uid, { paused: updatedPause(applying, statusRow(state, row.uid).paused, pause) });
  return appliedToJob(state, row);
}

/** Returns the updated pause. An ended pause is kept, because scheduled times within it may not have an outcome yet. */
function updatedPause(
  { loggedMs, signature }: ApplyContext,
  before: Pause | null,
  wanted: PauseChange['pause'],
): Pause | null {
  const isOn = before !== null && !hasPauseEnded(before, loggedMs);
  if (wanted !== null) return { ...wanted, sinceMs: isOn ? before.sinceMs : loggedMs, ...signature };
  return isOn ? { ...before, untilMs: loggedMs } : before;
}

function isSameLabel(left: Label | null, right: Label | null): boolean {
  return left?.[0] === right?.[0] && left?.[1] === right?.[1];
}
