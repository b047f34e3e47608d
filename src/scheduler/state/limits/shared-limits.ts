/** Shared limits are cluster-wide semaphores with an optional rate limit. Runs acquire and release their "units". */

import { noSuch } from '../../../base/errors.ts';
import { isSameJson } from '../../../base/json/same-json.ts';
import type { Finish } from '../../../jobs/execution.ts';
import { UNITS_MAX } from '../../../jobs/fields/run-fields.ts';
import { isJobName, parseAttemptId, partsOfRun } from '../../../jobs/ids.ts';
import type { Job } from '../../../jobs/job.ts';
import { type Units, withAttemptsStarted, withUnitsAcquired } from '../../../jobs/placement/concurrency-limit.ts';
import { type Applied, type ApplyContext, refused } from '../core/apply-context.ts';
import { patchRun, storeAttempt } from '../core/run-store.ts';
import type { State } from '../core/state.ts';
import type { Command } from '../model/command.ts';
import { keys } from '../model/row-keys.ts';
import type { AttemptRow } from '../model/rows.ts';
import { findAttempt } from '../model/run-lookup.ts';
import type { RunRow } from '../model/run-row.ts';

const LIMITS_MAX = 100;

export function setLimit({ state }: ApplyContext, change: Extract<Command, { type: 'set-limit' }>): Applied {
  const { name } = change;
  const known = state.limits.find((limit) => limit.name === name);
  // A new limit with only a rate gets the maximum number of units.
  const { units = known?.units ?? (change.rate ? UNITS_MAX : undefined), rate = known?.rate } = change;
  const others = state.limits.filter((limit) => limit !== known);
  if (units === undefined) return refused('not-found', noSuch('limit', name));
  if (units === null) {
    if (known === undefined) return refused('not-found', noSuch('limit', name));
    if (known.used > 0)
      return refused('conflict', `runs take ${known.used} of the limit '${name}': delete it when they have ended`);
    setLimits(state, others);
  } else {
    if (!isJobName(name))
      return refused(
        'invalid',
        `'${name.slice(0, 80)}' is no name of a limit: write lower-case letters, digits, _ and -`,
      );
    if (known === undefined && others.length >= LIMITS_MAX)
      return refused('overloaded', `there are ${LIMITS_MAX} limits already: delete one first`);
    const used = known?.used ?? takeDeletedUsage(state, name);
    const started = isSameJson(rate, known?.rate) ? known?.started : undefined;
    const rated = rate ? { rate, ...(started === undefined ? {} : { started }) } : {};
    setLimits(state, [...others, { name, units, used, ...rated }]);
  }
  return { result: { type: 'limits', limits: state.limits }, answer: { type: 'limits' } };
}

/** Counts starting attempts against the job's rate limits. */
export function chargeRateLimits({ state, loggedMs }: ApplyContext, { limits }: Job, attempts = 1): void {
  if (limits !== null && state.limits.some(({ rate }) => rate !== undefined))
    setLimits(state, withAttemptsStarted(state.limits, limits, loggedMs, attempts));
}

/** Acquires units for a run on `nodes` nodes. The run's row stores them, since the job may change meanwhile. */
export function acquireUnits(applying: ApplyContext, job: Job, nodes: number): { readonly holds?: Units } {
  const { state } = applying;
  const { limits } = job;
  if (limits === null) return {};
  chargeRateLimits(applying, job, nodes);
  changeUsed(state, limits, 1);
  return { holds: limits };
}

export function releaseUnits(state: State, holds: Units | undefined): void {
  if (holds !== undefined) changeUsed(state, holds, -1);
}

/** Also tracks usage of deleted limits, or a recreated limit would treat those units as free. */
function changeUsed(state: State, units: Units, sign: 1 | -1): void {
  const gone = Object.keys(units).filter((name) => state.limits.every((limit) => limit.name !== name));
  setLimits(state, withUnitsAcquired(state.limits, units, sign));
  if (gone.length === 0) return;
  const { goneLimits = [] } = state.meta;
  const added = gone.filter((name) => goneLimits.every((limit) => limit.name !== name));
  const counted = withUnitsAcquired([...goneLimits, ...added.map((name) => ({ name, used: 0 }))], units, sign);
  state.meta = { ...state.meta, goneLimits: counted.filter(({ used }) => used > 0) };
}

function takeDeletedUsage(state: State, name: string): number {
  const { goneLimits } = state.meta;
  const gone = goneLimits?.find((limit) => limit.name === name);
  if (goneLimits === undefined || gone === undefined) return 0;
  state.meta = { ...state.meta, goneLimits: goneLimits.filter((limit) => limit !== gone) };
  return gone.used;
}

function setLimits(state: State, limits: State['limits']): void {
  state.meta = { ...state.meta, limits };
}

// Shared-limit units that outlive their job. A deleted job's attempts keep running, such as the second run of an
// ephemeral job whose first run succeeded. The run holds its units until its last attempt finishes or is lost.
//
//   job deleted ──► purge reaches the run ──► held/<run>, open/<execution> ──► finishes ──► units are released

/** Releases the units of a purged active run, or keeps them in a row while `attempts` are still running. */
export function orphanUnits(state: State, { id, holds }: RunRow, attempts: readonly AttemptRow[]): void {
  if (holds === undefined || attempts.length === 0) return releaseUnits(state, holds);
  state.create(keys.held(id), { type: 'held', units: holds, attempts: attempts.length });
  for (const { id: execution, node, session, assignedMs } of attempts)
    state.put(keys.open(execution), { type: 'open', node, session, assignedMs });
}

/** Whether the leader must keep tracking an open attempt of a deleted job. */
export function holdsOrphanedUnits(state: State, execution: string): boolean {
  const run = parseAttemptId(execution)?.run;
  if (run === undefined) return false;
  return state.has(keys.held(run)) || state.get(keys.run(...partsOfRun(run)))?.holds !== undefined;
}

/** Handles a finished attempt of a deleted job, whose run may have been removed already. */
export function endOrphan(state: State, run: string, { execution, outcome }: Finish): void {
  const found = findAttempt(state, execution);
  if (found?.row.state === 'assigned')
    patchRun(state, ...partsOfRun(run), storeAttempt(state, found.run, { ...found.row, state: outcome }));
  if (!state.has(keys.open(execution))) return;
  state.delete(keys.open(execution));
  const held = state.get(keys.held(run));
  if (held === undefined) return;
  if (held.attempts > 1) return state.put(keys.held(run), { ...held, attempts: held.attempts - 1 });
  state.delete(keys.held(run));
  releaseUnits(state, held.units);
}
