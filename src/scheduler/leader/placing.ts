/**
 * Gives runs and targets that wait a place, as slots come free, in turns of their priorities (`waiting.ts`). Where there is none for
 * a job, its other waits are passed, and however long a line is, each gets its turn: a look that ends early goes on behind those
 * it has passed.
 */
import type { Random } from '../../base/random.ts';
import { partsOfRun } from '../../jobs/ids.ts';
import type { Job } from '../../jobs/job.ts';
import { isCandidate, isOnAll } from '../../jobs/placement.ts';
import {
  areFree,
  hasUnits,
  inRateAtMs,
  isInRate,
  limitTooSmall,
  type SharedLimit,
  type Units,
  withBegun,
  withStarted,
  withTaken,
} from '../../jobs/shared-limit.ts';
import { jobRow } from '../state/applying.ts';
import { lacksParents } from '../state/arrivals.ts';
import { type AssignItem, COMMAND_ITEMS_MAX, COMMAND_TARGETS_MAX } from '../state/command.ts';
import { isAtLevel } from '../state/feature-level.ts';
import { holdOf, pausesNow } from '../state/held-runs.ts';
import { changeOfRun, jobOfRun } from '../state/job-of-run.ts';
import { isApart, placeWaited } from '../state/left-out.ts';
import { RESTART_MS } from '../state/look-until.ts';
import { isAnyRunning, mustStartAlone } from '../state/overlaps.ts';
import { keys } from '../state/row-keys.ts';
import type { RunRow, WaitRow } from '../state/rows.ts';
import { isScarce } from '../state/spare-room.ts';
import type { State } from '../state/state.ts';
import type { PauseView } from '../state/views.ts';
import type { Picture } from './picture.ts';
import type { Placed } from './roster.ts';
import type { Schedules } from './schedules.ts';
import { Spread } from './spread.ts';
import { DUE_PRIORITY, Turns } from './waiting.ts';

export interface PlacingOptions {
  readonly state: State;
  readonly schedules: Schedules;
  readonly picture: Picture;
  readonly random: Random;
}

export interface Look {
  readonly items: readonly AssignItem[];
  /** When to look again; null: when something changes. */
  readonly againMs: number | null;
  /** Free slots that are left to what is due and has no place in the line yet. */
  readonly leftForDue: number;
}

/**
 * Waits that find a place, or none, together: those of a kind, or of one run, and of them the runs as a whole, the targets for a
 * node, one target, or any.
 */
type Group = string;

/** What the lines of one look have in common. */
interface Search {
  readonly nowMs: number;
  readonly lines: number;
  /** Groups of waits for which there is no place now. */
  readonly hopeless: Set<Group>;
  /** By uid of the job. */
  readonly pauses: Map<string, readonly PauseView[]>;
  /** The same: whether the job must not run now. */
  readonly blackouts: Map<string, boolean>;
  /** The same: whether a run of the job is running, or was placed by this look. Only for jobs whose runs must not overlap. */
  readonly running: Map<string, boolean>;
  /** As they will be with what this look has placed. */
  limits: readonly SharedLimit[];
  /** When the rate of a limit gives units to those that wait for them; infinite: nobody waits for that. */
  rateMs: number;
  /** A line was too long to be walked to its end. */
  isCut: boolean;
  /** Waits that were passed behind `WAITS_IN_VAIN` in a row that have found no place. */
  inVain: number;
}

/** Placements tried in one look, and waits passed in all. */
const WAITS_PER_LOOK = 1_000;
const WAITS_PASSED_PER_LOOK = 10_000;
const NEXT_WAITS_MS = 250;
/** A line is walked on behind so many in a row that find no place only once in a while, not for each slot that comes free. */
const WAITS_IN_VAIN = 50;
const WAITS_PAUSE_MS = 50;
/** So that a long line takes some percent of the thread at most. */
const WAITS_IN_VAIN_PER_MS = 100;
/** Whoever is silent for so long has lost its session; one that has not, and takes no work, drains. */
const SILENT_MS = 10_000;

export class Placing {
  readonly #options: PlacingOptions;
  readonly #spread: Spread;
  readonly #turns = new Turns();
  /** A long line is walked often, and its runs do not change while they wait. */
  readonly #kinds = new WeakMap<WaitRow, string>();
  /** No line is walked on in vain before. */
  #fromMs = 0;

  constructor(options: PlacingOptions) {
    this.#options = options;
    this.#spread = new Spread(options.state, options.picture.reservations);
  }

  /** `monotonicMs`: for the reservations. `isAnyDue`: there is something due, which has its turn with the runs by schedule. */
  place(nowMs: number, monotonicMs: number, isAnyDue = false): Look {
    const { state, picture } = this.#options;
    const { waiting, roster, reservations } = picture;
    const priorities = waiting.priorities(nowMs);
    let free = roster.freeSlots;
    if (isScarce(state) || free === 0) return { items: [], againMs: null, leftForDue: 0 };
    const { keptUnits } = roster;
    roster.keptUnits = [];
    const search: Search = {
      nowMs,
      lines: priorities.length,
      hopeless: new Set(),
      pauses: new Map(),
      blackouts: new Map(),
      running: new Map(),
      limits: state.limits,
      rateMs: Number.POSITIVE_INFINITY,
      isCut: false,
      inVain: 0,
    };
    const lines = new Map(priorities.map((priority) => [priority, this.#search(priority, search)]));
    // Whoever waits, it comes behind those of its priority that are in the line.
    if (isAnyDue && !lines.has(DUE_PRIORITY)) lines.set(DUE_PRIORITY, this.#search(DUE_PRIORITY, search));
    const items: AssignItem[] = [];
    let targets = 0;
    let leftForDue = 0;
    while (free > leftForDue && items.length < COMMAND_ITEMS_MAX) {
      const priority = this.#turns.next([...lines.keys()]);
      if (priority === undefined) break;
      const found = lines.get(priority)?.next().value;
      if (found === undefined && isAnyDue && priority === DUE_PRIORITY) {
        this.#turns.took(priority, [...lines.keys()]);
        leftForDue = lines.size === 1 ? free : leftForDue + 1;
        continue;
      }
      if (found === undefined) {
        lines.delete(priority);
        continue;
      }
      if (items.length > 0 && targets + found.targets.length > COMMAND_TARGETS_MAX) break;
      this.#turns.took(priority, [...lines.keys()]);
      targets += found.targets.length;
      free -= found.targets.length;
      reservations.hold(keys.wait(found.run, found.ordinal), found.targets, monotonicMs);
      items.push(found);
    }
    const isShort = search.inVain > 0 && nowMs < this.#fromMs;
    // Of those behind, which this look has not reached.
    if (isShort) roster.keptUnits = keptUnits;
    const againMs = Math.min(
      search.rateMs,
      search.isCut ? nowMs + NEXT_WAITS_MS : Number.POSITIVE_INFINITY,
      isShort ? this.#fromMs : Number.POSITIVE_INFINITY,
    );
    if (search.inVain > 0 && !isShort)
      this.#fromMs = nowMs + Math.max(WAITS_PAUSE_MS, search.inVain / WAITS_IN_VAIN_PER_MS);
    return { items, againMs: againMs === Number.POSITIVE_INFINITY ? null : againMs, leftForDue };
  }

  /** Finds places for the waits of one priority, one after another, as they are free when the next is asked for. */
  *#search(priority: number, search: Search): Generator<AssignItem, undefined> {
    const { waiting, roster, reservations } = this.#options.picture;
    const { nowMs, hopeless } = search;
    const triedMax = Math.ceil(Math.min(WAITS_PER_LOOK, roster.placementsPerTurn) / search.lines);
    const passedMax = WAITS_PASSED_PER_LOOK / search.lines;
    const hasRates = search.limits.some(({ rate }) => rate !== undefined);
    let passed = 0;
    let tried = 0;
    let inVain = 0;
    for (const wait of waiting.line(priority)) {
      if (tried >= triedMax || passed >= passedMax) {
        // Those behind them must get their turn.
        waiting.postpone(priority, passed);
        search.isCut = true;
        return;
      }
      passed += 1;
      if (inVain > WAITS_IN_VAIN) {
        search.inVain += 1;
        if (nowMs < this.#fromMs) return;
      }
      inVain += 1;
      const { run, ordinal } = wait;
      const node = this.#nodeOf(wait, nowMs);
      const group = this.#groupOf(wait, node);
      if (hopeless.has(group)) continue;
      if (wait.isBehind === true || reservations.has(keys.wait(run, ordinal))) {
        inVain -= 1;
        continue;
      }
      if (this.#isHeld(run, search)) continue;
      const isAlone = mustStartAlone(this.#options.state, run);
      if (isAlone && this.#isAnyRunning(run, search)) continue;
      const isWhole = ordinal === null;
      const job = isWhole || hasRates ? jobOfRun(this.#options.state, run) : undefined;
      if (isWhole && job !== undefined && this.#lacksParents(run, job)) continue;
      const units = job?.limits ?? null;
      if (!(isWhole ? hasUnits : isInRate)(search.limits, units, nowMs)) {
        // Its job had to be looked up, which costs as much as a placement.
        tried += 1;
        hopeless.add(group);
        if (isWhole) this.#keepUnits(wait, units, search);
        else if (units !== null) search.rateMs = Math.min(search.rateMs, inRateAtMs(search.limits, units, nowMs));
        continue;
      }
      const found = this.#find(wait, node, nowMs);
      if (found === undefined) continue;
      tried += 1;
      if (found.type !== 'placed') {
        hopeless.add(group);
        continue;
      }
      const attempts = found.targets.length;
      if (!isInRate(search.limits, units, nowMs, attempts)) {
        hopeless.add(group);
        this.#keepUnits(wait, units, search);
        continue;
      }
      inVain = 0;
      if (isAlone) search.running.set(partsOfRun(run)[0], true);
      if (units !== null) search.limits = (isWhole ? withBegun : withStarted)(search.limits, units, nowMs, attempts);
      yield { run, ordinal, targets: found.targets };
    }
  }

  #lacksParents(run: string, job: Job): boolean {
    const { state } = this.#options;
    const [uid, key] = partsOfRun(run);
    return job.after !== null && lacksParents(state, { uid, job }, state.get<RunRow>(keys.run(uid, key)) as RunRow);
  }

  #isAnyRunning(run: string, { running }: Search): boolean {
    const [uid] = partsOfRun(run);
    const isRunning = running.get(uid) ?? isAnyRunning(this.#options.state, uid);
    running.set(uid, isRunning);
    return isRunning;
  }

  #isHeld(run: string, { pauses, blackouts, nowMs }: Search): boolean {
    const { state, schedules } = this.#options;
    if (!isAtLevel(state, 9)) return false;
    const [uid] = partsOfRun(run);
    const row = blackouts.has(uid) ? undefined : jobRow(state, uid);
    if (row !== undefined) blackouts.set(uid, schedules.isBlackout(row, nowMs));
    if (blackouts.get(uid) === true) return true;
    const known = pauses.get(uid) ?? pausesNow(state, uid, nowMs);
    pauses.set(uid, known);
    return holdOf(state, run, known) !== null;
  }

  /** Those that want less and came later would always be before it. Units are all that it lacks: else they would lie idle. */
  #keepUnits(wait: WaitRow, units: Units | null, search: Search): void {
    const { roster } = this.#options.picture;
    if (units === null || limitTooSmall(search.limits, units) !== undefined) return;
    const { limits, nowMs } = search;
    const found = this.#find(wait, null, nowMs);
    const attempts = found?.type === 'placed' ? found.targets.length : 1;
    search.rateMs = Math.min(search.rateMs, inRateAtMs(limits, units, nowMs, attempts));
    if (found?.type !== 'placed') return;
    const isLate = areFree(limits, units);
    // Nothing of a rate is kept for a run that waits for units: those who hold them may need the rate for a retry before they end.
    const has = (wanted: Units) => (isLate ? isInRate(limits, wanted, nowMs, attempts) : areFree(limits, wanted));
    // The run waits for nothing of limits that have enough: those units would lie idle too.
    const lacking = Object.fromEntries(Object.entries(units).filter(([name, count]) => !has({ [name]: count })));
    search.limits = isLate ? withBegun(limits, lacking, nowMs, attempts) : withTaken(limits, lacking);
    roster.keptUnits = [...roster.keptUnits, { units: lacking, attempts }];
  }

  /**
   * The node that a target waits for; null: any that matches may have it.
   * - What has not begun yet is a node's part of a run on all of them. While that takes no work, one that has come instead may
   *   have it.
   * - What has begun is tried again where it was. Where that node drains or has gone, a run on all nodes waits for it a while, since
   *   the others have a part of their own; any other run goes on elsewhere.
   */
  #nodeOf({ run, node, tries, fromMs }: WaitRow, nowMs: number): string | null {
    const { state, picture } = this.#options;
    const { roster } = picture;
    const row = node === null ? undefined : roster.row(node);
    if (node === null || row === undefined) return null;
    const takesWork = roster.takesWork(node);
    const mayTakeSoon = row.isOpen && row.isDrained !== true && nowMs - fromMs < SILENT_MS;
    if (tries > 0 && (takesWork || mayTakeSoon)) return node;
    const job = jobOfRun(state, run);
    if (job === undefined) return null;
    if (tries === 0) return takesWork && isCandidate(row, job) ? node : null;
    const mayReturn = row.isOpen || nowMs - (row.closedMs ?? 0) < RESTART_MS;
    return mayReturn && isOnAll(job, state.meta.settings.defaultTargets) ? node : null;
  }

  /** Waits of one group find a place, or none, together. */
  #groupOf(wait: WaitRow, node: string | null): Group {
    const { run, ordinal, tries, avoid } = wait;
    const job = this.#kindOf(wait);
    if (ordinal === null) return job;
    if (node !== null) return `${job} node ${node}`;
    if (avoid !== undefined) return `${run} target ${ordinal}`;
    if (!this.#spread.hasSeveral(run)) return `${job} any`;
    // A node on which this target was tried is taken for the others only.
    return tries > 0 ? `${run} target ${ordinal}` : `${run} any`;
  }

  /** Runs of one kind go to the same nodes: those of a job, whatever their payloads are. */
  #kindOf(wait: WaitRow): string {
    const known = this.#kinds.get(wait);
    if (known !== undefined) return known;
    const [uid] = partsOfRun(wait.run);
    const { executor, node, tags, targets } = changeOfRun(this.#options.state, wait.run) ?? {};
    const isOwn = node !== undefined || tags !== undefined || targets !== undefined;
    const kind = isOwn ? `${uid} ${JSON.stringify([executor, node, tags, targets])}` : `${uid} ${executor ?? ''}`;
    this.#kinds.set(wait, kind);
    return kind;
  }

  /** Undefined: the job is gone, or the next look will tell. */
  #find({ run, ordinal, avoid }: WaitRow, node: string | null, nowMs: number): Placed | undefined {
    const { state, picture, random } = this.#options;
    const { roster } = picture;
    const job = jobOfRun(state, run);
    if (job === undefined) return undefined;
    if (ordinal === null) {
      const placed = roster.place(job, state.meta.settings.defaultTargets, random);
      const isMet = placed.type === 'placed' && placeWaited(state, run, placed.targets).targets.length === 0;
      return isMet ? { type: 'no-slot' } : placed;
    }
    if (node !== null) return roster.placeOne(job, node, random);
    const takenByOwn = this.#spread.taken(run, ordinal, nowMs);
    if (takenByOwn === null) return undefined;
    // Runs of such a job go on side by side, each on nodes of its own (`left-out.ts`).
    const isAlone = isApart(state, job);
    const taken = (other: string) => takenByOwn(other) || (isAlone && roster.isBusyBeside(run, other));
    const elsewhere =
      avoid === undefined ? null : roster.placeOne(job, null, random, (other) => other === avoid || taken(other));
    // Where no other node matches, the one that has failed tries again.
    const isOnlyOne = elsewhere === null || elsewhere.type === 'no-target';
    const found = isOnlyOne ? roster.placeOne(job, null, random, taken) : elsewhere;
    if (found.type === 'placed') for (const target of found.targets) this.#spread.take(run, ordinal, target.node);
    return found;
  }
}
