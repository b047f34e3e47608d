/**
 * Explains in words why a run is waiting, failed or was missed, so that the web UI, the CLI and `why` agree. Jobs and
 * the holders of shared limits are read once per response.
 */
import type { Clock } from '../../base/clock.ts';
import type { Job } from '../../jobs/job.ts';
import type { LiveNode } from '../../jobs/job-check.ts';
import { hasPauseEnded } from '../../jobs/pause.ts';
import type { Units } from '../../jobs/placement/concurrency-limit.ts';
import { hasExecutor } from '../../jobs/placement/node-executors.ts';
import { matchesTags, parseTags } from '../../jobs/placement/placement.ts';
import { rateAllows, writeRate } from '../../jobs/placement/rate-limit.ts';
import { CAUSE, type NodeShortage } from '../../jobs/run.ts';
import type { Blocker } from '../../jobs/runs/blockers.ts';
import { describeEnding, describeReason } from '../../jobs/runs/describe-outcome.ts';
import {
  blockerOf,
  describeMiss,
  describeWait,
  type ExhaustedLimit,
  type WaitContext,
} from '../../jobs/runs/describe-wait.ts';
import { describeLostRetry } from '../../jobs/runs/retry.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { missingParents } from '../../jobs/triggers.ts';
import type { ExecutionView, JobView, ListedRun, RunView } from '../../scheduler/state/model/views.ts';
import type { Backend } from '../backend/backend.ts';
import type { RunFilter } from '../reads/list-runs.ts';
import type { ApiContext } from '../request.ts';
import { isOpen } from '../view-json.ts';

const TURN = 'waits for its turn: earlier runs of its job, or with its concurrency key, are still active';

type Waiting = Pick<RunView, 'job' | 'state' | 'reason' | 'lack' | 'change' | 'needsSinceMs'> &
  Partial<Pick<RunView, 'cause' | 'createdMs' | 'finishedMs' | 'holds'>>;

export class RunExplainer {
  readonly #backend: Backend;
  readonly #clock: Pick<Clock, 'now'>;
  readonly #jobs = new Map<string, Promise<JobView | undefined>>();
  #running: Promise<readonly RunView[]> | undefined;

  /** `jobs` seeds the cache with jobs that the caller has already loaded. */
  constructor({ backend, clock }: Pick<ApiContext, 'backend' | 'clock'>, jobs: readonly JobView[] = []) {
    this.#backend = backend;
    this.#clock = clock;
    for (const view of jobs) this.#jobs.set(view.job.name, Promise.resolve(view));
  }

  /** Returns '' if there is nothing to explain. */
  async why({ run, telling }: Pick<ListedRun, 'run' | 'telling'>): Promise<string> {
    const { state, reason } = run;
    if (state === 'delayed') return run.beginsMs === undefined ? TURN : `waits until ${writeInstant(run.beginsMs)}`;
    if (state === 'pending') return `waits ${describeWait(reason, await this.lacking(run))}`;
    if (state === 'missed') return describeMiss(reason, await this.lacking(run));
    if (state === 'succeeded' || state === 'running') return '';
    if (telling === undefined) return describeReason(reason);
    const lost = telling.state === 'lost' ? await this.#job(run.job) : undefined;
    return `${endingOf(telling)}${lost === undefined ? '' : describeLostRetry(lost.job, { ...telling, outcome: telling.state })}`;
  }

  /** The `why` and `blocked_by` fields of a run's response. */
  async fields(
    listed: Pick<ListedRun, 'run' | 'telling'>,
  ): Promise<{ readonly why?: string; readonly blocked_by?: Blocker }> {
    const { run } = listed;
    const why = await this.why(listed);
    if (run.state === 'pending') return { why, blocked_by: blockerOf(run.reason, await this.lacking(run)) };
    return why === '' ? {} : { why };
  }

  async lacking(run: Waiting): Promise<WaitContext> {
    const { lack, change } = run;
    const { level, nodes } = this.#backend.facts();
    const view = await this.#job(run.job);
    if (view === undefined) return { lack, tags: change?.tags ?? null, nodes };
    const { job } = view;
    // A run that holds units of shared limits keeps them between attempts, so no limit can block it.
    const limits = job.limits === null || run.holds !== undefined ? [] : await this.#blockingLimits(run, job.limits);
    const heldBy = level < 9 ? undefined : this.#blockReason(run, view);
    const parents = awaitedParents(run, view);
    const tags = change?.tags ?? job.tags;
    return {
      lack: lack ?? (run.state === 'pending' ? placementFailureNow({ ...job, tags }, nodes) : undefined),
      tags,
      executor: job.executor,
      ...(change?.node === undefined ? {} : { node: change.node }),
      nodes,
      limits,
      parents,
      ...(heldBy === undefined ? {} : { heldBy }),
    };
  }

  #blockReason(run: Waiting, view: JobView): WaitContext['heldBy'] {
    if (run.state === 'pending' && view.quarantine !== undefined) return 'quarantined';
    const nowMs = this.#clock.now();
    const isBlackout = run.state === 'pending' && this.#backend.schedules.isBlackout(view, nowMs);
    return isBlackout ? 'blackout' : pauseBlockReason(run, view, nowMs);
  }

  #job(name: string): Promise<JobView | undefined> {
    const known = this.#jobs.get(name) ?? this.#backend.job(name).then((found) => found?.job);
    this.#jobs.set(name, known);
    return known;
  }

  async #blockingLimits({ reason, state }: Waiting, wanted: Units): Promise<readonly ExhaustedLimit[]> {
    const named = this.#backend.storedLimits().filter(({ name }) => Object.hasOwn(wanted, name));
    if (state !== 'pending') return reason === 'limit' ? named.map(({ name }) => ({ name, holders: [] })) : [];
    if (reason === 'overlap') return [];
    const full = named.filter(({ name, units, used }) => used + (wanted[name] ?? 0) > units);
    const rated = named.flatMap((limit) =>
      limit.rate === undefined || rateAllows(limit, wanted[limit.name] ?? 0, this.#clock.now())
        ? []
        : [{ name: limit.name, rate: writeRate(limit.rate), holders: [] }],
    );
    if (full.length === 0 && rated.length > 0) return rated;
    // Free units may be reserved for a run that has waited longer.
    if (full.length === 0) return reason === 'limit' ? named.map(({ name }) => ({ name, holders: [] })) : [];
    this.#running ??= this.#backend.allRuns(RUNNING).then((page) => (page?.items ?? []).map(({ run }) => run));
    const running = await this.#running;
    return full.map(({ name }) => ({
      name,
      holders: running.filter(({ holds }) => Object.hasOwn(holds ?? {}, name)).map(({ id, job }) => ({ run: id, job })),
    }));
  }
}

/** Detects that no live node can run the job, which the leader records only after a delay. */
function placementFailureNow(job: Job, nodes: readonly LiveNode[] | null): NodeShortage | undefined {
  const parsed = parseTags(job.tags);
  if (nodes === null || parsed.type === 'fault') return undefined;
  const matching = nodes.filter((node) => matchesTags(node, parsed.conditions));
  if (matching.some((node) => hasExecutor(node, job))) return undefined;
  return { matching: matching.length, full: 0, drained: 0, incapable: matching.length };
}

function awaitedParents(run: Waiting, { job, arrived = [] }: JobView): readonly string[] {
  const { state, reason, needsSinceMs, finishedMs } = run;
  if (needsSinceMs === undefined || (state !== 'pending' && reason !== 'parents')) return [];
  // Only each parent's latest completion is stored, so a late one may hide one that was on time.
  const inTime = arrived.filter(({ atMs }) => atMs <= (finishedMs ?? atMs));
  return missingParents(job, inTime, needsSinceMs);
}

/** The runs that are searched for holders of a shared limit. */
const RUNNING: RunFilter = {
  ...{ states: ['running'], sinceMs: null, untilMs: null, job: null, text: '', isByJob: false, node: null },
  ...{ metadata: {}, limit: 1_000, cursor: null },
};

/** A manual run started during a pause is not held back. */
function pauseBlockReason(run: Waiting, { job, paused }: JobView, nowMs: number): WaitContext['heldBy'] {
  const { state, cause, createdMs = 0 } = run;
  if (state !== 'pending') return undefined;
  const isManual = cause === CAUSE.hand || cause === CAUSE.backfill;
  if (paused && !hasPauseEnded(paused, nowMs) && !(isManual && createdMs >= paused.sinceMs)) return 'paused';
  return job.disabled && !isManual ? 'disabled' : undefined;
}

function endingOf({ state, exitCode, signal, reason }: ExecutionView): string {
  return describeEnding({ outcome: isOpen(state) ? null : state, exit_code: exitCode, signal, reason });
}
