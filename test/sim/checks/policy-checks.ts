/**
 * Checks pauses, blackouts, overlap policies and limits against every committed entry. In stored rows, `line` is a
 * run's serial queue, and the causes `h` and `b` mean manual and backfill.
 */
import { causeOfRun, parseAttemptId, partsOfRun } from '../../../src/jobs/ids.ts';
import type { Pause } from '../../../src/jobs/pause.ts';
import type { Units } from '../../../src/jobs/placement/concurrency-limit.ts';
import { writeRate } from '../../../src/jobs/placement/rate-limit.ts';
import { CAUSE } from '../../../src/jobs/run.ts';
import type { Zones } from '../../../src/jobs/schedule/time/zone.ts';
import { Schedules } from '../../../src/scheduler/leader/planning/schedules.ts';
import { currentVersions } from '../../../src/scheduler/state/cluster/records.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../../src/scheduler/state/model/rows.ts';
import { findAttempt, stateOfRun } from '../../../src/scheduler/state/model/run-lookup.ts';
import { type RunRow, stateOf } from '../../../src/scheduler/state/model/run-row.ts';
import { openRunsOf } from './active-runs.ts';
import { check } from './violation.ts';

/** The time within which the leader acts on an entry. */
const PROPAGATION_MS = 10_000;

export class PolicyChecks {
  /** The limit units of each active run, as its job specified when it started. */
  readonly #acquiredUnits = new Map<string, Units>();
  /** Runs that have released their units, and must acquire them again for their next attempt. */
  readonly #released = new Set<string>();
  /** Unfinished attempts by run. Those of a deleted job keep running and hold their units. */
  readonly #attempts = new Map<string, Set<string>>();

  /** By rate limit: the time and units of each start since the rate last changed. */
  readonly #starts = new Map<
    string,
    { readonly rate: string; readonly taken: (readonly [atMs: number, units: number])[] }
  >();

  readonly #zones: Zones;

  constructor(zones: Zones) {
    this.#zones = zones;
  }

  record(state: State, event: StateEvent): void {
    if (event.type === 'fired' && event.outcome === 'open') this.#checkPause(state, event.uid, event.firstMs);
    if (event.type === 'run-ended') this.#acquiredUnits.delete(event.run);
    if (event.type === 'job-deleted') this.#forget(event.uid);
    if (event.type === 'finished' || event.type === 'late-finish') this.#recordAttemptEnd(state, event);
    if (event.type !== 'assigned') return;
    const parts = parseAttemptId(event.execution);
    if (parts === undefined) return;
    this.#attempts.set(parts.run, (this.#attempts.get(parts.run) ?? new Set()).add(event.execution));
    const [uid, key] = partsOfRun(parts.run);
    const run = state.get(keys.run(uid, key));
    const row = state.get(keys.job(uid));
    if (run === undefined || row === undefined) return;
    // One entry can both create and replace a run, in which case its order is never sent.
    const wasStopped = run.isStopped === true && run.createdMs < state.meta.loggedMs;
    check(!wasStopped, () => `${event.execution} was assigned after its run was cancelled`);
    this.#checkStartDuringPause(state, row, run, event.execution);
    this.#checkBlackout(state, row, event.execution);
    if (parts.attempt > 1 || parts.ordinal === 0) this.#checkRates(state, row);
    if (parts.attempt > 1) return this.#released.delete(run.id) ? this.#checkLimits(state, row, run) : undefined;
    if (run.leftOut === undefined) this.#checkOverlap(state, row, run);
    else this.#checkNode(state, run, event.node);
    this.#checkLimits(state, row, run);
  }

  /** After each entry, a limit counts at least the units of the runs whose attempts are still running. */
  checkUsage({ meta }: State): void {
    for (const { name, used } of meta.limits ?? []) {
      const holders = [...this.#acquiredUnits].filter(([run, units]) => name in units && this.#attempts.has(run));
      const held = holders.reduce((sum, [, units]) => sum + (units[name] ?? 0), 0);
      check(
        used >= held,
        () => `the limit '${name}' counts ${used} units, but ${held} are held by ${holders.map(([run]) => run)}`,
      );
    }
  }

  /** Whether the job is paused or disabled, so that only newer manual runs may start. */
  isHeld(state: State, row: JobRow): boolean {
    return row.job.disabled || pausesOn(state, row).length > 0;
  }

  #checkPause(state: State, uid: string, scheduledMs: number): void {
    const row = state.get(keys.job(uid));
    // Times before the last update belong to a generation that may have had other labels.
    if (row === undefined || scheduledMs <= row.openedMs) return;
    for (const pause of pausesOn(state, row)) {
      const isOver = pause.untilMs !== null && pause.untilMs <= scheduledMs;
      // A pause from this entry may be caused by its failures, after the fire.
      const isEarlier = scheduledMs < pause.sinceMs || pause.sinceMs === state.meta.loggedMs;
      check(isOver || isEarlier, () => `${row.job.name} fired at ${scheduledMs} while paused`);
    }
  }

  /** During a pause, only manual runs and backfills created since it began may start. */
  #checkStartDuringPause(state: State, row: JobRow, { id, createdMs, options }: RunRow, execution: string): void {
    const { loggedMs } = state.meta;
    for (const { runType, sinceMs, untilMs } of state.get(keys.status(row.uid))?.typePauses ?? [])
      check(
        runType !== options?.type || sinceMs >= loggedMs || (untilMs !== null && untilMs <= loggedMs),
        () => `${execution} was assigned, but its type ${runType} has been paused since ${sinceMs}`,
      );
    const disabled = row.job.disabled ? [{ sinceMs: row.openedMs, untilMs: null }] : [];
    for (const { sinceMs, untilMs } of [...pausesOn(state, row), ...disabled]) {
      const isActive = sinceMs < loggedMs && (untilMs === null || untilMs > loggedMs);
      const isManual = 'hb'.includes(causeOfRun(id)) && createdMs >= sinceMs;
      check(
        !isActive || isManual,
        () => `${execution} was assigned, but ${row.job.name} has been paused since ${sinceMs}`,
      );
    }
  }

  /** Blackouts apply to all runs, but the leader may not yet know of a recent job or calendar change. */
  #checkBlackout(state: State, row: JobRow, execution: string): void {
    const { loggedMs } = state.meta;
    const versions = Object.values(currentVersions(state, row.job.blackout ?? []));
    if (versions.length === 0 || Math.max(row.openedMs, ...versions) > loggedMs - PROPAGATION_MS) return;
    const schedules = new Schedules(this.#zones, state);
    const isClosed = [loggedMs - PROPAGATION_MS, loggedMs].every((atMs) => schedules.isBlackout(row, atMs));
    check(!isClosed, () => `${execution} is assigned at ${loggedMs}, in a blackout of ${row.job.name}`);
  }

  /** Manual runs are exempt, as are runs from before the job's last update. */
  #checkOverlap(state: State, { uid, job, openedMs }: JobRow, run: RunRow): void {
    if (job.concurrency === 'allow' || 'hb'.includes(run.cause) || run.createdMs <= openedMs) return;
    // The job still had event triggers when this event arrived. Without a serial queue, it counts as a manual run.
    const isLateEvent = ({ cause, line }: RunRow) =>
      cause === CAUSE.event && job.concurrency === 'queue' && line === undefined;
    for (const other of openRunsOf(state, uid)) {
      // An update may add or remove the job's serial queue; earlier runs keep their original one.
      const isInOtherQueue = other.line !== run.line || isLateEvent(run) || isLateEvent(other);
      const overlaps =
        other.id !== run.id && stateOf(other) === 'running' && !'hb'.includes(other.cause) && !isInOtherQueue;
      check(!overlaps, () => `${run.id} overlaps ${other.id} despite concurrency ${job.concurrency}`);
    }
  }

  /** No other run of the job may be on the same node. */
  #checkNode(state: State, { id }: RunRow, node: string): void {
    for (const [other, attempts] of this.#attempts) {
      if (other === id || partsOfRun(other)[0] !== partsOfRun(id)[0]) continue;
      for (const attempt of attempts) {
        const row = findAttempt(state, attempt)?.row;
        const isPresent = row?.state === 'assigned' && row.node === node;
        check(!isPresent, () => `${id} started on ${node} while ${attempt} is running there`);
      }
    }
  }

  #checkLimits(state: State, { job }: JobRow, run: RunRow): void {
    this.#acquiredUnits.set(run.id, job.limits ?? {});
    for (const { name, units } of state.meta.limits ?? []) {
      const used = [...this.#acquiredUnits.values()].reduce((sum, runUnits) => sum + (runUnits[name] ?? 0), 0);
      const usesLimit = job.limits?.[name] !== undefined;
      check(!usesLimit || used <= units, () => `${run.id} started with ${used} of ${units} units of '${name}' in use`);
    }
  }

  /** No sliding window may exceed the rate limit. */
  #checkRates({ meta }: State, { job }: JobRow): void {
    for (const { name, rate } of meta.limits ?? []) {
      const units = job.limits?.[name];
      if (rate === undefined || units === undefined) continue;
      const known = this.#starts.get(name);
      const starts = known?.rate === writeRate(rate) ? known : { rate: writeRate(rate), taken: [] };
      this.#starts.set(name, starts);
      starts.taken.push([meta.loggedMs, units]);
      const recent = starts.taken.filter(([atMs]) => atMs > meta.loggedMs - rate.perMs);
      const sum = recent.reduce((all, [, taken]) => all + taken, 0);
      check(
        sum <= rate.count,
        () => `attempts used ${sum} units of '${name}' in one window, exceeding its rate ${writeRate(rate)}`,
      );
    }
  }

  #forget(uid: string): void {
    for (const run of this.#acquiredUnits.keys()) {
      if (partsOfRun(run)[0] === uid && !this.#attempts.has(run)) this.#acquiredUnits.delete(run);
    }
  }

  #recordAttemptEnd(state: State, event: Extract<StateEvent, { readonly type: 'finished' | 'late-finish' }>): void {
    const { execution } = event;
    const run = parseAttemptId(execution)?.run ?? '';
    const attempts = this.#attempts.get(run);
    attempts?.delete(execution);
    if (attempts?.size !== 0) return;
    this.#attempts.delete(run);
    const job = state.get(keys.job(partsOfRun(run)[0]))?.job;
    const row = state.get(keys.run(...partsOfRun(run)));
    // Until its next attempt a run keeps its units, unless its job releases them or the run is queued again.
    const releases =
      (job?.releaseLimits === 'after-attempt' && row?.targets === 1) || stateOfRun(state, run) === 'pending';
    if (releases) this.#released.add(run);
    if (releases || job === undefined) this.#acquiredUnits.delete(run);
  }
}

/** The job's own, label and global pauses, including expired ones. */
function pausesOn(state: State, { uid, job }: JobRow): readonly Pause[] {
  const { paused = null } = state.get(keys.status(uid)) ?? {};
  const shared = (state.meta.pauses ?? []).filter(
    ({ label }) => label === null || job.metadata?.[label[0]] === label[1],
  );
  return paused === null ? shared : [paused, ...shared];
}
