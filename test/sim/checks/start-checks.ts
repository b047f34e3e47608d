/**
 * Liveness checks for the queue scenario: a startable run starts within a time limit, and `blocked_by` reports a real
 * cause. Startability is derived from the run, its job and the simulated workers, independently of the product's
 * `blockerOf`, lanes and worker registry. A run's `line` is its concurrency key.
 */
import { parseAttemptId, partsOfRun } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import type { Blocker } from '../../../src/jobs/runs/blockers.ts';
import { jobRow, statusRow } from '../../../src/scheduler/state/core/apply-context.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { type JobRow, NEVER_MS } from '../../../src/scheduler/state/model/rows.ts';
import { runCounts } from '../../../src/scheduler/state/model/run-counts.ts';
import type { RunRow } from '../../../src/scheduler/state/model/run-row.ts';
import type { SimWorker } from '../runtime/sim-worker.ts';
import type { World } from '../runtime/world.ts';
import { activeRunsOf } from './active-runs.ts';
import { check } from './violation.ts';

/** Covers a sweep of the leader, and the time until a worker that has changed servers gets work again. */
export const START_MS_MAX = 15_000;
/** After a refusal or a snooze. */
const REQUEUE_BACKOFF_MS_MAX = 10_000;
/** From the start of a read until its result is checked. */
const READ_MS_MAX = 500;
/** A rate counts a start for up to 5% longer than its period. */
const RATE_SLACK = 1.1;

interface WaitingRun {
  readonly run: RunRow;
  readonly row: JobRow;
  readonly causes: Set<Blocker>;
}

export class StartChecks {
  readonly workers: SimWorker[] = [];
  /** When the calendar that jobs use as their blackout opens again. */
  blackoutUntilMs = 0;
  /** As of the last `verify`. */
  activeRuns = 0;
  readonly #world: World;
  /** The node of each unfinished attempt, by run. Runs have one target here. */
  readonly #running = new Map<string, string>();
  readonly #backoffUntilMs = new Map<string, number>();
  readonly #hasStarted = new Set<string>();
  /** The latest start, by job and concurrency key. */
  readonly #keyStartedMs = new Map<string, number>();
  readonly #limitStartsMs: number[] = [];
  /** Monotonic time, by run. */
  readonly #startableSinceMs = new Map<string, number>();
  /** When each cause last held, in monotonic time, by run and cause. */
  readonly #causeSeenMs = new Map<string, number>();
  #waiting: readonly WaitingRun[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /** The runs without a current attempt, as of the last `verify`. */
  get waitingRuns(): readonly string[] {
    return this.#waiting.map(({ run }) => run.id);
  }

  record(state: State, event: StateEvent): void {
    if (event.type !== 'assigned' && event.type !== 'finished') return;
    const run = parseAttemptId(event.execution)?.run ?? '';
    const job = jobRow(state, partsOfRun(run)[0])?.job;
    const { loggedMs } = state.meta;
    if (event.type === 'assigned') {
      this.#running.set(run, event.node);
      this.#hasStarted.add(run);
      const row = state.get(keys.run(...partsOfRun(run)));
      if (row?.line !== undefined) this.#keyStartedMs.set(`${row.job} ${row.line}`, loggedMs);
      if (job?.limits != null) this.#limitStartsMs.push(loggedMs);
      return;
    }
    this.#running.delete(run);
    const isUncountedAttempt = event.outcome === 'refused' || event.outcome === 'cancelled';
    // Cluster time follows a skip only with the next heartbeats, which must not shorten a backoff.
    const aheadMs = state.get(keys.runById(run))?.wait?.pendingJump?.aheadMs ?? 0;
    this.#backoffUntilMs.set(
      run,
      loggedMs + aheadMs + (isUncountedAttempt ? REQUEUE_BACKOFF_MS_MAX : (job?.retry?.maxDelayMs ?? 0)),
    );
  }

  /** After each entry, and every second. */
  verify(state: State): void {
    const nowMs = this.#world.clock.monotonic();
    const runs = [...this.#world.invariants.ledger.uids].flatMap((uid) => activeRunsOf(state, uid));
    this.activeRuns = runs.length;
    const holders = runs.filter(({ holds }) => holds !== undefined).length;
    this.#waiting = runs
      .filter(({ id }) => !this.#running.has(id))
      .map((run) => {
        const row = jobRow(state, partsOfRun(run.id)[0]) as JobRow;
        return { run, row, causes: new Set(this.#causesOf(state, run, row, holders)) };
      });
    const startable = new Map<string, number>();
    for (const { run, row, causes } of this.#waiting) {
      const competitors = runs.filter((other) => other !== run && areCompetitors(row.job, run, other));
      if (causes.size === 0 && !this.#mayWaitForCompetitors(row.job, run, competitors))
        startable.set(run.id, this.#startableSinceMs.get(run.id) ?? nowMs);
      for (const cause of [...causes, ...competitorCauses(row.job, run, competitors)])
        this.#causeSeenMs.set(`${run.id} ${cause}`, nowMs);
    }
    this.#startableSinceMs.clear();
    for (const [run, sinceMs] of startable) {
      check(
        nowMs - sinceMs <= START_MS_MAX,
        () => `${run} has been startable for ${Math.round(nowMs - sinceMs)} ms but is still waiting`,
      );
      this.#startableSinceMs.set(run, sinceMs);
    }
    this.#checkCounts(state, runs);
  }

  /** `reportedCause` was read through the API after `START_MS_MAX` without disturbances. */
  checkBlockedBy(run: string, reportedCause: Blocker | undefined): void {
    const causes = this.#waiting.find((waiting) => waiting.run.id === run)?.causes;
    if (causes === undefined) return;
    const actualCauses = [...causes].join() || 'nothing';
    // These causes follow from the stored state and the time alone, so the API must always report one.
    const isCertain = ['paused', 'disabled', 'blackout'].some((cause) => causes.has(cause as Blocker));
    if (reportedCause === undefined)
      return check(!isCertain, () => `${run} has no blocked_by, but is blocked by ${actualCauses}`);
    // Between the end of its backoff and the entry that assigns it, a retry waits for nothing but its slot.
    const isDue = causes.size === 1 && causes.has('backoff') && !this.#isInBackoff(run);
    if (reportedCause === 'slot' && isDue) return;
    // The same holds from the release of a limit until the next run takes it, which may be just after the read.
    const isJustTaken = (this.#limitStartsMs.at(-1) ?? 0) > this.#world.clock.now() - READ_MS_MAX;
    if (reportedCause === 'slot' && isJustTaken && (causes.has('limit') || causes.has('rate'))) return;
    const sinceLimitMs = this.#world.clock.monotonic() - (this.#causeSeenMs.get(`${run} limit`) ?? -Infinity);
    if (reportedCause === 'slot' && causes.size === 0 && sinceLimitMs < READ_MS_MAX) return;
    const lastSeenMs = this.#causeSeenMs.get(`${run} ${reportedCause}`) ?? Number.NEGATIVE_INFINITY;
    check(
      this.#world.clock.monotonic() - lastSeenMs <= START_MS_MAX,
      () => `${run} has blocked_by ${reportedCause}, but is blocked by ${actualCauses}`,
    );
  }

  #isInBackoff(run: string): boolean {
    return (this.#backoffUntilMs.get(run) ?? 0) > this.#world.clock.now();
  }

  /** The causes that may block the run, except for other runs of its job. */
  *#causesOf(state: State, run: RunRow, { uid, job, openedMs }: JobRow, holders: number): Iterable<Blocker> {
    const nowMs = this.#world.clock.now();
    if (isDelayed(run, nowMs)) yield 'time';
    if (this.#isInBackoff(run.id)) yield 'backoff';
    const { paused, typePauses } = statusRow(state, uid);
    if (typePauses?.some(({ runType, untilMs }) => runType === run.options?.type && (untilMs ?? NEVER_MS) > nowMs))
      yield 'paused';
    const isBlockedSince = (sinceMs: number): boolean =>
      job.onPause === 'hold' || run.createdMs < sinceMs || run.afterBatch !== undefined;
    if (paused !== null && (paused.untilMs ?? NEVER_MS) > nowMs && (paused.isHolding || isBlockedSince(paused.sinceMs)))
      yield 'paused';
    if (job.disabled && isBlockedSince(openedMs)) yield 'disabled';
    if (job.blackout !== null && nowMs < this.blackoutUntilMs) yield 'blackout';
    // There is one limit, and each run takes one unit.
    const [limit] = job.limits === null ? [] : state.limits;
    if (limit !== undefined && run.holds === undefined && holders >= limit.units) yield 'limit';
    const { count = Number.POSITIVE_INFINITY, perMs = 0 } = limit?.rate ?? {};
    if (this.#limitStartsMs.filter((atMs) => atMs > nowMs - RATE_SLACK * perMs).length >= count) yield 'rate';
    yield* this.#workerCauses(run);
  }

  #workerCauses({ job, change, options: { type } = {} }: RunRow): readonly Blocker[] {
    const zone = change?.tags?.['zone'];
    const matching = this.workers
      .filter(({ options }) => options.job === job && (zone === undefined || options.tags?.['zone'] === zone))
      .filter((worker) => worker.takes(job, type));
    const available = matching.filter(({ isAvailable }) => isAvailable);
    const nodes = [...this.#running.values()];
    if (available.some(({ node, slots }) => nodes.filter((used) => used === node).length < slots)) return [];
    if (available.length > 0) return ['slot'];
    // The cluster may still count on a worker that is connecting, blocked, leaving or recently dead.
    return matching.some(({ mayBeRegistered }) => mayBeRegistered)
      ? ['slot', 'node', 'executor']
      : ['node', 'executor'];
  }

  /** If all competing runs are startable too, one of them must start. Other checks verify the order. */
  #mayWaitForCompetitors(job: Job, run: RunRow, competitors: readonly RunRow[]): boolean {
    const ahead = competitors.filter((competitor) => {
      const causes = this.#waiting.find((waiting) => waiting.run === competitor)?.causes;
      return causes === undefined || (causes.size > 0 && !causes.has('time'));
    });
    if (ahead.length >= (job.concurrency === 'queue-all' ? 1 : job.keyConcurrency)) return true;
    if (job.keyRate === null || run.line === undefined) return false;
    const startedMs = this.#keyStartedMs.get(`${run.job} ${run.line}`) ?? 0;
    return ahead.length > 0 || startedMs > this.#world.clock.now() - RATE_SLACK * job.keyRate.perMs;
  }

  #checkCounts(state: State, runs: readonly RunRow[]): void {
    for (const uid of this.#world.invariants.ledger.uids) {
      const jobRuns = runs.filter(({ id }) => partsOfRun(id)[0] === uid);
      const { waiting, delayed, retrying, running } = runCounts(statusRow(state, uid));
      const reportedCounts = [waiting + delayed + retrying + running, running];
      const actualCounts = [jobRuns.length, jobRuns.filter(({ id }) => this.#running.has(id)).length];
      check(
        reportedCounts.join() === actualCounts.join(),
        () => `${uid} reports ${reportedCounts} active and running runs, but has ${actualCounts}`,
      );
      const retries = jobRuns.filter(({ id }) => this.#hasStarted.has(id) && !this.#running.has(id)).length;
      check(
        retrying <= retries,
        () => `${uid} reports ${retrying} runs in backoff, but has ${retries} between attempts`,
      );
    }
  }
}

function isDelayed({ phase, beginsMs = 0 }: RunRow, nowMs: number): boolean {
  return phase === 'delayed' && beginsMs > nowMs;
}

function areCompetitors({ concurrency }: Job, run: RunRow, other: RunRow): boolean {
  return run.job === other.job && (concurrency === 'queue-all' || (run.line !== undefined && run.line === other.line));
}

function* competitorCauses(
  { concurrency, keyRate }: Job,
  { line }: RunRow,
  competitors: readonly RunRow[],
): Iterable<Blocker> {
  if (competitors.length > 0 && concurrency === 'queue-all') yield 'overlap';
  if (line !== undefined && (competitors.length > 0 || keyRate !== null)) yield 'concurrency_key';
  if (line !== undefined && keyRate !== null) yield 'rate';
}
