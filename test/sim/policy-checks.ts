/** What each policy promises, held against every committed entry. */
import { causeOfRun, parseExecutionId, partsOfRun } from '../../src/jobs/ids.ts';
import type { Pause } from '../../src/jobs/pause.ts';
import type { Units } from '../../src/jobs/placement/concurrency-limit.ts';
import { writeRate } from '../../src/jobs/placement/rate-limit.ts';
import { CAUSE } from '../../src/jobs/run.ts';
import type { Zones } from '../../src/jobs/schedule/time/zone.ts';
import { Schedules } from '../../src/scheduler/leader/planning/schedules.ts';
import { currentVersions } from '../../src/scheduler/state/cluster/records.ts';
import type { State } from '../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../src/scheduler/state/model/event.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../src/scheduler/state/model/rows.ts';
import { findAttempt, type RunRow, stateOf, stateOfRun } from '../../src/scheduler/state/model/run-row.ts';
import type { StatusRow } from '../../src/scheduler/state/model/status-row.ts';
import { openRunsOf } from './active-runs.ts';
import { check } from './violation.ts';

/** By then a leader has heard of an entry. */
const KNOWN_MS = 10_000;

export class PolicyChecks {
  /** Of runs that go on: what their jobs said when they began. */
  readonly #held = new Map<string, Units>();
  /** Runs that have released their units, and must acquire them again for their next attempt. */
  readonly #released = new Set<string>();
  /** Attempts that have not ended, by run: those of a deleted job go on, and hold their units. */
  readonly #attempts = new Map<string, Set<string>>();

  /** By limit with a rate: when attempts took how much of it, as long as the rate stays. */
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
    if (event.type === 'run-ended') this.#held.delete(event.run);
    if (event.type === 'job-deleted') this.#forget(event.uid);
    if (event.type === 'finished' || event.type === 'late-finish') this.#ended(state, event);
    if (event.type !== 'assigned') return;
    const parts = parseExecutionId(event.execution);
    if (parts === undefined) return;
    this.#attempts.set(parts.run, (this.#attempts.get(parts.run) ?? new Set()).add(event.execution));
    const [uid, key] = partsOfRun(parts.run);
    const run = state.get<RunRow>(keys.run(uid, key));
    const row = state.get<JobRow>(keys.job(uid));
    if (run === undefined || row === undefined) return;
    // A run may be made and replaced by one and the same entry: then its order never leaves.
    const wasStopped = run.isStopped === true && run.createdMs < state.meta.loggedMs;
    check(!wasStopped, () => `${event.execution} is assigned, and its run was stopped`);
    this.#checkHold(state, row, run, event.execution);
    this.#checkBlackout(state, row, event.execution);
    if (parts.attempt > 1 || parts.ordinal === 0) this.#checkRates(state, row);
    if (parts.attempt > 1) return this.#released.delete(run.id) ? this.#checkLimits(state, row, run) : undefined;
    if (run.leftOut === undefined) this.#checkOverlap(state, row, run);
    else this.#checkNode(state, run, event.node);
    this.#checkLimits(state, row, run);
  }

  /** Only the runs that somebody has started since begin. */
  isHeld(state: State, row: JobRow): boolean {
    return row.job.disabled || pausesOn(state, row).length > 0;
  }

  #checkPause(state: State, uid: string, nominalMs: number): void {
    const row = state.get<JobRow>(keys.job(uid));
    // What a put has ended had its own labels.
    if (row === undefined || nominalMs <= row.openedMs) return;
    for (const pause of pausesOn(state, row)) {
      const isOver = pause.untilMs !== null && pause.untilMs <= nominalMs;
      // One that begins with this entry may come of its failures, after the fire.
      const isEarlier = nominalMs < pause.sinceMs || pause.sinceMs === state.meta.loggedMs;
      check(isOver || isEarlier, () => `${row.job.name} fires at ${nominalMs}, and it is paused`);
    }
  }

  /** A pause holds what is older: only runs that somebody starts meanwhile begin. */
  #checkHold(state: State, row: JobRow, { id, createdMs }: RunRow, execution: string): void {
    const { loggedMs } = state.meta;
    const disabled = row.job.disabled ? [{ sinceMs: row.openedMs, untilMs: null }] : [];
    for (const { sinceMs, untilMs } of [...pausesOn(state, row), ...disabled]) {
      const isOn = sinceMs < loggedMs && (untilMs === null || untilMs > loggedMs);
      const isByHand = 'hb'.includes(causeOfRun(id)) && createdMs >= sinceMs;
      check(!isOn || isByHand, () => `${execution} is assigned, and ${row.job.name} is paused since ${sinceMs}`);
    }
  }

  /** Whatever starts a run. Its leader may not have known yet of a job or a calendar that has just changed. */
  #checkBlackout(state: State, row: JobRow, execution: string): void {
    const { loggedMs } = state.meta;
    const versions = Object.values(currentVersions(state, row.job.blackout ?? []));
    if (versions.length === 0 || Math.max(row.openedMs, ...versions) > loggedMs - KNOWN_MS) return;
    const schedules = new Schedules(this.#zones, state);
    const isClosed = [loggedMs - KNOWN_MS, loggedMs].every((atMs) => schedules.isBlackout(row, atMs));
    check(!isClosed, () => `${execution} is assigned at ${loggedMs}, in a blackout of ${row.job.name}`);
  }

  /** Runs by hand always start. A job that allowed several at once may still have them when it is put anew. */
  #checkOverlap(state: State, { uid, job, openedMs }: JobRow, run: RunRow): void {
    if (job.concurrency === 'allow' || 'hb'.includes(run.cause) || run.createdMs <= openedMs) return;
    // Events still started the job when this one came to a server. Without a line it counts as a run by hand.
    const isLateEvent = ({ cause, line }: RunRow) =>
      cause === CAUSE.event && job.concurrency === 'queue' && line === undefined;
    for (const other of openRunsOf(state, uid)) {
      // A put may give the job a line, or take it away: runs of before go on as they were made.
      const isApart = other.line !== run.line || isLateEvent(run) || isLateEvent(other);
      const isBeside = other.id !== run.id && stateOf(other) === 'running' && !'hb'.includes(other.cause) && !isApart;
      check(!isBeside, () => `${run.id} begins beside ${other.id}, and concurrency is ${job.concurrency}`);
    }
  }

  /** The other runs of its job are elsewhere. */
  #checkNode(state: State, { id }: RunRow, node: string): void {
    for (const [other, attempts] of this.#attempts) {
      if (other === id || partsOfRun(other)[0] !== partsOfRun(id)[0]) continue;
      for (const attempt of attempts) {
        const row = findAttempt(state, attempt)?.row;
        const isThere = row?.state === 'assigned' && row.node === node;
        check(!isThere, () => `${id} begins on ${node} beside ${attempt}`);
      }
    }
  }

  #checkLimits(state: State, { job }: JobRow, run: RunRow): void {
    this.#held.set(run.id, job.limits ?? {});
    for (const { name, units } of state.meta.limits ?? []) {
      const used = [...this.#held.values()].reduce((sum, held) => sum + (held[name] ?? 0), 0);
      const isOurs = job.limits?.[name] !== undefined;
      check(!isOurs || used <= units, () => `${run.id} begins, and ${used} of ${units} of '${name}' are taken`);
    }
  }

  /** In no stretch of its time more than a rate says. */
  #checkRates({ meta }: State, { job }: JobRow): void {
    for (const { name, rate } of meta.limits ?? []) {
      const units = job.limits?.[name];
      if (rate === undefined || units === undefined) continue;
      const known = this.#starts.get(name);
      const starts = known?.rate === writeRate(rate) ? known : { rate: writeRate(rate), taken: [] };
      this.#starts.set(name, starts);
      starts.taken.push([meta.loggedMs, units]);
      const lately = starts.taken.filter(([atMs]) => atMs > meta.loggedMs - rate.perMs);
      const sum = lately.reduce((all, [, taken]) => all + taken, 0);
      check(
        sum <= rate.count,
        () => `attempts took ${sum} of '${name}' within the time of its rate ${writeRate(rate)}`,
      );
    }
  }

  #forget(uid: string): void {
    for (const run of this.#held.keys()) {
      if (partsOfRun(run)[0] === uid && !this.#attempts.has(run)) this.#held.delete(run);
    }
  }

  #ended(state: State, event: Extract<StateEvent, { readonly type: 'finished' | 'late-finish' }>): void {
    const { execution } = event;
    const run = parseExecutionId(execution)?.run ?? '';
    const attempts = this.#attempts.get(run);
    attempts?.delete(execution);
    if (attempts?.size !== 0) return;
    this.#attempts.delete(run);
    const job = state.get<JobRow>(keys.job(partsOfRun(run)[0]))?.job;
    const row = state.get<RunRow>(keys.run(...partsOfRun(run)));
    // Until its next attempt a run keeps its units, unless its job releases them or the run is queued again.
    const releases =
      (job?.releaseLimits === 'after-attempt' && row?.targets === 1) || stateOfRun(state, run) === 'pending';
    if (releases) this.#released.add(run);
    if (releases || job === undefined) this.#held.delete(run);
  }
}

/** Its own and those that it shares with others, over or not. */
function pausesOn(state: State, { uid, job }: JobRow): readonly Pause[] {
  const { paused = null } = state.get<StatusRow>(keys.status(uid)) ?? {};
  const shared = (state.meta.pauses ?? []).filter(
    ({ label }) => label === null || job.metadata?.[label[0]] === label[1],
  );
  return paused === null ? shared : [paused, ...shared];
}
