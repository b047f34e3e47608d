/**
 * Explains in words why a run is waiting, failed or was missed, so that the web UI, the CLI and `why` agree. Jobs and
 * the holders of shared limits are read once per response.
 */

import type { Clock } from '../../base/clock.ts';
import { activeTypePauses } from '../../jobs/pause.ts';
import type { Units } from '../../jobs/placement/concurrency-limit.ts';
import { shortageAmong } from '../../jobs/placement/live-shortage.ts';
import { rateAllows, writeRate } from '../../jobs/placement/rate-limit.ts';
import { isFinished } from '../../jobs/run.ts';
import { type Blocker, shortageBlocker } from '../../jobs/runs/blockers.ts';
import { describeEnding, describeReason } from '../../jobs/runs/describe-outcome.ts';
import {
  describeMissedRun,
  describeWait,
  type ExhaustedLimit,
  HOLDERS_MAX,
  type WaitContext,
} from '../../jobs/runs/describe-wait.ts';
import { describeExpiredRetry, describeLostRetry } from '../../jobs/runs/retry.ts';
import { withRunOptions } from '../../jobs/runs/run-options.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { redirectSuffix } from '../../jobs/stored-wording.ts';
import { missingParents } from '../../jobs/triggers.ts';
import type { AttemptView, JobView, ListedRun, RunView } from '../../scheduler/state/model/views.ts';
import type { Backend } from '../backend.ts';
import { isOpen } from '../view-json.ts';
import type { RunFilter } from './list-runs.ts';
import type { AwaitedLimit } from './schemas.ts';
import { visibilityFor } from './visibility.ts';

const TURN = 'for its turn: earlier runs of its job, or with its concurrency key, are still active';
const KEY_RATE = "because its concurrency key has reached the job's key_rate";

type Waiting = Pick<RunView, 'job' | 'state' | 'reason' | 'lack' | 'change' | 'options' | 'needsSinceMs'> &
  Partial<Pick<RunView, 'id' | 'finishedMs'>>;

export interface ExplainerContext {
  readonly backend: Pick<Backend, 'jobs' | 'runs' | 'cluster'>;
  readonly clock: Clock;
}

type Explanation = {
  readonly why?: string;
  readonly wait_phrase?: string;
  readonly blocked_by?: Blocker;
  readonly awaited_limits?: readonly AwaitedLimit[];
};

export class RunExplainer {
  readonly #backend: ExplainerContext['backend'];
  readonly #clock: Pick<Clock, 'now'>;
  readonly #jobs = new Map<string, Promise<JobView | undefined>>();
  readonly #blockers = new Map<string, Blocker | null>();
  #running: Promise<readonly RunView[]> | undefined;

  /** `jobs` seeds the cache with jobs that the caller has already loaded. */
  constructor({ backend, clock }: ExplainerContext, jobs: readonly JobView[] = []) {
    this.#backend = backend;
    this.#clock = clock;
    for (const view of jobs) this.#jobs.set(view.job.name, Promise.resolve(view));
  }

  /** Returns '' if there is nothing to explain. `wait` is the result of `lacking`, if the caller has it. */
  async why({ run, telling }: Pick<ListedRun, 'run' | 'telling'>, wait?: WaitContext): Promise<string> {
    const { state, reason } = run;
    if (state === 'pending' || state === 'delayed' || this.#isAtKeyRate(run))
      return `waits ${await this.#waitPhrase(run, wait)}`;
    if (state === 'missed') {
      const hasStarted = run.expiresMs !== undefined && telling !== undefined && telling.state !== 'refused';
      return `${describeMissedRun(run, await this.lacking(run))}${hasStarted ? `; last attempt: ${endingOf(telling)}` : ''}`;
    }
    if (state === 'succeeded' || state === 'running') return '';
    if (telling === undefined) return describeReason(reason);
    if (run.hasExpiredRetry === true) return `${endingOf(telling)}${describeExpiredRetry(run)}`;
    const lost = telling.state === 'lost' ? await this.#job(run.job) : undefined;
    return `${endingOf(telling)}${lost === undefined ? '' : describeLostRetry(withRunOptions(lost.job, run.options), { ...telling, outcome: telling.state })}`;
  }

  /** The fields of a run's response that explain it. `omitsHolders` applies to `wait_phrase`. */
  async fields(listed: Pick<ListedRun, 'run' | 'telling'>, { omitsHolders = false } = {}): Promise<Explanation> {
    const { run } = listed;
    // Read once, so that `why` and `awaited_limits` agree.
    const wait = run.state === 'pending' && !this.#isAtKeyRate(run) ? await this.lacking(run) : undefined;
    const why = await this.why(listed, wait);
    const [blocker, limits] = [this.#blocker(run), wait?.limits ?? []];
    const isWaiting = run.state === 'pending' || run.state === 'delayed';
    const shown = wait && omitsHolders ? { ...wait, limits: limits.map((limit) => ({ ...limit, holders: [] })) } : wait;
    return {
      ...(why !== '' && { why }),
      ...(isWaiting && { wait_phrase: await this.#waitPhrase(run, shown) }),
      ...(blocker !== null && { blocked_by: blocker }),
      ...(limits.length > 0 && { awaited_limits: limits.map(writeAwaitedLimit) }),
    };
  }

  async lacking(run: Waiting): Promise<WaitContext> {
    const { lack, change: overrides, state } = run;
    const { nodes } = this.#backend.cluster.facts(0);
    const view = await this.#job(run.job);
    if (view === undefined) return { lack, tags: overrides?.tags ?? null, nodes };
    const { job } = view;
    const blocker = this.#blocker(run);
    const tags = overrides?.tags ?? job.tags;
    const pin = overrides?.node === undefined ? {} : { node: overrides.node };
    const type = run.options?.type === undefined ? {} : { runType: run.options.type };
    const isUnplaceable = nodes !== null && (blocker === 'node' || blocker === 'executor');
    // The recorded shortage may be outdated: since then a node may have come that only lacks a slot.
    const isOutdated =
      blocker === 'slot' && lack !== undefined && (shortageBlocker(lack) !== 'slot' || lack.lostNode !== undefined);
    return {
      lack:
        (isUnplaceable ? shortageAmong(nodes, { ...job, tags, ...pin, ...type }) : undefined) ??
        (isOutdated ? undefined : lack),
      tags,
      executor: job.executor,
      ...pin,
      nodes,
      limits: job.limits === null ? [] : await this.#blockingLimits(run, blocker, job.limits),
      parents: blocker === 'parents' || state !== 'pending' ? awaitedParents(run, view) : [],
      ...(blocker === null ? {} : { blocker }),
      ...(blocker === 'paused' && {
        typePause: activeTypePauses(view, this.#clock.now()).find(({ runType }) => runType === run.options?.type),
      }),
    };
  }

  async #waitPhrase(run: ListedRun['run'], wait: WaitContext | undefined): Promise<string> {
    if (this.#isAtKeyRate(run)) return KEY_RATE;
    if (run.state === 'pending') return describeWait(run.reason, wait ?? (await this.lacking(run)));
    return run.beginsMs === undefined ? TURN : `until ${writeInstant(run.beginsMs)}`;
  }

  #isAtKeyRate(run: Waiting): boolean {
    return run.reason === 'overlap' && this.#blocker(run) === 'rate';
  }

  /** Asked once per run, so that `why` and `blocked_by` agree. */
  #blocker({ id, state }: Pick<Waiting, 'id' | 'state'>): Blocker | null {
    if (id === undefined || isFinished(state)) return null;
    if (!this.#blockers.has(id)) this.#blockers.set(id, this.#backend.runs.blocker(id));
    return this.#blockers.get(id) ?? null;
  }

  #job(name: string): Promise<JobView | undefined> {
    const known = this.#jobs.get(name) ?? this.#backend.jobs.get(name).then((found) => found?.job);
    this.#jobs.set(name, known);
    return known;
  }

  async #blockingLimits(run: Waiting, blocker: Blocker | null, wanted: Units): Promise<readonly ExhaustedLimit[]> {
    const named = this.#backend.cluster.storedLimits().filter(({ name }) => Object.hasOwn(wanted, name));
    if (blocker === 'rate')
      return named.flatMap((limit) =>
        limit.rate === undefined || rateAllows(limit, wanted[limit.name] ?? 0, this.#clock.now())
          ? []
          : [{ name: limit.name, rate: writeRate(limit.rate), holders: [] }],
      );
    if ((blocker ?? run.reason) !== 'limit') return [];
    const full = named.filter(({ name, units, used }) => used + (wanted[name] ?? 0) > units);
    // The run has ended, or free units are reserved for one that has waited longer.
    if (blocker === null || full.length === 0) return named.map(({ name }) => ({ name, holders: [] }));
    this.#running ??= this.#backend.runs.list(RUNNING).then((page) => (page?.items ?? []).map(({ run }) => run));
    const running = await this.#running;
    return full.map(({ name }) => ({
      name,
      holders: running.filter(({ holds }) => Object.hasOwn(holds ?? {}, name)).map(({ id, job }) => ({ run: id, job })),
    }));
  }
}

function writeAwaitedLimit({ holders, ...limit }: ExhaustedLimit): AwaitedLimit {
  return { ...limit, holders: holders.slice(0, HOLDERS_MAX), other_holders: Math.max(0, holders.length - HOLDERS_MAX) };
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
  selector: { states: ['running'] },
  visible: visibilityFor({}),
  limit: 1_000,
  cursor: null,
};

export function endingOf({ state, exitCode, signal, reason, reasonCode }: AttemptView): string {
  const ending = describeEnding({
    outcome: isOpen(state) ? null : state,
    exit_code: exitCode,
    signal,
    reason,
    reason_code: reasonCode,
  });
  return ending + redirectSuffix(reason);
}
