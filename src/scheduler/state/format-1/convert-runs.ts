/** Builds a run's one row from its format-1 rows: the run, the latest attempt of its first target, and its wait. */

import { reasonCodeOf } from '../../../jobs/runs/reason-code.ts';
import { type AttemptRow, NEVER_MS } from '../model/rows.ts';
import { isBackoff, type Phase, type RunRow, type Wait } from '../model/run-row.ts';
import { convertOverrides } from './convert-overrides.ts';
import type { OldRun, OldWait } from './old-rows.ts';

/** `attempt` is already converted. Follow with `withWait` if the run has a wait, or `asQueued` if it is queued. */
export function convertRun(old: OldRun, attempt: AttemptRow | undefined): RunRow {
  const {
    state,
    reason: _reason,
    finishedMs: _finishedMs,
    openTargets: _openTargets,
    succeeded: _succeeded,
    failed: _failed,
    cancelled: _cancelled,
    isBehind: _isBehind,
    ahead: _ahead,
    behind: _behind,
    newer: _newer,
    older: _older,
    readsSecrets: _readsSecrets,
    change,
    startByMs,
    hasStarted,
    beginsMs,
    ...run
  } = old;
  const optional = {
    ...(change !== undefined && { change: convertOverrides(change, old) }),
    ...(beginsMs !== undefined && !isBehindKey(old) && { beginsMs }),
    ...(startByMs < NEVER_MS && state !== 'delayed' && { startByMs }),
    ...(hasStarted && { hasStarted }),
    ...(attempt !== undefined && { attempt }),
  };
  return Object.assign(run, optional, phaseOf(old)) as RunRow;
}

function isBehindKey({ state, isBehind, beginsMs, line }: OldRun): boolean {
  return state === 'delayed' && line !== undefined && (isBehind === true || beginsMs === NEVER_MS);
}

function phaseOf(old: OldRun): Phase {
  const { id, state, reason, createdMs, finishedMs, startByMs, attempts, openTargets, succeeded, failed } = old;
  switch (state) {
    case 'delayed':
      return isBehindKey(old) ? { phase: 'waiting', on: 'key' } : { phase: 'delayed' };
    case 'pending': {
      // If a run ID collision has taken the run's own wait, this one stays, and puts it back into the queue.
      const times = { fromMs: createdMs, untilMs: startByMs };
      const wait = { run: id, ordinal: null, ...times, node: null, attempt: attempts + 1, tries: 0 };
      return { phase: 'retrying', wait: reason === 'limit' ? { ...wait, lacksUnits: true } : wait };
    }
    case 'running':
      if (old.targets <= 1) return { phase: 'running' };
      return { phase: 'running', tally: { open: openTargets, succeeded, failed, cancelled: old.cancelled } };
    default:
      return { phase: state, reason, finishedMs: finishedMs ?? createdMs };
  }
}

/** Returns which wait belongs in the row that `convertRun` has returned, if any. Collisions have left others behind. */
export function ordinalOfWait(run: RunRow): 0 | null | undefined {
  if (run.wait !== undefined) return null;
  return run.phase === 'running' && run.tally === undefined && run.attempt?.state !== 'assigned' ? 0 : undefined;
}

export function withWait(run: RunRow, old: OldWait): RunRow {
  const wait: Wait = run.wait?.lacksUnits === true ? { ...convertWait(old), lacksUnits: true } : convertWait(old);
  if (isBackoff(wait)) return { ...run, phase: 'retrying', wait } as RunRow;
  return { ...run, phase: 'waiting', on: wait.isBehind === true ? 'key' : 'slot', wait } as RunRow;
}

/** For the pending run that the old status row has as `queued`. */
export function asQueued({ wait: _wait, ...run }: RunRow): RunRow {
  return { ...run, phase: 'waiting', on: 'overlap' } as RunRow;
}

/** A wait keeps its lane. One from below feature level 10 has none, so it is a backoff, whose timer gives it a lane. */
export function convertWait(old: OldWait): Wait {
  const { type: _type, priority: _priority, phase: _phase, wasPassed: _passed, ...linked } = old;
  const { ahead: _ahead, behind: _behind, ...wait } = linked;
  return wait;
}

export function convertAttempt(old: AttemptRow): AttemptRow {
  const reasonCode = reasonCodeOf({ outcome: old.state, reason: old.reason });
  const row = reasonCode === undefined ? old : { ...old, reasonCode };
  if (row.attempts === undefined || !row.id.endsWith('-0-1')) return row;
  // Only further targets count their attempts.
  const { attempts: _attempts, ...first } = row;
  return first;
}
