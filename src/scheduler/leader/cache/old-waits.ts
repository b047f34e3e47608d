/**
 * Waits from below feature level 10, which are in no index on disk (`job-queue.ts`). The leader holds all of them in
 * memory, in the lanes that they would be in, until they end or are indexed. `pendingRunsMax` bounds their number.
 */
import { partsOfRun } from '../../../jobs/ids.ts';
import type { State } from '../../state/core/state.ts';
import { keys } from '../../state/model/row-keys.ts';
import type { WaitRow } from '../../state/model/rows.ts';
import { laneOf } from '../../state/queue/lanes.ts';
import { DeadlineQueue } from './deadline-queue.ts';

interface LaneId {
  readonly uid: string;
  readonly id: string;
}

interface LaneListener {
  opened(lane: LaneId): void;
  closed(lane: LaneId): void;
}

interface OldWait {
  readonly wait: WaitRow;
  /** Absent during a backoff, and while later runs go first. */
  readonly lane?: LaneId;
}

export class OldWaits {
  readonly #state: State;
  readonly #listener: LaneListener;
  /** By row key, in arrival order. */
  readonly #waits = new Map<string, OldWait>();
  readonly #lanes = new Map<string, Set<string>>();
  readonly #backoffs = new DeadlineQueue();
  readonly #deadlines = new DeadlineQueue();

  constructor(state: State, listener: LaneListener) {
    this.#state = state;
    this.#listener = listener;
  }

  get size(): number {
    return this.#waits.size;
  }

  /** When the next backoff or wait ends; infinite if there is none. */
  get nextMs(): number {
    return Math.min(this.#backoffs.nextMs, this.#deadlines.nextMs);
  }

  /** Reads a wait's row again, and forgets the wait if it has ended or is indexed. */
  update(run: string, ordinal: number | null): void {
    const key = keys.wait(run, ordinal);
    const row = this.#state.get<WaitRow>(key);
    const wait = row?.phase === undefined ? row : undefined;
    const known = this.#waits.get(key);
    if (wait === known?.wait) return;
    this.#deadlines.set(key, wait?.untilMs ?? null);
    // If only its deadline has changed, the wait keeps its position.
    if (wait !== undefined && known !== undefined && isSameWait(wait, known.wait))
      return void this.#waits.set(key, { ...known, wait });
    this.#waits.delete(key);
    if (known?.lane !== undefined) this.#leave(key, known.lane);
    const isInBackoff = wait !== undefined && wait.fromMs > this.#state.meta.loggedMs;
    this.#backoffs.set(key, isInBackoff ? wait.fromMs : null);
    if (isInBackoff) this.#waits.set(key, { wait });
    else if (wait !== undefined) this.#enter(key, wait);
  }

  endBackoffs(nowMs: number): void {
    for (const key of this.#backoffs.take(nowMs)) this.#enter(key, this.#get(key));
  }

  hasLane(lane: LaneId): boolean {
    return this.#lanes.has(keyOf(lane));
  }

  *waitsOf(lane: LaneId): Iterable<WaitRow> {
    for (const key of this.#lanes.get(keyOf(lane)) ?? []) yield this.#get(key);
  }

  /** Returns up to `max` expired waits. They stay until an entry ends them, and are returned again at `againMs`. */
  expired(nowMs: number, max: number, againMs: number): WaitRow[] {
    const over = this.#deadlines.take(nowMs, max);
    for (const key of over) this.#deadlines.set(key, againMs);
    return over.map((key) => this.#get(key));
  }

  oldestFirst(): WaitRow[] {
    return [...this.#waits.values()].map(({ wait }) => wait).sort((left, right) => left.fromMs - right.fromMs);
  }

  clear(): void {
    this.#waits.clear();
    this.#lanes.clear();
    this.#backoffs.clear();
    this.#deadlines.clear();
  }

  #enter(key: string, wait: WaitRow): void {
    const [uid, run] = partsOfRun(wait.run);
    if (wait.isBehind === true || !this.#state.has(keys.run(uid, run))) return void this.#waits.set(key, { wait });
    const lane = { uid, id: laneOf(this.#state, wait) };
    this.#waits.set(key, { wait, lane });
    this.#lanes.set(keyOf(lane), (this.#lanes.get(keyOf(lane)) ?? new Set<string>()).add(key));
    this.#listener.opened(lane);
  }

  #leave(key: string, lane: LaneId): void {
    const own = this.#lanes.get(keyOf(lane));
    own?.delete(key);
    if (own?.size !== 0) return;
    this.#lanes.delete(keyOf(lane));
    this.#listener.closed(lane);
  }

  #get(key: string): WaitRow {
    return (this.#waits.get(key) as OldWait).wait;
  }
}

function isSameWait(left: WaitRow, right: WaitRow): boolean {
  return left.attempt === right.attempt && left.fromMs === right.fromMs && left.isBehind === right.isBehind;
}

function keyOf({ uid, id }: LaneId): string {
  return `${uid} ${id}`;
}
