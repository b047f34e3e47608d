/**
 * Placement: assigns waiting work to free slots on nodes, taking turns by priority (`wait-queue.ts`). A "wait" is a
 * queue entry for a whole run, or for one target (one node's share of a run) that must be tried again. If a job finds
 * no slot, its other waits are skipped. After a pass that ends early the next one continues, so every wait is reached.
 */
import type { Random } from '../../base/random.ts';
import { partsOfRun } from '../../jobs/ids.ts';
import type { Job } from '../../jobs/job.ts';
import {
  hasFreeUnits,
  hasUnits,
  limitTooSmall,
  ratesAllow,
  ratesAllowAtMs,
  type SharedLimit,
  type Units,
  withAttemptsStarted,
  withRunStarted,
  withUnitsAcquired,
} from '../../jobs/placement/concurrency-limit.ts';
import { isCandidate, runsOnAllNodes } from '../../jobs/placement/placement.ts';
import { jobOfRun, jobRow, overridesOfRun } from '../state/core/apply-context.ts';
import type { State } from '../state/core/state.ts';
import { awaitsParents } from '../state/dependencies/parent-runs.ts';
import { isDiskScarce } from '../state/limits/backpressure.ts';
import { type AssignItem, COMMAND_ITEMS_MAX, COMMAND_TARGETS_MAX } from '../state/model/command.ts';
import { isAtLevel } from '../state/model/feature-level.ts';
import { keys } from '../state/model/row-keys.ts';
import type { RunRow, WaitRow } from '../state/model/rows.ts';
import type { PauseView } from '../state/model/views.ts';
import { forbidsOverlapPerNode, placeAfterWait } from '../state/queue/busy-nodes.ts';
import { isAnyRunning, mustStartAlone } from '../state/queue/long-waits.ts';
import { activePauses, deferringPause } from '../state/queue/pauses.ts';
import { RESTART_MS } from '../state/queue/start-deadlines.ts';
import type { LeaderCache } from './cache/leader-cache.ts';
import type { Placed } from './cache/roster.ts';
import { DUE_PRIORITY, PriorityTurns } from './cache/wait-queue.ts';
import type { Schedules } from './planning/schedules.ts';
import { TargetSpread } from './target-spread.ts';

export interface PlacingOptions {
  readonly state: State;
  readonly schedules: Schedules;
  readonly cache: LeaderCache;
  readonly random: Random;
}

export interface PlacementResult {
  readonly items: readonly AssignItem[];
  /** When to run the next pass; null if only a change requires one. */
  readonly againMs: number | null;
  /** Free slots left for due jobs that have no wait row yet. */
  readonly leftForDue: number;
}

/** Identifies waits that need the same nodes. Once one of them cannot be placed, the pass skips the others. */
type Group = string;

interface PlacementPass {
  readonly nowMs: number;
  readonly queues: number;
  /** Groups that cannot be placed now. */
  readonly unplaceable: Set<Group>;
  /** Active pauses by job uid. */
  readonly pauses: Map<string, readonly PauseView[]>;
  /** By job uid: whether the job is in a blackout. */
  readonly blackouts: Map<string, boolean>;
  /** By job uid, for jobs that forbid overlap: whether a run is running or was placed by this pass. */
  readonly running: Map<string, boolean>;
  /** The limits including this pass's placements. */
  limits: readonly SharedLimit[];
  /** When a rate limit next admits a waiting run; infinite if none is waiting for that. */
  rateMs: number;
  /** A queue was too long to scan to its end. */
  isTruncated: boolean;
  /** Waits examined after `FAILED_STREAK_MAX` consecutive ones could not be placed. */
  fruitless: number;
}

/** Per-pass limits on placements tried and waits examined. */
const PLACEMENTS_PER_PASS = 1_000;
const WAITS_EXAMINED_PER_PASS = 10_000;
const NEXT_WAITS_MS = 250;
/** After this many unplaceable waits in a row, the scan continues only occasionally, not for every freed slot. */
const FAILED_STREAK_MAX = 50;
const WAITS_PAUSE_MS = 50;
/** Limits the time spent on waits that cannot be placed to a few percent of the thread. */
const FRUITLESS_WAITS_PER_MS = 100;
/** A node silent for this long has lost its session. If it still has one and takes no work, it is draining. */
const SILENT_MS = 10_000;

export class Placing {
  readonly #options: PlacingOptions;
  readonly #spread: TargetSpread;
  readonly #turns = new PriorityTurns();
  /** Cached placement keys: a long queue is scanned often, and its runs do not change while they wait. */
  readonly #placementKeys = new WeakMap<WaitRow, string>();
  /** Before this time, a pass stops after `FAILED_STREAK_MAX` consecutive waits that cannot be placed. */
  #fromMs = 0;

  constructor(options: PlacingOptions) {
    this.#options = options;
    this.#spread = new TargetSpread(options.state, options.cache.reservations);
  }

  /** `monotonicMs` is the timestamp for reservations. With `isAnyDue`, due jobs share the turns of scheduled runs. */
  place(nowMs: number, monotonicMs: number, isAnyDue = false): PlacementResult {
    const { state, cache } = this.#options;
    const { waiting, roster, reservations } = cache;
    const priorities = waiting.priorities(nowMs);
    let free = roster.freeSlots;
    if (isDiskScarce(state) || free === 0) return { items: [], againMs: null, leftForDue: 0 };
    const { keptUnits } = roster;
    roster.keptUnits = [];
    const search: PlacementPass = {
      nowMs,
      queues: priorities.length,
      unplaceable: new Set(),
      pauses: new Map(),
      blackouts: new Map(),
      running: new Map(),
      limits: state.limits,
      rateMs: Number.POSITIVE_INFINITY,
      isTruncated: false,
      fruitless: 0,
    };
    const queues = new Map(priorities.map((priority) => [priority, this.#search(priority, search)]));
    // Due jobs always get a turn, behind the waiting runs of their priority.
    if (isAnyDue && !queues.has(DUE_PRIORITY)) queues.set(DUE_PRIORITY, this.#search(DUE_PRIORITY, search));
    const items: AssignItem[] = [];
    let targets = 0;
    let leftForDue = 0;
    while (free > leftForDue && items.length < COMMAND_ITEMS_MAX) {
      const priority = this.#turns.next([...queues.keys()]);
      if (priority === undefined) break;
      const found = queues.get(priority)?.next().value;
      if (found === undefined && isAnyDue && priority === DUE_PRIORITY) {
        this.#turns.took(priority, [...queues.keys()]);
        leftForDue = queues.size === 1 ? free : leftForDue + 1;
        continue;
      }
      if (found === undefined) {
        queues.delete(priority);
        continue;
      }
      if (items.length > 0 && targets + found.targets.length > COMMAND_TARGETS_MAX) break;
      this.#turns.took(priority, [...queues.keys()]);
      targets += found.targets.length;
      free -= found.targets.length;
      reservations.hold(keys.wait(found.run, found.ordinal), found.targets, monotonicMs);
      items.push(found);
    }
    const isShort = search.fruitless > 0 && nowMs < this.#fromMs;
    // Keep the shared-limit units that were reserved for waits that this pass did not reach.
    if (isShort) roster.keptUnits = keptUnits;
    const againMs = Math.min(
      search.rateMs,
      search.isTruncated ? nowMs + NEXT_WAITS_MS : Number.POSITIVE_INFINITY,
      isShort ? this.#fromMs : Number.POSITIVE_INFINITY,
    );
    if (search.fruitless > 0 && !isShort)
      this.#fromMs = nowMs + Math.max(WAITS_PAUSE_MS, search.fruitless / FRUITLESS_WAITS_PER_MS);
    return { items, againMs: againMs === Number.POSITIVE_INFINITY ? null : againMs, leftForDue };
  }

  /** Lazily places the waits of one priority, each against the slots that are free when it is requested. */
  *#search(priority: number, search: PlacementPass): Generator<AssignItem, undefined> {
    const { waiting, roster, reservations } = this.#options.cache;
    const { nowMs, unplaceable } = search;
    const triedMax = Math.ceil(Math.min(PLACEMENTS_PER_PASS, roster.placementsPerTurn) / search.queues);
    const examinedMax = WAITS_EXAMINED_PER_PASS / search.queues;
    const hasRates = search.limits.some(({ rate }) => rate !== undefined);
    let examined = 0;
    let tried = 0;
    let failedStreak = 0;
    for (const wait of waiting.queued(priority)) {
      if (tried >= triedMax || examined >= examinedMax) {
        // Rotate the queue so that the next pass reaches the rest.
        waiting.postpone(priority, examined);
        search.isTruncated = true;
        return;
      }
      examined += 1;
      if (failedStreak > FAILED_STREAK_MAX) {
        search.fruitless += 1;
        if (nowMs < this.#fromMs) return;
      }
      failedStreak += 1;
      const { run, ordinal } = wait;
      const node = this.#nodeOf(wait, nowMs);
      const group = this.#groupOf(wait, node);
      if (unplaceable.has(group)) continue;
      if (wait.isBehind === true || reservations.has(keys.wait(run, ordinal))) {
        failedStreak -= 1;
        continue;
      }
      if (this.#isDeferred(run, search)) continue;
      const isAlone = mustStartAlone(this.#options.state, run);
      if (isAlone && this.#isAnyRunning(run, search)) continue;
      const isWhole = ordinal === null;
      const job = isWhole || hasRates ? jobOfRun(this.#options.state, run) : undefined;
      if (isWhole && job !== undefined && this.#lacksParents(run, job)) continue;
      const units = job?.limits ?? null;
      if (!(isWhole ? hasUnits : ratesAllow)(search.limits, units, nowMs)) {
        // Count this as a placement, because the job lookup costs as much.
        tried += 1;
        unplaceable.add(group);
        if (isWhole) this.#reserveUnits(wait, units, search);
        else if (units !== null) search.rateMs = Math.min(search.rateMs, ratesAllowAtMs(search.limits, units, nowMs));
        continue;
      }
      const found = this.#find(wait, node, nowMs);
      if (found === undefined) continue;
      tried += 1;
      if (found.type !== 'placed') {
        unplaceable.add(group);
        continue;
      }
      const attempts = found.targets.length;
      if (!ratesAllow(search.limits, units, nowMs, attempts)) {
        unplaceable.add(group);
        this.#reserveUnits(wait, units, search);
        continue;
      }
      failedStreak = 0;
      if (isAlone) search.running.set(partsOfRun(run)[0], true);
      if (units !== null)
        search.limits = (isWhole ? withRunStarted : withAttemptsStarted)(search.limits, units, nowMs, attempts);
      yield { run, ordinal, targets: found.targets };
    }
  }

  #lacksParents(run: string, job: Job): boolean {
    const { state } = this.#options;
    const [uid, key] = partsOfRun(run);
    return job.after !== null && awaitsParents(state, { uid, job }, state.get<RunRow>(keys.run(uid, key)) as RunRow);
  }

  #isAnyRunning(run: string, { running }: PlacementPass): boolean {
    const [uid] = partsOfRun(run);
    const isRunning = running.get(uid) ?? isAnyRunning(this.#options.state, uid);
    running.set(uid, isRunning);
    return isRunning;
  }

  #isDeferred(run: string, { pauses, blackouts, nowMs }: PlacementPass): boolean {
    const { state, schedules } = this.#options;
    if (!isAtLevel(state, 9)) return false;
    const [uid] = partsOfRun(run);
    const row = blackouts.has(uid) ? undefined : jobRow(state, uid);
    if (row !== undefined) blackouts.set(uid, schedules.isBlackout(row, nowMs));
    if (blackouts.get(uid) === true) return true;
    const known = pauses.get(uid) ?? activePauses(state, uid, nowMs);
    pauses.set(uid, known);
    return deferringPause(state, run, known) !== null;
  }

  /** Reserves shared-limit units for a run that lacks nothing else, so that runs needing fewer cannot starve it. */
  #reserveUnits(wait: WaitRow, units: Units | null, search: PlacementPass): void {
    const { roster } = this.#options.cache;
    if (units === null || limitTooSmall(search.limits, units) !== undefined) return;
    const { limits, nowMs } = search;
    const found = this.#find(wait, null, nowMs);
    const attempts = found?.type === 'placed' ? found.targets.length : 1;
    search.rateMs = Math.min(search.rateMs, ratesAllowAtMs(limits, units, nowMs, attempts));
    if (found?.type !== 'placed') return;
    const isLate = hasFreeUnits(limits, units);
    // Reserve no rate for a run that waits for units: their holders may need the rate for a retry before they can end.
    const has = (wanted: Units) =>
      isLate ? ratesAllow(limits, wanted, nowMs, attempts) : hasFreeUnits(limits, wanted);
    // Reserve only from the limits that fall short, or their units would sit idle too.
    const lacking = Object.fromEntries(Object.entries(units).filter(([name, count]) => !has({ [name]: count })));
    search.limits = isLate ? withRunStarted(limits, lacking, nowMs, attempts) : withUnitsAcquired(limits, lacking);
    roster.keptUnits = [...roster.keptUnits, { units: lacking, attempts }];
  }

  /**
   * Returns the node that a target is waiting for, or null if any matching node will do.
   *
   * An unstarted target of an all-nodes run may move to a replacement node while its own takes no work. A started
   * target is retried on the same node. If that node is draining or gone, an all-nodes run waits a while for it, since
   * the other nodes have their own targets; any other run moves elsewhere.
   */
  #nodeOf({ run, node, tries, fromMs }: WaitRow, nowMs: number): string | null {
    const { state, cache } = this.#options;
    const { roster } = cache;
    const row = node === null ? undefined : roster.row(node);
    if (node === null || row === undefined) return null;
    const takesWork = roster.takesWork(node);
    const mayTakeSoon = row.isOpen && row.isDrained !== true && nowMs - fromMs < SILENT_MS;
    if (tries > 0 && (takesWork || mayTakeSoon)) return node;
    const job = jobOfRun(state, run);
    if (job === undefined) return null;
    if (tries === 0) return takesWork && isCandidate(row, job) ? node : null;
    const mayReturn = row.isOpen || nowMs - (row.closedMs ?? 0) < RESTART_MS;
    return mayReturn && runsOnAllNodes(job, state.meta.settings.defaultTargets) ? node : null;
  }

  #groupOf(wait: WaitRow, node: string | null): Group {
    const { run, ordinal, tries, avoid } = wait;
    const job = this.#placementKeyOf(wait);
    if (ordinal === null) return job;
    if (node !== null) return `${job} node ${node}`;
    if (avoid !== undefined) return `${run} target ${ordinal}`;
    if (!this.#spread.hasSeveral(run)) return `${job} any`;
    // A node on which this target was tried is excluded only for the other targets.
    return tries > 0 ? `${run} target ${ordinal}` : `${run} any`;
  }

  /** Returns a key shared by runs that need the same nodes: a job's runs, unless they override the placement. */
  #placementKeyOf(wait: WaitRow): string {
    const known = this.#placementKeys.get(wait);
    if (known !== undefined) return known;
    const [uid] = partsOfRun(wait.run);
    const { executor, node, tags, targets } = overridesOfRun(this.#options.state, wait.run) ?? {};
    const isOwn = node !== undefined || tags !== undefined || targets !== undefined;
    const kind = isOwn ? `${uid} ${JSON.stringify([executor, node, tags, targets])}` : `${uid} ${executor ?? ''}`;
    this.#placementKeys.set(wait, kind);
    return kind;
  }

  /** Returns undefined if the job is gone, or if the answer must wait for the next pass. */
  #find({ run, ordinal, avoid }: WaitRow, node: string | null, nowMs: number): Placed | undefined {
    const { state, cache, random } = this.#options;
    const { roster } = cache;
    const job = jobOfRun(state, run);
    if (job === undefined) return undefined;
    if (ordinal === null) {
      const placed = roster.place(job, state.meta.settings.defaultTargets, random);
      const isAllBusy = placed.type === 'placed' && placeAfterWait(state, run, placed.targets).targets.length === 0;
      return isAllBusy ? { type: 'no-slot' } : placed;
    }
    if (node !== null) return roster.placeOne(job, node, random);
    const takenByOwn = this.#spread.taken(run, ordinal, nowMs);
    if (takenByOwn === null) return undefined;
    // Runs of such a job may overlap, but only on different nodes (`busy-nodes.ts`).
    const isAlone = forbidsOverlapPerNode(state, job);
    const taken = (other: string) => takenByOwn(other) || (isAlone && roster.hasOtherRunOn(run, other));
    const elsewhere =
      avoid === undefined ? null : roster.placeOne(job, null, random, (other) => other === avoid || taken(other));
    // If no other node matches, retry on the node that failed.
    const isOnlyOne = elsewhere === null || elsewhere.type === 'no-target';
    const found = isOnlyOne ? roster.placeOne(job, null, random, taken) : elsewhere;
    if (found.type === 'placed') for (const target of found.targets) this.#spread.take(run, ordinal, target.node);
    return found;
  }
}
