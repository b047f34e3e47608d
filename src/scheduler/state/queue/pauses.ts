/**
 * Decides which waiting runs a pause defers: all runs older than the pause, including their retries. A manual run
 * started during the pause proceeds, unless the pause has `hold`, the job has `on_pause: hold`, or the run is the
 * follow-up of a batch. Disabling a job defers its runs in the same way. The pause of a run type holds all runs of
 * that type.
 */

import { noSuch } from '../../../base/errors.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import type { Job } from '../../../jobs/job-fields.ts';
import {
  activeTypePauses,
  hasPauseEnded,
  type Label,
  type Pause,
  pausesOf,
  type SharedPause,
  TYPE_PAUSES_MAX,
} from '../../../jobs/pause.ts';
import { CAUSE } from '../../../jobs/run.ts';
import {
  type Applied,
  type ApplyContext,
  appliedToJob,
  findStatus,
  jobNamed,
  jobRow,
  patchStatus,
  refused,
  statusRow,
} from '../core/apply-context.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { PauseChange } from '../model/intent.ts';
import { longestPause, type RowSource } from '../model/reader.ts';
import type { JobRow } from '../model/rows.ts';
import { findRun } from '../model/run-lookup.ts';
import type { RunRequest } from '../model/run-row.ts';
import type { StatusRow } from '../model/status-row.ts';
import type { PauseView } from '../model/views.ts';

type ActivePause = PauseView & { readonly isDisabled?: true };

/** Includes the pauses of single run types. */
export function activePauses(source: RowSource, uid: string, nowMs: number): readonly ActivePause[] {
  const [row, status] = [jobRow(source, uid), findStatus(source, uid)];
  return row === undefined || status === undefined ? [] : pausesOfJob(source, row, status, nowMs);
}

export function pausesOfJob(source: RowSource, row: JobRow, status: StatusRow, nowMs: number): readonly ActivePause[] {
  const pauses = pausesOf(row.job, status.paused, source.pauses).filter((pause) => !hasPauseEnded(pause, nowMs));
  if (status.typePauses !== null) pauses.push(...activeTypePauses(status, nowMs));
  if (!row.job.disabled) return pauses;
  return [...pauses, { sinceMs: row.openedMs, untilMs: null, reason: 'the job is disabled', isDisabled: true }];
}

/** Returns the pause that defers the run longest, out of those from `activePauses`. */
export function pauseOfRun({ onPause }: Job, run: RunRequest, all: readonly ActivePause[]): ActivePause | null {
  if (all.length === 0) return null;
  const pauses = all.filter(({ runType }) => runType === undefined || runType === run.options?.type);
  const mayPass = onPause !== 'hold' && mayPassPause(run);
  return longestPause(
    mayPass ? pauses.filter(({ sinceMs, isHolding }) => isHolding || run.createdMs < sinceMs) : pauses,
  );
}

export function mayPassPause({ cause, afterBatch }: RunRequest): boolean {
  return (cause === CAUSE.hand || cause === CAUSE.backfill) && afterBatch === undefined;
}

/** Like `pauseOfRun`, by the run's ID. */
export function deferringPause(source: RowSource, id: string, pauses: readonly ActivePause[]): ActivePause | null {
  if (pauses.length === 0) return null;
  const [row, run] = [jobRow(source, partsOfRun(id)[0]), findRun(source, id)];
  return row === undefined || run === undefined ? longestPause(pauses) : pauseOfRun(row.job, run, pauses);
}

// Sets and ends pauses. `chain.ts` applies them to scheduled times.

const SHARED_MAX = 100;
/** How long an ended pause is kept. By then every job has recorded the times that it skipped. */
const ENDED_RETENTION_MS = 3_600_000;

export function setPause(applying: ApplyContext, command: PauseChange): Applied {
  const { of } = command;
  if (of.type === 'job') return pauseJob(applying, of.name, of.runType, command);
  const { state, loggedMs } = applying;
  const label = of.type === 'label' ? of.label : null;
  const isTarget = (shared: SharedPause): boolean => isSameLabel(shared.label, label);
  const others = state.pauses.filter(
    (shared) => !isTarget(shared) && !hasPauseEnded(shared, loggedMs - ENDED_RETENTION_MS),
  );
  const before = state.pauses.find(isTarget) ?? null;
  const changed = updatedPause(applying, before, command);
  if (changed !== null && others.length >= SHARED_MAX)
    return refused('overloaded', `there are ${SHARED_MAX} pauses by label already: end one first`);
  state.meta = { ...state.meta, pauses: changed === null ? others : [...others, { ...changed, label }] };
  return {
    result: { type: 'pauses', pauses: state.pauses, ...outlasting(applying, before, command) },
    answer: { type: 'pauses' },
  };
}

function pauseJob(applying: ApplyContext, name: string, runType: string | undefined, command: PauseChange): Applied {
  const { state } = applying;
  const row = jobNamed(state, name);
  if (row === undefined) return refused('not-found', noSuch('job', name));
  const status = statusRow(state, row.uid);
  const ofTypes = activeTypePauses(status, applying.loggedMs);
  const before = runType === undefined ? status.paused : (ofTypes.find((one) => one.runType === runType) ?? null);
  const paused = updatedPause(applying, before, command);
  if (runType === undefined) patchStatus(state, row.uid, { paused });
  else {
    const typePauses = ofTypes.filter((one) => one !== before);
    if (paused !== null && command.pause !== null) typePauses.push({ ...paused, isHolding: true, runType });
    if (typePauses.length > TYPE_PAUSES_MAX)
      return refused(
        'conflict',
        `job '${name}' has ${TYPE_PAUSES_MAX} paused types already: resume one, or pause the whole job`,
      );
    patchStatus(state, row.uid, { typePauses: typePauses.length === 0 ? null : typePauses });
  }
  const applied = appliedToJob(state, row);
  return { ...applied, result: { ...applied.result, ...outlasting(applying, before, command) } };
}

/** A deployment's short pause must not end the pause of an incident. */
function outlasting(
  { loggedMs }: ApplyContext,
  before: Pause | null,
  { pause, replaces }: PauseChange,
): { readonly longerPause?: Pause } {
  if (before === null || hasPauseEnded(before, loggedMs) || pause === null || pause.untilMs === null) return {};
  return replaces || hasPauseEnded(before, pause.untilMs) ? {} : { longerPause: before };
}

/** Returns the updated pause. An ended pause is kept, because scheduled times within it may not have an outcome yet. */
function updatedPause(applying: ApplyContext, before: Pause | null, command: PauseChange): Pause | null {
  const { state, loggedMs, signature } = applying;
  const wanted = command.pause;
  const isOn = before !== null && !hasPauseEnded(before, loggedMs);
  if (wanted === null) return isOn ? { ...before, untilMs: loggedMs } : before;
  // A new end or reason keeps the hold.
  const { isHolding = isOn && before.isHolding, ...terms } = wanted;
  const hold = isHolding === true && { isHolding };
  const { longerPause } = outlasting(applying, before, command);
  if (longerPause !== undefined && hasFeature(state, 'corrected-defaults')) {
    const { isHolding: _previous, ...kept } = longerPause;
    return { ...kept, ...hold };
  }
  // A new end leaves it the pause of a restore.
  const restore = isOn && before.restore && before.reason === terms.reason && { restore: before.restore };
  return { ...restore, ...terms, ...hold, sinceMs: isOn ? before.sinceMs : loggedMs, ...signature };
}

function isSameLabel(left: Label | null, right: Label | null): boolean {
  return left?.[0] === right?.[0] && left?.[1] === right?.[1];
}
