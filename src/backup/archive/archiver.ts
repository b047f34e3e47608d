/**
 * Continuous backup. Every server keeps its recent log, and the leader runs three tasks that never wait for each other:
 *
 *   ship    every 3 s: upload the new entries, if any
 *   base    after a gap, or when a replay would take too long: take a base backup
 *   review  every minute: check that the files are still intact and of this history, and apply the retention
 *
 * Followers check that the log arrives in their own `backup-dir`.
 *
 * Nothing else waits for these tasks. Unshipped entries stay in the Raft log, up to its own limit.
 */
import { pauseOn, type Timer } from '../../base/clock.ts';
import { messageOf } from '../../base/errors.ts';
import { JumpGuard } from '../../base/jump-guard.ts';
import type { SeriesSets } from '../../base/telemetry.ts';
import { type BaseOptions, storeBase } from './base-backup.ts';
import { BaseChecks } from './base-checks.ts';
import { EndCheck } from './end-check.ts';
import { applyRetention, type RetentionOptions } from './retention.ts';
import { SegmentScrub } from './segment-scrub.ts';
import { openBranch, openShipper, resumeWithoutQuorum, type Shipper, type ShipperOptions } from './shipper.ts';
import { listTimelines, pathOf, type Timeline } from './timeline.ts';

export interface ArchiverOptions extends ShipperOptions, BaseOptions, RetentionOptions {
  /** This server's term while it leads a cluster that has something to back up; otherwise null. */
  readonly leadingTerm: () => number | null;
  /** Asks the Raft log to keep the entries after this index. */
  readonly retainLog: (after: number) => void;
  readonly hadJobs: () => boolean;
  /** The names of the files that are reported as damaged, which a new leader checks first. */
  readonly reportedDamage: () => readonly string[];
  readonly metrics: SeriesSets;
}

/** Each field is null if all is well, and undefined until this server knows. A follower knows only `end`. */
export interface ArchiveStatus {
  /** Why the archive is behind. */
  readonly lag?: string | null | undefined;
  /** Why old files cannot be checked or removed. */
  readonly maintenance?: string | null | undefined;
  readonly damaged?: { readonly name: string; readonly path: string; readonly isBase?: boolean } | null | undefined;
  /** An earlier timeline with this cluster's UUID, which the cluster's log does not continue. */
  readonly abandoned?: { readonly id: string; readonly place: string; readonly folder: string } | null | undefined;
  /** What is wrong with the archive in a follower's own `backup-dir`. */
  readonly end?: string | null | undefined;
}

const TICK_MS = 1_000;
const SHIP_MS = 3_000;
const REVIEW_MS = 60_000;
/** The pause after a base backup doubles while failures or gaps keep requiring another. */
const BASE_RETRY_MS = { first: 5_000, max: 300_000 } as const;
const STOP_MS = 2_000;
/** A stopping leader hands over first, and normally stops within this time. */
const HANDOVER_MS = 30_000;
/** Followers keep the log of this many ticks, so that a failover leaves no gap. */
const RETAINED_TICKS = 30;
/** A longer lag is a cluster problem. */
export const LAG_MS_MAX = 60_000;
/** Half of the ten minutes that a replay may take. */
export const REPLAY_MS_MAX = 300_000;

type Task = 'ship' | 'base' | 'review';

interface Leadership {
  readonly term: number;
  readonly ending: AbortController;
  readonly startedMs: number;
  readonly dueMs: Record<Task, number>;
  readonly failures: Map<Task, string>;
  shipper?: Shipper;
  /** Everything applied before this monotonic time can be restored. */
  safeMs?: number;
  baseRetryMs: number;
  readonly checks: BaseChecks;
  scrub?: SegmentScrub;
  abandoned?: Timeline | null;
  isReviewed?: boolean;
}

export class Archiver {
  readonly #options: ArchiverOptions;
  readonly #startedMs: number;
  readonly #recentIndexes: number[] = [0];
  /** Outlasts a leadership, so that a hanging store never holds more than one call of each task. */
  readonly #running = new Map<Task, Promise<void>>();
  readonly #endCheck: EndCheck;
  readonly #jumpGuard: JumpGuard;
  #leadership: Leadership | undefined;
  /** The shipper of the previous leadership, for as long as `stop` may use it. */
  #former: { readonly shipper: Shipper; readonly untilMs: number } | undefined;
  #timer: Timer | undefined;

  constructor(options: ArchiverOptions) {
    this.#options = options;
    this.#endCheck = new EndCheck(options);
    this.#jumpGuard = new JumpGuard(options.clock);
    this.#startedMs = options.clock.now();
  }

  start(): void {
    this.#timer = this.#options.clock.after(TICK_MS, () => this.start(), TICK_MS / 10);
    void this.tick();
  }

  /** Ships the last entries, unless the store is slow. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    const { clock, log, store } = this.#options;
    const ending = new AbortController();
    const timeout = pauseOn(clock, STOP_MS).then(() => `timed out after ${STOP_MS / 1_000} s`);
    const failure = await Promise.race([this.#shipRest(ending.signal).catch(messageOf), timeout]);
    if (failure !== undefined)
      log.warn(`continuous backup to ${store.place}: this server may not have shipped its last entries: ${failure}`);
    ending.abort();
    this.#leadership?.ending.abort();
  }

  /** If all servers stop at once, the last entries may be with the leader that has handed over, or with its successor. */
  async #shipRest(signal: AbortSignal): Promise<void> {
    const leadership = this.#followLeadership();
    let shipper = (leadership ?? this.#former)?.shipper;
    if (shipper !== undefined) await this.#running.get('ship');
    else if (leadership !== undefined) {
      leadership.ending.abort();
      shipper = await resumeWithoutQuorum(this.#options);
    }
    while (shipper !== undefined && !signal.aborted) {
      const { index } = shipper;
      if ((await shipper.ship(signal)) || shipper.index === index) return;
    }
  }

  get status(): ArchiveStatus {
    const leadership = this.#leadership;
    if (leadership === undefined) return { end: this.#endCheck.problem };
    const { abandoned, scrub, checks } = leadership;
    const [base] = checks.damaged;
    const damaged = scrub?.damaged ?? base ?? scrub?.damaged;
    return {
      lag: this.#lagProblem(leadership),
      maintenance: maintenanceProblem(leadership),
      damaged: damaged && { name: damaged.name, path: pathOf(damaged), ...(damaged === base && { isBase: true }) },
      abandoned: abandoned && { id: abandoned.id, place: this.#options.store.place, folder: abandoned.store.place },
      end: null,
    };
  }

  #lagProblem(leadership: Leadership): ArchiveStatus['lag'] {
    const { failures, shipper, safeMs } = leadership;
    if (this.#lagMs(leadership) <= LAG_MS_MAX) return safeMs === undefined ? undefined : null;
    const slow = shipper?.hasBase === false ? 'a base backup is not yet complete' : 'the store is slow';
    const why = failures.get('ship') ?? failures.get('base') ?? slow;
    return `continuous backup to ${this.#options.store.place} is more than a minute behind: ${why}`;
  }

  /** Starts the tasks that are due, and resolves when those have ended. Never rejects. */
  async tick(): Promise<void> {
    const { retainLog, appliedIndex, metrics, clock } = this.#options;
    // The guard needs frequent readings to see when a jump starts and ends.
    this.#jumpGuard.pendingMs(clock.now());
    const leadership = this.#followLeadership();
    if (this.#recentIndexes.push(appliedIndex()) > RETAINED_TICKS) this.#recentIndexes.shift();
    retainLog((leadership === undefined ? this.#recentIndexes[0] : leadership.shipper?.index) ?? 0);
    const lag = leadership === undefined ? [] : [{ labels: {}, value: this.#lagMs(leadership) / 1_000 }];
    metrics.replace('carillon_backup_lag_seconds', lag);
    if (leadership === undefined) return this.#endCheck.tick();
    const tasks = [this.#run(leadership, 'ship', () => this.#ship(leadership))];
    const { shipper, failures } = leadership;
    if (shipper !== undefined && !failures.has('ship')) {
      if (!shipper.hasBase || shipper.replayMs > REPLAY_MS_MAX)
        tasks.push(this.#run(leadership, 'base', () => this.#takeBase(leadership, shipper)));
      tasks.push(this.#run(leadership, 'review', () => this.#review(leadership, shipper)));
    }
    await Promise.all(tasks);
  }

  #followLeadership(): Leadership | undefined {
    const term = this.#options.leadingTerm();
    if (this.#former !== undefined && this.#options.clock.monotonic() > this.#former.untilMs) this.#former = undefined;
    if (term === this.#leadership?.term) return this.#leadership;
    this.#leadership?.ending.abort();
    const startedMs = this.#options.clock.monotonic();
    const shipper = this.#leadership?.shipper;
    if (shipper !== undefined) this.#former = { shipper, untilMs: startedMs + HANDOVER_MS };
    const dueMs = { ship: 0, base: 0, review: startedMs + REVIEW_MS };
    const ending = new AbortController();
    this.#leadership =
      term === null
        ? undefined
        : {
            term,
            startedMs,
            dueMs,
            ending,
            checks: new BaseChecks(this.#options, ending.signal),
            failures: new Map(),
            baseRetryMs: BASE_RETRY_MS.first,
          };
    return this.#leadership;
  }

  #lagMs({ safeMs, startedMs }: Leadership): number {
    return this.#options.clock.monotonic() - (safeMs ?? startedMs);
  }

  async #run({ dueMs, failures, ending }: Leadership, task: Task, work: () => Promise<void>): Promise<void> {
    const { clock, log, store } = this.#options;
    if (this.#running.has(task) || clock.monotonic() < dueMs[task]) return;
    const what = `continuous backup to ${store.place}: ${TASK_NAMES[task]}`;
    const running = work()
      .then(() => {
        if (failures.delete(task)) log.info(`${what} works again`);
      })
      .catch((error: unknown) => {
        if (!failures.has(task) && !ending.signal.aborted)
          log.error(`${what} failed and will be retried: ${messageOf(error)}`);
        failures.set(task, messageOf(error));
      })
      .finally(() => this.#running.delete(task));
    this.#running.set(task, running);
    await running;
  }

  async #ship(leadership: Leadership): Promise<void> {
    const { clock } = this.#options;
    const { signal } = leadership.ending;
    leadership.dueMs.ship = clock.monotonic() + SHIP_MS - TICK_MS / 2;
    leadership.shipper ??= await openShipper(this.#options, this.#startedMs);
    const { shipper } = leadership;
    if (leadership.abandoned === undefined) await this.#readTimelines(leadership, shipper);
    while (!signal.aborted) {
      const [startedMs, index] = [clock.monotonic(), shipper.index];
      const isComplete = await shipper.ship(signal);
      if (isComplete && shipper.hasBase) leadership.safeMs = startedMs;
      if (isComplete || shipper.index === index) return;
    }
  }

  async #takeBase(leadership: Leadership, shipper: Shipper): Promise<void> {
    const { clock, log } = this.#options;
    const { replayMs } = shipper;
    if (clock.monotonic() - leadership.dueMs.base > BASE_RETRY_MS.max) leadership.baseRetryMs = BASE_RETRY_MS.first;
    try {
      const index = await storeBase(this.#options, shipper.timeline.baseStore, leadership.ending.signal);
      shipper.baseIndex = Math.max(shipper.baseIndex, index);
      shipper.inventory.addBase(index);
      shipper.replayMs -= replayMs;
      log.info(`a base backup is in ${shipper.timeline.baseStore.place}`, { index });
    } finally {
      leadership.dueMs.base = clock.monotonic() + leadership.baseRetryMs;
      leadership.baseRetryMs = Math.min(BASE_RETRY_MS.max, 2 * leadership.baseRetryMs);
    }
  }

  async #review(leadership: Leadership, shipper: Shipper): Promise<void> {
    const { dueMs, ending, checks } = leadership;
    dueMs.review = this.#options.clock.monotonic() + REVIEW_MS;
    if (await shipper.hasDiverged()) {
      leadership.shipper = await openBranch(this.#options, this.#options.clock.now());
      await this.#readTimelines(leadership, leadership.shipper);
      return;
    }
    const { baseIndex, inventory } = shipper;
    const timeline = await this.#readTimelines(leadership, shipper);
    const scheduled = await this.#options.scheduled();
    const bases = await timeline.bases(scheduled.own);
    inventory.checkBases(bases, baseIndex);
    try {
      const intactIndex = await checks.verifyNewest(bases);
      if (shipper.baseIndex === baseIndex) shipper.baseIndex = intactIndex;
      if (intactIndex < 0) return;
    } finally {
      for (const { index } of checks.damaged) inventory.explainBase(index);
      // A base backup that cannot be read must not hide a lost segment.
      await shipper.checkUploads();
      await shipper.checkInherited();
      await inventory.checkSegments();
      leadership.scrub ??= new SegmentScrub(this.#options.reportedDamage());
      for (const file of await leadership.scrub.step(timeline, shipper.baseIndex)) {
        inventory.explain(file.first);
        if (file.last > shipper.baseIndex) shipper.recordGap(file.last, `${pathOf(file)} is damaged`);
      }
    }
    // Where scheduled backups are no bases, retention needs a base backup for each of them.
    const { uuid, loggedMs = 0 } = scheduled.own[0]?.head ?? {};
    if (
      uuid === timeline.name.uuid &&
      loggedMs > (bases.at(-1)?.loggedMs ?? Infinity) &&
      shipper.index > shipper.baseIndex
    )
      shipper.replayMs = Math.max(shipper.replayMs, REPLAY_MS_MAX + 1);
    // A brief clock jump must not expire the log.
    if (this.#jumpGuard.pendingMs(this.#options.clock.now()) > 0) return;
    const onFloor = (index: number): void => {
      inventory.floor = Math.max(inventory.floor, index);
      shipper.unbrokenAfter = Math.max(shipper.unbrokenAfter, index);
    };
    await applyRetention(this.#options, { timeline, bases, checks, scheduled, onFloor }, ending.signal);
    leadership.isReviewed = true;
  }

  /** Returns the shipper's timeline. A copy of this cluster may have branched off, which changes the bases that readers use. */
  async #readTimelines(leadership: Leadership, { timeline }: Shipper): Promise<Timeline> {
    const { uuid, fromMs = 0 } = timeline.name;
    const timelines = await listTimelines(this.#options.store);
    leadership.abandoned = timelines.findLast(({ name }) => name.uuid === uuid && (name.fromMs ?? 0) < fromMs) ?? null;
    return timelines.find(({ id }) => id === timeline.id) ?? timeline;
  }
}

function maintenanceProblem({ failures, isReviewed }: Leadership): ArchiveStatus['maintenance'] {
  // An outage of the store is reported as a lag.
  if (failures.has('ship')) return undefined;
  if (failures.has('review')) return `continuous backup: ${TASK_NAMES.review} failed: ${failures.get('review')}`;
  return isReviewed ? null : undefined;
}

const TASK_NAMES: Readonly<Record<Task, string>> = {
  ship: 'shipping the log',
  base: 'taking a base backup',
  review: 'checking and removing old files',
};
