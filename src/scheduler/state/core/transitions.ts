/**
 * The phases of a run. Only this module gives a run a phase. `docs/guarantees.md` draws the usual transitions, and
 * `SUCCESSORS` lists all of them. A new run starts as delayed, waiting or running.
 *
 * Each function stores `run` in its new phase, together with any other fields that the caller has changed.
 */
import { RUN_PHASES, type RunEnd, type RunPhase } from '../../../jobs/run.ts';
import { hasExpiry } from '../../../jobs/runs/enqueue-options.ts';
import { hasFeature } from '../model/feature-level.ts';
import { expiryStartOf } from '../model/run-expiry.ts';
import {
  type EndedRun,
  type Ending,
  isBackoff,
  type Phase,
  type Run,
  type RunRow,
  type Tally,
  type Wait,
  waitsOn,
} from '../model/run-row.ts';
import type { ApplyContext, Writing } from './apply-context.ts';
import { trackForPurge } from './purged-runs.ts';
import { storeRun, storeTargetWait } from './run-store.ts';
import type { Mutable } from './state.ts';

const SUCCESSORS: Readonly<Partial<Record<RunPhase, readonly RunPhase[]>>> = {
  delayed: ['delayed', 'waiting', 'cancelled', 'missed'],
  // A run between attempts also ends when its retry expires, or when a lost attempt's result arrives late.
  waiting: RUN_PHASES,
  // A converted run can be in a backoff before its first attempt, and may be postponed then.
  retrying: RUN_PHASES,
  running: RUN_PHASES.filter((phase) => phase !== 'delayed'),
};

export function markDelayed(applying: ApplyContext, run: Run, untilMs: number): RunRow {
  return move(applying, { ...run, beginsMs: untilMs }, { phase: 'delayed' });
}

/** The run waits for a turn of its concurrency key, and so has no start time of its own. */
export function markBehindKey(applying: ApplyContext, { beginsMs: _beginsMs, ...run }: Run): RunRow {
  return move(applying, run, { phase: 'waiting', on: 'key' });
}

/** The run waits for the job's other runs to end. */
export function markQueued(applying: ApplyContext, run: Run): RunRow {
  return move(applying, run, { phase: 'waiting', on: 'overlap' });
}

/** Gives a run, or one of its targets, a new or changed wait. */
export function markWaiting(applying: ApplyContext, run: Run | RunRow, wait: Wait): RunRow {
  if (wait.ordinal !== null && 'tally' in run) {
    storeTargetWait(applying, run, wait.ordinal, wait);
    return markRunning(applying, run, run.tally);
  }
  if (isBackoff(wait)) return move(applying, run, { phase: 'retrying', wait });
  return move(applying, run, { phase: 'waiting', on: wait.isBehind === true ? 'key' : 'slot', wait });
}

/** `tally` is required for a run on several nodes, and ignored otherwise. */
export function markRunning(applying: ApplyContext, run: Run, tally: Tally | undefined): RunRow {
  return move(
    applying,
    run,
    tally === undefined || run.targets === 1 ? { phase: 'running' } : { phase: 'running', tally },
  );
}

/** The caller must add the run to its job's history. */
export function markEnded(
  applying: ApplyContext,
  run: RunRow,
  phase: RunEnd,
  { reason, number }: Required<Pick<Ending, 'reason' | 'number'>>,
): EndedRun {
  let ended = waitsOn(run, 'key') && run.wait === undefined ? { ...run, beginsMs: applying.loggedMs } : run;
  // A retry needs the start of the expiry, which no longer follows from the phase.
  if (run.phase === 'delayed' && hasExpiry(run.options) && hasFeature(applying.state, 'run-expiry'))
    ended = { ...run, expiryFromMs: expiryStartOf(run) };
  const next: Mutable<Extract<Phase, Ending>> = { phase, finishedMs: applying.loggedMs, reason, number };
  if (phase === 'succeeded' && run.targets * run.attempts === 1) next.isPacked = true;
  return move(applying, ended, next) as EndedRun;
}

export function keepPhase(applying: Writing, run: RunRow): void {
  storeRun(applying, run);
}

function move(applying: ApplyContext, before: Run & Partial<Phase>, next: Phase): RunRow {
  const { phase } = before;
  if (phase !== undefined && SUCCESSORS[phase]?.includes(next.phase) !== true)
    throw new Error(`run ${before.id} is ${phase}, and cannot become ${next.phase}`);
  const run = trackForPurge(applying.state, Object.assign(copyForNextPhase(before, next), next), phase);
  storeRun(applying, run, phase === undefined);
  return run;
}

function copyForNextPhase(run: Run & Partial<Record<'on' | 'wait' | 'tally', unknown>>, next: Phase): Run {
  if (run.delayFromMs !== undefined && next.phase !== 'delayed') {
    const { delayFromMs: _delayFromMs, pendingJump: _pendingJump, ...released } = run;
    return released;
  }
  // A plain copy is many times faster than one that omits fields.
  if ((run.on ?? run.wait ?? run.tally) === undefined) return { ...run };
  const { on: _on, wait: _wait, tally: _tally, ...fields } = run;
  return fields;
}
