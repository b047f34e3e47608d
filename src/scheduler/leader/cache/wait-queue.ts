/**
 * The leader's view of the jobs' queues. It holds only the ids of their lanes (`state/queue/lanes.ts`), and reads each
 * lane's first wait from the state. Within one priority (`priorities.ts`), jobs take turns.
 *
 *   priority ──► jobs, in turn ──► lanes, by their first run ──► wait
 *                                    │ ▲
 *                                    ▼ │ a node, job or pause has changed
 *                                  asleep
 *
 * A lane that a free slot would not help, such as one without a worker, sleeps, so passes do not look at it. Lanes that
 * differ only in their run type count as one (`type-lanes.ts`).
 */

import { partsOfRun } from '../../../jobs/ids.ts';
import { activeTypePauses } from '../../../jobs/pause.ts';
import { NO_TYPE } from '../../../jobs/placement/worker-types.ts';
import type { Cause } from '../../../jobs/run.ts';
import { jobRow, statusRow, withPlacement } from '../../state/core/apply-context.ts';
import { isPurged } from '../../state/core/purged-runs.ts';
import type { State } from '../../state/core/state.ts';
import { keys } from '../../state/model/row-keys.ts';
import type { JobRow } from '../../state/model/rows.ts';
import { firstIn, idsIn, lanePrefix, timeText } from '../../state/model/run-index.ts';
import { findRun, waitOf } from '../../state/model/run-lookup.ts';
import type { RunRow, Wait, WaitId } from '../../state/model/run-row.ts';
import { commonLaneOf, priorityOfLane, typeOfLane } from '../../state/queue/lanes.ts';
import { priorityOfCause, rankOf } from './priorities.ts';
import type { Reservations } from './reservations.ts';
import type { Roster } from './roster.ts';
import { TypeLanes } from './type-lanes.ts';

export interface Lane {
  readonly uid: string;
  readonly id: string;
}

/** The first wait of a lane that is not being assigned. */
export interface Head {
  readonly lane: Lane;
  readonly job: JobRow;
  readonly run: RunRow;
  readonly wait: Wait;
}

/** A lane that was not read, because its job's slots were offered (`slot-offers.ts`). */
export interface OfferedLane {
  readonly lane: Lane;
  readonly wait?: undefined;
}

export interface OpenLane extends Head {
  readonly rank: number;
  readonly rest: Iterator<WaitId, undefined>;
}

/** A job's runs start in exact order across this many lanes. Further lanes take turns. */
const ORDERED_LANES_MAX = 200;
/** Sleeping lanes are examined this often even without a change, since pauses and blackouts end by time. */
const SLEEP_MS = 250;
/** Many lanes sleep longer, so that examining them takes a small share of the thread: ms per lane. */
const SLEEP_MS_PER_LANE = 1;
const SLEEP_MS_PER_LANE_AFTER_CHANGE = 0.05;

export class WaitQueue {
  readonly #state: State;
  readonly #reservations: Pick<Reservations, 'has'>;
  readonly #roster: Pick<Roster, 'typesOfWorkers'>;
  /** By priority and job uid, in the order of their turns: the ids of the lanes that are awake. */
  readonly #awake = new Map<number, Map<string, Set<string>>>();
  readonly #asleep = new Map<string, Lane>();
  /** By common lane, while it has runs with a type. */
  readonly #typed = new Map<string, TypeLanes>();
  /** By job uid and type: the number of common lanes that have the type. */
  readonly #typeCounts = new Map<string, Map<string, number>>();
  readonly #yielded = new WeakSet<Head>();
  #wokenMs = 0;
  #hasChanged = false;
  /** The time of the current pass. */
  #nowMs = 0;

  constructor(state: State, reservations: Pick<Reservations, 'has'>, roster: Pick<Roster, 'typesOfWorkers'>) {
    this.#roster = roster;
    this.#state = state;
    this.#reservations = reservations;
  }

  get isEmpty(): boolean {
    return this.#awake.size === 0 && this.#asleep.size === 0;
  }

  /** Takes note of a new or changed wait. */
  add(wait: Wait): void {
    if (wait.lane !== undefined) this.open({ uid: partsOfRun(wait.run)[0], id: wait.lane, fromMs: wait.fromMs });
  }

  /** `fromMs` is when the lane's new or first run began to wait. */
  open({ uid, id, fromMs }: Lane & Pick<Wait, 'fromMs'>): void {
    const lane = { uid, id: commonLaneOf(id) };
    let types = this.#typesOf(lane);
    if (types === undefined && lane.id !== id) {
      types = new TypeLanes(this.#state, uid, lane.id);
      this.#typed.set(keyOf(lane), types);
    }
    if (types?.add(typeOfLane(id), timeText(fromMs))) this.#countType(uid, typeOfLane(id), 1);
    this.#wake(lane);
  }

  /** Returns the number of types among a common lane's runs. */
  countTypes(lane: Lane): number {
    return this.#typesOf(lane)?.size ?? 0;
  }

  /** A type counts once, however many priorities or node selections its runs have. */
  countTypesOfJob(uid: string): number {
    return this.#typeCounts.get(uid)?.size ?? 0;
  }

  hasAnyType(lane: Lane, types: ReadonlySet<string>): boolean {
    return this.#typesOf(lane)?.hasAny(types) === true || (types.has(NO_TYPE) && !this.#isEmpty(lane));
  }

  #wake(lane: Lane): void {
    if (this.#asleep.size > 0 && this.#asleep.has(keyOf(lane))) return;
    const priority = priorityOf(lane);
    const jobs = this.#awake.get(priority) ?? new Map<string, Set<string>>();
    this.#awake.set(priority, jobs.set(lane.uid, (jobs.get(lane.uid) ?? new Set<string>()).add(lane.id)));
  }

  /** Forgets a lane if it is empty. */
  close({ uid, id }: Lane): void {
    if (!this.#isEmpty({ uid, id })) return;
    const lane = { uid, id: commonLaneOf(id) };
    const types = this.#typesOf(lane);
    if (types?.delete(typeOfLane(id))) this.#countType(uid, typeOfLane(id), -1);
    if (types?.size === 0) this.#typed.delete(keyOf(lane));
    if (types?.size || (lane.id !== id && !this.#isEmpty(lane))) return;
    this.#asleep.delete(keyOf(lane));
    this.#leaveTurns(lane);
  }

  sleep(lane: Lane): void {
    this.#leaveTurns(lane);
    this.#asleep.set(keyOf(lane), lane);
  }

  /** Something has changed that sleeping lanes may be waiting for. */
  noteChange(): void {
    this.#hasChanged = this.#asleep.size > 0;
  }

  /** Returns the priorities with lanes to examine, highest first. */
  priorities(nowMs: number): number[] {
    this.#nowMs = nowMs;
    const sleepMs = Math.max(SLEEP_MS, this.#asleep.size * SLEEP_MS_PER_LANE);
    if (nowMs >= Math.min(this.nextMs, this.#wokenMs + sleepMs)) this.#wakeAll(nowMs);
    return [...this.#awake.keys()].sort((left, right) => right - left);
  }

  /** When a pass is next needed; infinite if only an event or the regular poll can make one necessary. */
  get nextMs(): number {
    return this.#hasChanged
      ? this.#wokenMs + Math.floor(this.#asleep.size * SLEEP_MS_PER_LANE_AFTER_CHANGE)
      : Number.POSITIVE_INFINITY;
  }

  /**
   * Yields the head of each lane. If the caller reserves the wait and calls `endTurn`, the lane's next wait follows in
   * the job's next turn. Otherwise the lane is blocked, and is skipped for the rest of the pass, apart from
   * types whose workers still have slots. `offer` is tried before a job's lanes are read.
   */
  *heads(priority: number, offer?: (uid: string) => boolean): Generator<Head | OfferedLane, undefined> {
    const started = new Map<string, OpenLane[]>();
    // A job whose turn has ended moves to the end of the map, where this loop reaches it again.
    for (const [uid, ids] of this.#awake.get(priority) ?? []) {
      if (!started.has(uid) && offer?.(uid) === true) {
        started.set(uid, []);
        yield { lane: { uid, id: ids.values().next().value as string } };
        continue;
      }
      const lanes = started.get(uid) ?? [];
      for (let unread = started.has(uid) ? 0 : ids.size; lanes.length > 0 || unread > 0;) {
        if (lanes.length === 0) {
          lanes.push(...this.#readLanes(uid, ids, Math.min(unread, ORDERED_LANES_MAX)));
          unread -= ORDERED_LANES_MAX;
          continue;
        }
        const [first] = lanes.splice(indexOfFirst(lanes), 1) as [OpenLane];
        // `headsOutOfTurn` has supplied this wait since the lane was read.
        if (this.#isReserved(first.wait)) {
          lanes.push(...this.#advance(first.lane, first.job, first.rest));
          continue;
        }
        yield first;
        if (this.#yielded.delete(first)) {
          lanes.push(first);
          break;
        }
        const isPlaced = this.#isReserved(first.wait);
        if (isPlaced || this.countTypes(first.lane) > 0)
          lanes.push(...this.#advance(first.lane, first.job, first.rest));
        if (isPlaced) break;
      }
      started.set(uid, lanes);
    }
  }

  /**
   * Returns a job's heads for a worker with these `types`, best first and beginning with `priority`. `earlier` is what
   * remains of this pass's last result.
   */
  headsOutOfTurn(
    uid: string,
    priority: number,
    types: ReadonlySet<string> | undefined,
    earlier: Iterable<OpenLane> = this.#readAwake(uid, types),
  ): OpenLane[] {
    const orderOf = ({ lane }: Head): number => (priorityOf(lane) === priority ? Number.MAX_VALUE : priorityOf(lane));
    return [...earlier]
      .flatMap((head) => (this.#isReserved(head.wait) ? this.#advance(head.lane, head.job, head.rest) : head))
      .sort((left, right) => orderOf(right) - orderOf(left) || (isBefore(left, right) ? -1 : 1));
  }

  /** Moves a job behind the others of its priority. */
  endTurn({ uid, id }: Lane): void {
    const jobs = this.#awake.get(priorityOf({ uid, id }));
    const ids = jobs?.get(uid);
    if (jobs === undefined || ids === undefined) return;
    jobs.delete(uid);
    jobs.set(uid, ids);
  }

  /** Ends a turn that another job has used. `heads` yields the same wait in the job's next turn. */
  yieldTurn(head: Head): void {
    this.#yielded.add(head);
    this.endTurn(head.lane);
  }

  /** Like `endTurn`, in every priority. */
  endTurns(uid: string): void {
    for (const jobs of this.#awake.values()) {
      const [id] = jobs.get(uid) ?? [];
      if (id !== undefined) this.endTurn({ uid, id });
    }
  }

  /** Moves the jobs up to and including this lane's behind the others, so that the next pass reaches those. */
  continueAfter(lane: Lane): void {
    const jobs = this.#awake.get(priorityOf(lane));
    for (const uid of jobs?.has(lane.uid) === true ? jobs.keys() : []) {
      this.endTurn({ ...lane, uid });
      if (uid === lane.uid) return;
    }
  }

  clear(): void {
    this.#awake.clear();
    this.#asleep.clear();
    this.#typed.clear();
    this.#typeCounts.clear();
    this.#wokenMs = 0;
    this.#hasChanged = false;
  }

  #readAwake(uid: string, types: ReadonlySet<string> | undefined): OpenLane[] {
    return [...this.#awake.values()].flatMap((jobs) => {
      const ids = jobs.get(uid);
      return ids === undefined ? [] : this.#readLanes(uid, ids, ORDERED_LANES_MAX, types);
    });
  }

  /** Reads the heads of the job's first `count` lanes. If it has more, these move to the end. */
  #readLanes(uid: string, ids: Set<string>, count: number, types?: ReadonlySet<string>): OpenLane[] {
    const job = jobRow(this.#state, uid);
    const chosen: string[] = [];
    for (const id of ids) if (chosen.push(id) === count) break;
    for (const id of ids.size > count ? chosen : []) if (ids.delete(id)) ids.add(id);
    return chosen.flatMap((id) => {
      const lane = { uid, id };
      // A deleted job's waits are about to be removed.
      if (job === undefined) this.sleep(lane);
      const typed = this.#typesOf(lane);
      const rest = job && typed ? this.#merge(typed, job, types) : idsIn(this.#state, uid, { prefix: lanePrefix(id) });
      return this.#advance(lane, job, rest);
    });
  }

  /**
   * Yields the waits whose types are among `types`, or else have a free slot. If there are none, it yields the oldest
   * wait, so that the pass learns what blocks the lane. It omits held types, which would put the other types to sleep.
   */
  *#merge(
    lanes: TypeLanes,
    { uid, job }: JobRow,
    types: ReadonlySet<string> | undefined,
  ): Generator<WaitId, undefined> {
    const isReserved = (id: WaitId): boolean => this.#isReserved(id);
    const held = this.#heldTypes(lanes, uid);
    const oldest = lanes.first(undefined, isReserved, held);
    if (oldest === undefined) return;
    const placed = withPlacement(job, findRun(this.#state, oldest.run)?.change);
    const readFilter = () => (types === undefined ? this.#roster.typesOfWorkers(placed, 'free') : [types]);
    let filter = readFilter();
    let id: WaitId | undefined = lanes.first(filter, isReserved, held) ?? oldest;
    while (id !== undefined) {
      yield id;
      const blocked: WaitId | undefined = isReserved(id) ? undefined : id;
      // The workers of its type may have filled up since the filter was read.
      if (blocked !== undefined) filter = readFilter();
      id = lanes.first(filter, isReserved, held);
      if (id?.run === blocked?.run) return;
    }
  }

  /** The types that are paused, or whose runs in this lane are being purged. */
  #heldTypes(lanes: TypeLanes, uid: string): ReadonlySet<string> | undefined {
    const status = statusRow(this.#state, uid);
    const purgedType = status.purge?.cursor ? status.purge.runType : undefined;
    if (status.typePauses === null && purgedType === undefined) return undefined;
    const held = new Set(activeTypePauses(status, this.#nowMs).flatMap(({ runType }) => runType ?? []));
    if (purgedType === undefined) return held;
    const head = lanes.first([new Set([purgedType])], (id) => this.#isReserved(id));
    const run = head && findRun(this.#state, head.run);
    return run !== undefined && isPurged(this.#state, run) ? held.add(purgedType) : held;
  }

  #countType(uid: string, type: string, change: 1 | -1): void {
    const counts = this.#typeCounts.getOrInsertComputed(uid, () => new Map());
    const count = (counts.get(type) ?? 0) + change;
    if (count === 0) counts.delete(type);
    else counts.set(type, count);
    if (counts.size === 0) this.#typeCounts.delete(uid);
  }

  #typesOf(lane: Lane): TypeLanes | undefined {
    return this.#typed.size === 0 ? undefined : this.#typed.get(keyOf(lane));
  }

  #isEmpty({ uid, id }: Lane): boolean {
    return firstIn(this.#state, uid, lanePrefix(id)) === undefined;
  }

  /** Returns the lane with its next wait that is not being assigned, if there is one. */
  #advance(lane: Lane, job: JobRow | undefined, rest: Iterator<WaitId, undefined>): OpenLane[] {
    if (job === undefined) return [];
    for (let id = rest.next().value; id !== undefined; id = rest.next().value) {
      const run = this.#isReserved(id) ? undefined : findRun(this.#state, id.run);
      const wait = waitOf(this.#state, run, id.ordinal);
      if (run && wait)
        return [{ lane, job, run, wait, rest, rank: rankOf(job.job, priorityOfLane(lane.id), wait.fromMs) }];
    }
    return [];
  }

  #isReserved({ run, ordinal }: WaitId): boolean {
    return this.#reservations.has(keys.wait(run, ordinal));
  }

  #wakeAll(nowMs: number): void {
    const lanes = [...this.#asleep.values()];
    this.#asleep.clear();
    for (const lane of lanes) this.#wake(lane);
    this.#wokenMs = nowMs;
    this.#hasChanged = false;
  }

  #leaveTurns(lane: Lane): void {
    const priority = priorityOf(lane);
    const jobs = this.#awake.get(priority);
    const ids = jobs?.get(lane.uid);
    ids?.delete(lane.id);
    if (ids?.size === 0) jobs?.delete(lane.uid);
    if (jobs?.size === 0) this.#awake.delete(priority);
  }
}

function indexOfFirst(lanes: readonly OpenLane[]): number {
  return lanes.reduce((best, lane, index) => (isBefore(lane, lanes[best] as OpenLane) ? index : best), 0);
}

/** The runs of one request begin to wait in the same ms. */
function isBefore(left: OpenLane, right: OpenLane): boolean {
  return left.rank === right.rank ? left.run.group < right.run.group : left.rank < right.rank;
}

/** A lane's id starts with the cause of its runs. */
function priorityOf({ id }: Lane): number {
  return priorityOfCause(id[0] as Cause);
}

function keyOf({ uid, id }: Lane): string {
  return `${uid} ${id}`;
}
