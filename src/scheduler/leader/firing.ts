/**
 * Fires due jobs: decides the outcome of their due scheduled times, chooses nodes, and packs the decisions ("links",
 * see `FireItem`) into commands. A job is in at most one unapplied command; its `due-moved` event reschedules it.
 */
import type { Random } from '../../base/random.ts';
import { forbidsOverlap } from '../../jobs/job.ts';
import { hasPauseEnded, pausedThroughMs, pausesOf } from '../../jobs/pause.ts';
import { nextDue } from '../../jobs/schedule/catch-up.ts';
import { jobRow, statusRow } from '../state/core/apply-context.ts';
import { quarantineOf } from '../state/core/quarantine.ts';
import type { State } from '../state/core/state.ts';
import { isDiskScarce } from '../state/limits/backpressure.ts';
import { COMMAND_ITEMS_MAX, COMMAND_TARGETS_MAX, type FireItem, type Target } from '../state/model/command.ts';
import { keys } from '../state/model/row-keys.ts';
import type { JobRow } from '../state/model/rows.ts';
import { Backlog } from './backlog.ts';
import { type Burst, BurstPace } from './burst-pace.ts';
import type { Placed } from './cache/roster.ts';
import { delayMs, dueItems, undecided } from './planning/chain.ts';
import type { LeaderParts } from './slot-offers.ts';

export interface FiringOptions extends LeaderParts {
  readonly random: Random;
  /** Whether this leader has had time to learn which nodes are alive. No backlogged time is missed before then. */
  readonly isSettled: () => boolean;
}

export interface Fired {
  /** The jobs that fire; reserved until the command is applied. */
  readonly uids: readonly string[];
  readonly items: readonly FireItem[];
}

/** A paused job's first skip is recorded immediately, and further skips at this interval. */
const PAUSED_EVERY_MS = 60_000;
/** Recheck delay for a job whose stored next time has come, but is not due by this server's time zone data. */
const NOTHING_DUE_MS = 1_000;

interface FirePass {
  readonly nowMs: number;
  /** Timestamp for reservations. */
  readonly monotonicMs: number;
  /** If false, a job without a free slot fires anyway and its run waits. */
  readonly mayBacklog: boolean;
}

export class Firing {
  readonly #options: FiringOptions;
  readonly #backlog = new Backlog();
  #pace: BurstPace;

  constructor(options: FiringOptions) {
    this.#options = options;
    this.#pace = new BurstPace(options.cache);
  }

  restart(): void {
    this.#backlog.clear();
    this.#pace = new BurstPace(this.#options.cache);
  }

  forget(uid: string): void {
    this.#backlog.remove(uid);
  }

  burstAt(monotonicMs: number): Burst {
    return this.#pace.phase(monotonicMs, this.#backlog.size);
  }

  wantsSlots(nowMs: number): boolean {
    return this.#backlog.size > 0 || this.#dueMs <= nowMs;
  }

  /** When `fire` is next needed, even if no slot frees up. */
  get nextMs(): number {
    return Math.max(this.#pace.resumeMs, Math.min(this.#dueMs, this.#backlog.nextMs));
  }

  get #dueMs(): number {
    const { due, paused } = this.#options.cache;
    return Math.min(due.nextMs, paused.nextMs);
  }

  /** Plans as many due jobs as one turn allows; the rest stay due. `monotonicMs` is the timestamp for reservations. */
  fire(nowMs: number, monotonicMs: number): readonly Fired[] {
    const { state, cache, quarantine } = this.#options;
    const { due, paused, roster } = cache;
    let budget = Math.min(this.#pace.startPass(nowMs, monotonicMs), roster.placementsPerTurn);
    if (budget === 0) return [];
    const commands = new Commands();
    const fire = (uid: string, mayBacklog: boolean) => {
      const wasReserved = cache.reservations.has(uid);
      const pass = { nowMs, monotonicMs, mayBacklog };
      const links = quarantine.containUnlessSuspended(uid, 'fire', () => this.#linksOf(uid, pass));
      if (links === undefined) {
        this.#backlog.remove(uid);
        // The job may have reserved slots before it failed.
        if (!wasReserved) cache.reservations.release(uid);
      } else if (links.length > 0) commands.add(uid, links, overlapCheckCost(state, uid));
    };
    if (this.#backlog.size > 0 && roster.freeSlots > 0) {
      // A backlog for full nodes must not starve due jobs that have free nodes.
      const leftForDue = this.#dueMs <= nowMs ? Math.floor(budget / 2) : 0;
      for (const { uid } of this.#backlog.oldestFirst()) {
        if (budget <= leftForDue) break;
        budget -= 1;
        fire(uid, true);
      }
    }
    const deferred = paused.take(nowMs, budget);
    for (const uid of [...deferred, ...due.take(nowMs, budget - deferred.length)]) fire(uid, true);
    let { oldest } = this.#backlog;
    while (oldest !== undefined && this.#backlog.tryAdmit(nowMs)) {
      fire(oldest.uid, false);
      oldest = this.#backlog.oldest;
    }
    const packed = commands.packed();
    this.#pace.endPass(nowMs, monotonicMs, packed.at(-1)?.uids.at(-1), this.wantsSlots(nowMs));
    return packed;
  }

  #linksOf(uid: string, pass: FirePass): readonly FireItem[] {
    const { state, schedules, cache, random } = this.#options;
    const { due, roster, reservations } = cache;
    const { nowMs, mayBacklog } = pass;
    const row = jobRow(state, uid);
    const sinceMs = this.#backlog.sinceMs(uid);
    // A disabled job's times are recorded as one range when it is enabled again.
    if (row === undefined || row.job.disabled || reservations.has(uid) || quarantineOf(state, uid) !== null) {
      this.#backlog.remove(uid);
      return [];
    }
    // Do not postpone a job from the backlog: it would lose the record of how long it has waited.
    const decidedMs = sinceMs === null ? this.#decidedMs(row, nowMs) : nowMs;
    if (decidedMs > nowMs) {
      this.#backlog.remove(uid);
      cache.paused.set(uid, decidedMs);
      return [];
    }
    const placed = roster.place(row.job, state.meta.settings.defaultTargets, random);
    if (placed.type === 'no-slot' && mayBacklog && this.#needsSlot(row, nowMs)) {
      const skipped = this.#unrecordedSkips(row, nowMs);
      if (skipped.length > 0) return this.#placeLinks(row, skipped, placed, pass);
      this.#backlog.add(uid, row.job, nowMs);
      return [];
    }
    this.#backlog.remove(uid);
    const planned = dueItems(schedules, state, row, nowMs, this.#options.isSettled() ? sinceMs : null);
    if (planned.length > 0) return this.#placeLinks(row, planned, placed, pass);
    const status = statusRow(state, uid);
    const { nextMs } = status;
    // A server with other time zone data stored the next time. Use this server's, with a minimum delay to avoid
    // spinning.
    const ownMs = nextMs && (nextDue(undecided(schedules, row, status)) ?? nextMs);
    due.set(uid, ownMs && Math.max(ownMs, nowMs + NOTHING_DUE_MS));
    return [];
  }

  /** Returns when to decide a due job: after its jitter, or at the next interval if its pause is being recorded. */
  #decidedMs(row: JobRow, nowMs: number): number {
    const { state, schedules } = this.#options;
    const { job, uid } = row;
    const status = statusRow(state, uid);
    const { paused, fireHead, nextMs } = status;
    if (job.jitterMs !== null && nextMs !== null && nowMs < nextMs + job.jitterMs) {
      const dueMs = nextMs + delayMs(job, undecided(schedules, row, status));
      if (dueMs > nowMs) return dueMs;
    }
    const pauses = pausesOf(job, paused, state.pauses).filter((pause) => !hasPauseEnded(pause, nowMs));
    if (pauses.length === 0 || fireHead === null || nextMs === null) return nowMs;
    const newest = state.get(keys.fire(uid, fireHead));
    const isRecorded = newest?.reason === 'paused' && pauses.some(({ sinceMs }) => sinceMs <= newest.lastMs);
    return isRecorded ? Math.min(pausedThroughMs(pauses) + 1, nextMs + PAUSED_EVERY_MS) : nowMs;
  }

  /** Returns the unrecorded skips of an ended pause. They must be written before another pause replaces it. */
  #unrecordedSkips(row: JobRow, nowMs: number): readonly FireItem[] {
    const { state, schedules } = this.#options;
    const { paused, nextMs } = statusRow(state, row.uid);
    if (nextMs === null || pausedThroughMs(pausesOf(row.job, paused, state.pauses)) < nextMs) return [];
    const planned = dueItems(schedules, state, row, nowMs);
    const rest = planned.findIndex(({ plan }) => plan !== 'skipped');
    return rest === -1 ? planned : planned.slice(0, rest);
  }

  /** Fires that are skipped, shed, or replace or queue behind other runs need no slot and are decided immediately. */
  #needsSlot({ job, uid }: JobRow, nowMs: number): boolean {
    const { state } = this.#options;
    const { openRuns, paused } = statusRow(state, uid);
    const overlaps = openRuns > 0 && forbidsOverlap(job);
    return !overlaps && !isDiskScarce(state) && pausedThroughMs(pausesOf(job, paused, state.pauses)) < nowMs;
  }

  /** Adds targets to as many of a job's links as fit one command. */
  #placeLinks(
    row: JobRow,
    planned: readonly FireItem[],
    first: Placed,
    { monotonicMs, nowMs }: FirePass,
  ): readonly FireItem[] {
    const { state, schedules, cache, random } = this.#options;
    const { uid, job } = row;
    const isBlackout = schedules.isBlackout(row, nowMs);
    const { roster, reservations } = cache;
    const { defaultTargets } = state.meta.settings;
    const links: FireItem[] = [];
    let targets: readonly Target[] = [];
    let next: Placed | null = first;
    for (const item of planned) {
      const placed: Placed | null = item.plan === 'run' ? (next ?? roster.place(job, defaultTargets, random)) : null;
      if (placed !== null) next = null;
      // The first run may wait for a slot; the others become due again after this command is applied.
      if (placed?.type === 'no-slot' && !forbidsOverlap(job) && links.some(({ plan }) => plan === 'run')) break;
      // The run waits if older runs are waiting for the same shared limit.
      const mayStart =
        placed?.type === 'placed' &&
        !isBlackout &&
        roster.hasUnitsLeft(state.limits, job, nowMs, placed.targets.length);
      const chosen = mayStart ? placed.targets : [];
      if (links.length > 0 && targets.length + chosen.length > COMMAND_TARGETS_MAX) break;
      const isUnplaced = placed !== null && placed.type !== 'placed';
      links.push({ ...item, targets: chosen, ...(isUnplaced ? { lack: roster.lackToRecord(state, job) } : {}) });
      targets = [...targets, ...chosen];
      // Reserve immediately, so that the next link cannot use the same slots.
      reservations.hold(uid, targets, monotonicMs);
    }
    return links;
  }
}

/** Returns the number of active runs that `apply` will examine for overlap. */
function overlapCheckCost(state: State, uid: string): number {
  const job = jobRow(state, uid)?.job;
  return job !== undefined && forbidsOverlap(job) ? statusRow(state, uid).openRuns : 0;
}

/** Packs links into as few commands as possible. */
class Commands {
  readonly #packed: { uids: string[]; items: FireItem[] }[] = [];
  #work = 0;
  #targets = 0;

  /** `openRuns` is the number of active runs that `apply` will examine for these links. */
  add(uid: string, links: readonly FireItem[], openRuns: number): void {
    const work = links.length + openRuns;
    const targets = links.reduce((sum, link) => sum + link.targets.length, 0);
    let last = this.#packed.at(-1);
    const isFull =
      last === undefined || this.#work + work > COMMAND_ITEMS_MAX || this.#targets + targets > COMMAND_TARGETS_MAX;
    if (last === undefined || isFull) {
      last = { uids: [], items: [] };
      this.#packed.push(last);
      this.#work = 0;
      this.#targets = 0;
    }
    last.uids.push(uid);
    last.items.push(...links);
    this.#work += work;
    this.#targets += targets;
  }

  packed(): readonly Fired[] {
    return this.#packed;
  }
}
