/**
 * Placement: gives runs free slots on the nodes that may take them (`requirements.ts`). A new run gets its slot in the
 * entry that creates it, if nothing waits. Otherwise it becomes a "wait": a queue entry for a whole run, or for one
 * target (one node's share of a run) that must be tried again. A pass examines only the first wait of each lane, in the
 * order that `wait-queue.ts` gives. After a pass that ends early the next one continues, so every lane is reached.
 */

import type { Random } from '../../base/random.ts';
import {
  hasFreeUnits,
  limitTooSmall,
  ratesAllow,
  ratesAllowAtMs,
  type SharedLimit,
  type Units,
  withAttemptsStarted,
  withRunStarted,
  withUnitsAcquired,
} from '../../jobs/placement/concurrency-limit.ts';
import { runsOnAllNodes } from '../../jobs/placement/placement.ts';
import { mayTake, requirementsOf } from '../../jobs/placement/requirements.ts';
import { declaredTypes } from '../../jobs/placement/worker-types.ts';
import type { Blocker } from '../../jobs/runs/blockers.ts';
import { startsLater, withEnqueueDefaults } from '../../jobs/runs/enqueue-options.ts';
import { jobOfRun, statusRow, withPlacement } from '../state/core/apply-context.ts';
import { isDiskScarce } from '../state/limits/backpressure.ts';
import {
  type AssignItem,
  COMMAND_ITEMS_MAX,
  COMMAND_TARGETS_MAX,
  type SlotOffer,
  type Target,
} from '../state/model/command.ts';
import type { RunOfList } from '../state/model/intent.ts';
import { keys } from '../state/model/row-keys.ts';
import type { JobRow } from '../state/model/rows.ts';
import type { Wait } from '../state/model/run-row.ts';
import { blockerOf, type Circumstances, needsUnits } from '../state/queue/blocker.ts';
import { forbidsOverlapPerNode, placeAfterWait } from '../state/queue/busy-nodes.ts';
import { isAnyRunning, mustStartAlone } from '../state/queue/long-waits.ts';
import { RESTART_MS } from '../state/queue/start-deadlines.ts';
import { DUE_PRIORITY, PriorityTurns } from './cache/priorities.ts';
import type { Placed } from './cache/roster.ts';
import type { Head, Lane, OpenLane } from './cache/wait-queue.ts';
import type { CompletionContext } from './completion-context.ts';
import { type LeaderParts, type OfferRound, SlotOffers } from './slot-offers.ts';
import { TargetSpread } from './target-spread.ts';

export interface PlacingOptions extends LeaderParts {
  readonly random: Random;
}

export interface PlacementResult {
  readonly items: readonly AssignItem[];
  readonly offers: readonly SlotOffer[];
  /** When to run the next pass; null if only a change requires one. */
  readonly againMs: number | null;
  /** Free slots left for due jobs that have no wait row yet. */
  readonly leftForDue: number;
}

type JobFacts = Pick<Circumstances, 'isBlackout' | 'status'>;

interface PlacementPass extends OfferRound {
  /** Due jobs may compete for any slot, so none is offered. */
  readonly isAnyDue: boolean;
  readonly queues: number;
  /** By job uid: what does not change during a pass. */
  readonly jobs: Map<string, JobFacts>;
  /** By job uid, for jobs that forbid overlap: whether a run is running or was placed by this pass. */
  readonly running: Map<string, boolean>;
  /** By job name, and by worker if it declares types: the heads that may still take the turn of a queue that shares their worker. */
  readonly outOfTurn: Map<string, Set<OpenLane>>;
  /** The limits including this pass's placements. */
  limits: readonly SharedLimit[];
  /** When a rate limit next admits a waiting run; infinite if none is waiting for that. */
  rateMs: number;
  /** When to continue with the lanes that this pass did not reach; infinite if it reached all. */
  continueMs: number;
  /** Lanes examined after `FAILED_STREAK_MAX` consecutive ones were blocked. */
  fruitless: number;
}

interface Placement extends AssignItem {
  readonly lane: Lane;
  /** It has taken the turn of a queue that shares its worker. */
  readonly isOutOfTurn?: true;
}

/** Whether a lane with this blocker sleeps. It does not if the end of any attempt can unblock it. */
const SLEEPS: Readonly<Record<Blocker, boolean>> = {
  ...{ time: true, concurrency_key: true, backoff: false, quarantined: true, blackout: true, paused: true },
  ...{ disabled: true, parents: false, overlap: false, limit: false, rate: false, node: true, executor: true },
  ...{ slot: false, purged: true },
};

/** Lanes examined per pass. */
const PLACEMENTS_PER_PASS = 1_000;
const NEXT_LANES_MS = 250;
/** The same if lanes were put to sleep, which makes the next pass cheaper. */
const AFTER_SLEEP_MS = 10;
/** After this many blocked lanes in a row, the scan continues only occasionally, not for every freed slot. */
const FAILED_STREAK_MAX = 50;
const FRUITLESS_PAUSE_MS = 50;
/** A node silent for this long has lost its session. If it still has one and takes no work, it is draining. */
const SILENT_MS = 10_000;

/** Returns the targets of a prefix of `runs`, which start in the entry that creates them. The others wait. */
export function placeNewRuns(
  { state, roster, random, schedules, nowMs }: CompletionContext,
  row: JobRow,
  runs: readonly RunOfList[],
): readonly (readonly Target[])[] {
  // A new run must not overtake a waiting one, or one later in the list that has a higher priority.
  if (statusRow(state, row.uid).waitingRuns > 0) return [];
  const options = runs.map(({ terms: options }) => withEnqueueDefaults(row.job, options));
  if (options.some(({ priority }) => priority !== options[0]?.priority)) return [];
  // Only a pass reserves units of shared limits for older runs of other jobs.
  if (row.job.limits !== null || schedules.isBlackout(row, nowMs)) return [];
  const chosen: (readonly Target[])[] = [];
  const attemptsMax = Math.min(COMMAND_ITEMS_MAX, roster.placementsPerTurn);
  let attempts = 0;
  for (const [position, { change: overrides, scheduledAtMs }] of runs.entries()) {
    if (startsLater(options[position] ?? {}, nowMs) || scheduledAtMs !== undefined || attempts >= attemptsMax) break;
    const job = withPlacement(row.job, overrides, options[position]?.type);
    const placed = roster.place(job, state.meta.settings.defaultTargets, random);
    if (placed.type !== 'placed') break;
    roster.reserve(placed.targets);
    chosen.push(placed.targets);
    attempts += placed.targets.length;
  }
  // The caller reserves them for as long as the command is in flight.
  roster.release(chosen.flat());
  return chosen;
}

export class Placing {
  readonly #options: PlacingOptions;
  readonly offers: SlotOffers;
  readonly #spread: TargetSpread;
  readonly #turns = new PriorityTurns();
  /** Before this time, a pass stops after `FAILED_STREAK_MAX` consecutive blocked lanes. */
  #fromMs = 0;

  constructor(options: PlacingOptions) {
    this.#options = options;
    this.offers = new SlotOffers(options);
    this.#spread = new TargetSpread(options.state, options.cache.reservations);
  }

  /** `monotonicMs` is the timestamp for reservations. With `isAnyDue`, due jobs share the turns of scheduled runs. */
  place(nowMs: number, monotonicMs: number, isAnyDue = false): PlacementResult {
    const { state, cache } = this.#options;
    const { waiting, roster, reservations } = cache;
    const priorities = waiting.priorities(nowMs);
    let free = roster.freeSlots;
    if (isDiskScarce(state) || free === 0) return { items: [], offers: [], againMs: null, leftForDue: 0 };
    const { keptUnits } = roster;
    roster.keptUnits = [];
    const search: PlacementPass = {
      nowMs,
      monotonicMs,
      isAnyDue,
      offers: [],
      slots: 0,
      queues: priorities.length,
      jobs: new Map(),
      running: new Map(),
      outOfTurn: new Map(),
      limits: state.limits,
      rateMs: Number.POSITIVE_INFINITY,
      continueMs: Number.POSITIVE_INFINITY,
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
      const { lane, isOutOfTurn, ...item } = found;
      // Priorities and weights both cycle. If they stayed in step, a queue's turn would always go to the same priority.
      if (!isOutOfTurn || this.#options.random() < 0.5) this.#turns.took(priority, [...queues.keys()]);
      targets += found.targets.length;
      free -= found.targets.length;
      reservations.hold(keys.wait(item.run, item.ordinal), item.targets, monotonicMs);
      waiting.endTurn(lane);
      items.push(item);
    }
    const isShort = search.fruitless > 0 && nowMs < this.#fromMs;
    // Keep the shared-limit units that were reserved for waits that this pass did not reach.
    if (isShort) roster.keptUnits = keptUnits;
    const againMs = Math.min(search.rateMs, search.continueMs, isShort ? this.#fromMs : Number.POSITIVE_INFINITY);
    if (search.fruitless > 0 && !isShort) this.#fromMs = nowMs + FRUITLESS_PAUSE_MS;
    for (const { uid } of search.offers) waiting.endTurns(uid);
    return { items, offers: search.offers, againMs: againMs === Number.POSITIVE_INFINITY ? null : againMs, leftForDue };
  }

  /** Lazily places the waits of one priority, each against the slots that are free when it is requested. */
  *#search(priority: number, search: PlacementPass): Generator<Placement, undefined> {
    const { cache, quarantine } = this.#options;
    const { waiting, roster } = cache;
    const { nowMs } = search;
    let left = Math.ceil(Math.min(PLACEMENTS_PER_PASS, roster.placementsPerTurn) / search.queues);
    let failedStreak = 0;
    let pauseMs = NEXT_LANES_MS;
    let hasOfferedSlots = false;
    const offer = (uid: string): boolean => {
      if (search.isAnyDue || search.jobs.has(uid)) return false;
      const { slots } = search;
      const isOffered = quarantine.containUnlessSuspended(uid, 'place', () => this.offers.offer(search, uid));
      hasOfferedSlots = search.slots > slots;
      return isOffered === true;
    };
    for (const head of waiting.heads(priority, offer)) {
      const { lane } = head;
      if (failedStreak > FAILED_STREAK_MAX) {
        search.fruitless += 1;
        if (nowMs < this.#fromMs) return;
      }
      // An offered lane has all the slots that it can use.
      if (head.wait === undefined) failedStreak = hasOfferedSlots ? 0 : failedStreak + 1;
      else {
        const tryHead = (): Placement | Blocker => this.#try(head, priority, search);
        const found = quarantine.containUnlessSuspended(lane.uid, 'place', tryHead) ?? 'quarantined';
        if (typeof found !== 'string') {
          failedStreak = 0;
          if (found.isOutOfTurn) waiting.yieldTurn(head);
          yield found;
        } else if (SLEEPS[found]) {
          waiting.sleep(lane);
          pauseMs = AFTER_SLEEP_MS;
        } else failedStreak += 1;
      }
      left -= 1;
      if (left > 0) continue;
      waiting.continueAfter(lane);
      search.continueMs = Math.min(search.continueMs, nowMs + pauseMs);
      return;
    }
  }

  /** Places a wait, or another one that its worker prefers. Otherwise returns what blocks it. */
  #try(head: Head, priority: number, search: PlacementPass): Placement | Blocker {
    const { cache } = this.#options;
    const { job } = head.job;
    const found = this.#targetsOf(head, search);
    // The lane must stay awake for its other types, whose workers may only be busy.
    if (found === 'node' && cache.waiting.countTypes(head.lane) > 0 && cache.roster.hasTypedWorker(job)) return 'slot';
    if (found === 'limit' || found === 'rate') this.#awaitLimits(head, job.limits, search);
    if (typeof found === 'string') return found;
    return this.#placePreferred(job.name, found, priority, search) ?? this.#start(head, found, search);
  }

  /** Gives the slot that `queue` would take to a queue that the worker ranks higher, if one can use it. */
  #placePreferred(
    queue: string,
    targets: readonly Target[],
    priority: number,
    search: PlacementPass,
  ): Placement | undefined {
    const { state, cache, quarantine } = this.#options;
    const worker = targets.length === 1 ? cache.roster.node((targets[0] as Target).node) : undefined;
    if (worker?.shares === undefined) return undefined;
    for (const name of worker.shares.before(queue, worker.queues)) {
      const types = declaredTypes(worker.row, name);
      const key = types === undefined ? name : `${name} ${worker.nodeId}`;
      if (search.outOfTurn.get(key)?.size === 0) continue;
      const uid = state.get(keys.name(name))?.uid;
      if (uid === undefined) continue;
      const placement = quarantine.containUnlessSuspended(uid, 'place', () => {
        const heads = new Set(cache.waiting.headsOutOfTurn(uid, priority, types, search.outOfTurn.get(key)));
        search.outOfTurn.set(key, heads);
        return this.#placeFirstOn(worker.nodeId, heads, search);
      });
      if (placement !== undefined) return { isOutOfTurn: true, ...placement };
    }
    return undefined;
  }

  /** Removes the blocked heads, so that a pass examines each of them once. */
  #placeFirstOn(worker: string, heads: Set<OpenLane>, search: PlacementPass): Placement | undefined {
    for (const head of heads) {
      const found = this.#targetsOf(head, search, worker);
      if (typeof found === 'string') heads.delete(head);
      else if (found.some(({ node }) => node === worker)) return this.#start(head, found, search);
    }
    return undefined;
  }

  #targetsOf(head: Head, search: PlacementPass, preferred?: string): readonly Target[] | Blocker {
    const { job: row, run, wait } = head;
    const { nowMs, limits } = search;
    const circumstances = {
      nowMs,
      limits,
      ...this.#factsOf(row, search),
      isAnyRunning: () => this.#isAnyRunning(row.uid, search),
    };
    const blocker = blockerOf(this.#options.state, run, wait, circumstances, row);
    if (blocker !== null) return blocker;
    const found = this.#find(head, nowMs, preferred);
    if (found.type !== 'placed') return found.type === 'no-slot' ? 'slot' : 'node';
    // A run on several nodes counts against a rate once for each.
    return ratesAllow(limits, row.job.limits, nowMs, found.targets.length) ? found.targets : 'rate';
  }

  /** Counts a wait as started in this pass. */
  #start({ lane, job: { job }, run, wait }: Head, targets: readonly Target[], search: PlacementPass): Placement {
    const { state, cache } = this.#options;
    const withStarted = needsUnits(wait) ? withRunStarted : withAttemptsStarted;
    if (mustStartAlone(state, job, run)) search.running.set(lane.uid, true);
    if (job.limits !== null) search.limits = withStarted(search.limits, job.limits, search.nowMs, targets.length);
    for (const { node } of targets) cache.roster.node(node)?.shares?.started(job.name);
    return { lane, run: wait.run, ordinal: wait.ordinal, targets };
  }

  #isAnyRunning(uid: string, { running }: PlacementPass): boolean {
    const isRunning = running.get(uid) ?? isAnyRunning(this.#options.state, uid);
    running.set(uid, isRunning);
    return isRunning;
  }

  #factsOf(row: JobRow, { jobs, nowMs }: PlacementPass): JobFacts {
    const { state, schedules } = this.#options;
    const facts = jobs.get(row.uid) ?? {
      isBlackout: schedules.isBlackout(row, nowMs),
      status: statusRow(state, row.uid),
    };
    jobs.set(row.uid, facts);
    return facts;
  }

  #awaitLimits(head: Head, units: Units | null, search: PlacementPass): void {
    if (needsUnits(head.wait)) this.#reserveUnits(head, units, search);
    else if (units !== null)
      search.rateMs = Math.min(search.rateMs, ratesAllowAtMs(search.limits, units, search.nowMs));
  }

  /** Reserves shared-limit units for a run that lacks nothing else, so that runs needing fewer cannot starve it. */
  #reserveUnits(head: Head, units: Units | null, search: PlacementPass): void {
    const { roster } = this.#options.cache;
    if (units === null || limitTooSmall(search.limits, units) !== undefined) return;
    const { limits, nowMs } = search;
    const found = this.#find(head, nowMs);
    const attempts = found.type === 'placed' ? found.targets.length : 1;
    search.rateMs = Math.min(search.rateMs, ratesAllowAtMs(limits, units, nowMs, attempts));
    if (found.type !== 'placed') return;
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
  #nodeOf({ run, node, tries, fromMs }: Wait, nowMs: number): string | null {
    const { state, cache } = this.#options;
    const { roster } = cache;
    const entry = node === null ? undefined : roster.node(node);
    const job = entry && jobOfRun(state, run);
    if (node === null || entry === undefined || job === undefined) return null;
    const { row } = entry;
    const takesWork = roster.takesWork(node);
    const mayTakeSoon = row.isOpen && row.isDrained !== true && nowMs - fromMs < SILENT_MS;
    const required = { ...requirementsOf(job), node: undefined };
    if (tries === 0) return takesWork && entry.slots > 0 && mayTake(entry, required) ? node : null;
    // The job's executor or the worker's types may have changed since the last attempt. Changed tags move no retry.
    if (!mayTake(entry, { ...required, tags: [] })) return null;
    if (takesWork || mayTakeSoon) return node;
    const mayReturn = row.isOpen || nowMs - (row.closedMs ?? 0) < RESTART_MS;
    return mayReturn && runsOnAllNodes(job, state.meta.settings.defaultTargets) ? node : null;
  }

  #find({ job: owner, run: row, wait }: Head, nowMs: number, preferred?: string): Placed {
    const { state, cache, random } = this.#options;
    const { roster } = cache;
    const { run, ordinal, avoid } = wait;
    const job = withPlacement(owner.job, row.change, row.options?.type);
    if (ordinal === null) {
      const placed = roster.place(job, state.meta.settings.defaultTargets, random, preferred);
      const isAllBusy = placed.type === 'placed' && placeAfterWait(state, row, placed.targets).targets.length === 0;
      return isAllBusy ? { type: 'no-slot' } : placed;
    }
    const node = this.#nodeOf(wait, nowMs);
    if (node !== null) return roster.placeOne(job, node, random);
    const takenByOwn = this.#spread.taken(run, ordinal, nowMs);
    // Another target of the run is being assigned, so the answer must wait for the next pass.
    if (takenByOwn === null) return { type: 'no-slot' };
    // Runs of such a job may overlap, but only on different nodes (`busy-nodes.ts`).
    const isAlone = forbidsOverlapPerNode(state, job);
    const taken = (other: string) => takenByOwn(other) || (isAlone && roster.hasOtherRunOn(run, other));
    const elsewhere =
      avoid === undefined
        ? null
        : roster.placeOne(job, null, random, (other) => other === avoid || taken(other), preferred);
    // If no other node matches, retry on the node that failed.
    const isOnlyOne = elsewhere === null || elsewhere.type === 'no-target';
    const found = isOnlyOne ? roster.placeOne(job, null, random, taken, preferred) : elsewhere;
    if (found.type === 'placed') for (const target of found.targets) this.#spread.take(run, ordinal, target.node);
    return found;
  }
}
