/**
 * Merges the lanes that differ only in their run type (`state/queue/lanes.ts`), so that placement sees them as one. A
 * producer may create any number of types, so finding the next run never visits all of them.
 */

import { Heap } from '../../../base/heap.ts';
import { NO_TYPE, type TypeFilter } from '../../../jobs/placement/worker-types.ts';
import type { State } from '../../state/core/state.ts';
import { firstIn, lanePrefix, waitIdOfEntry } from '../../state/model/run-index.ts';
import type { WaitId } from '../../state/model/run-row.ts';
import { LAST } from '../../state/model/sorted-index.ts';
import { laneOfType } from '../../state/queue/lanes.ts';

interface Position {
  readonly type: string;
  readonly prefix: string;
  /** No unreserved wait of the lane sorts before this. `LAST` if it has none. */
  readonly order: string;
}

export class TypeLanes {
  readonly #state: State;
  readonly #uid: string;
  readonly #commonLane: string;
  /** By type. Includes the runs without a type, even if there are none. */
  readonly #positions = new Map<string, Position>();
  /** Also contains replaced positions, which are dropped when they reach the top or outnumber the others. */
  readonly #byOrder = new Heap<Position>((left, right) => left.order < right.order);

  constructor(state: State, uid: string, commonLane: string) {
    this.#state = state;
    this.#uid = uid;
    this.#commonLane = commonLane;
    this.add(NO_TYPE, '');
  }

  /** The number of types with waiting runs. */
  get size(): number {
    return this.#positions.size - 1;
  }

  /** Whether a run of one of these types is waiting. Ignores the runs without a type. */
  hasAny(types: ReadonlySet<string>): boolean {
    for (const type of this.#positions.keys()) if (type !== NO_TYPE && types.has(type)) return true;
    return false;
  }

  /** Takes note of an unreserved wait that does not sort before `order`. Returns true if its type is new. */
  add(type: string, order: string): boolean {
    const known = this.#positions.get(type);
    if (known === undefined || order < known.order)
      this.#set({ type, prefix: known?.prefix ?? lanePrefix(laneOfType(this.#commonLane, type)), order });
    return known === undefined;
  }

  delete(type: string): boolean {
    return type !== NO_TYPE && this.#positions.delete(type);
  }

  /** Returns the oldest unreserved wait that passes the filter, and whose type is not `held`. */
  first(filter: TypeFilter, isReserved: (wait: WaitId) => boolean, held?: ReadonlySet<string>): WaitId | undefined {
    for (let position = this.#earliest(filter, held); position !== undefined; position = this.#earliest(filter, held)) {
      const { prefix, order } = position;
      if (order === LAST) return undefined;
      let entry = firstIn(this.#state, this.#uid, prefix, prefix + order);
      while (entry !== undefined && isReserved(waitIdOfEntry(this.#uid, entry)))
        entry = firstIn(this.#state, this.#uid, prefix, `${entry}\0`);
      if (entry === prefix + order) return waitIdOfEntry(this.#uid, entry);
      this.#set({ ...position, order: entry?.slice(prefix.length) ?? LAST });
    }
    return undefined;
  }

  #earliest(filter: TypeFilter, held: ReadonlySet<string> | undefined): Position | undefined {
    let top = this.#byOrder.peek() as Position;
    for (; this.#positions.get(top.type) !== top; top = this.#byOrder.peek() as Position) this.#byOrder.pop();
    if (!held?.has(top.type) && (filter === undefined || filter.some((types) => types.has(top.type)))) return top;
    let earliest: Position | undefined;
    for (const types of filter ?? [this.#positions]) {
      for (const type of types.size < this.#positions.size ? types.keys() : this.#positions.keys()) {
        const position = this.#positions.get(type);
        if (position !== undefined && position.order < (earliest?.order ?? LAST) && types.has(type) && !held?.has(type))
          earliest = position;
      }
    }
    return earliest;
  }

  #set(position: Position): void {
    this.#positions.set(position.type, position);
    this.#byOrder.push(position);
    if (this.#byOrder.size <= 4 * this.#positions.size) return;
    this.#byOrder.clear();
    for (const current of this.#positions.values()) this.#byOrder.push(current);
  }
}
