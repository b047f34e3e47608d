/** Sets and ends pauses. `chain.ts` applies them to scheduled times. */
import { noSuch } from '../../../base/errors.ts';
import { hasPauseEnded, type Label, type Pause, type SharedPause } from '../../../jobs/pause.ts';
import { type Applied, type ApplyContext, jobRow, patchStatus, refused, statusRow } from '../core/apply-context.ts';
import type { Command } from '../model/command.ts';
import type { PauseChange } from '../model/intent.ts';
import { jobView } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { NameRow } from '../model/rows.ts';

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
  const uid = state.get<NameRow>(keys.name(name))?.uid;
  const row = uid === undefined ? undefined : jobRow(state, uid);
  if (row === undefined) return refused('not-found', noSuch('job', name));
  patchStatus(state, row.uid, { paused: updatedPause(applying, statusRow(state, row.uid).paused, pause) });
  return {
    result: { type: 'job', job: jobView(state, row), isNew: false },
    answer: { type: 'job', uid: row.uid, name, isNew: false },
  };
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
