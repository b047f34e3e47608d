/**
 * What computing costs, in virtual time: for each row of the state that a server changes its thread stands still for a moment, and for
 * one that it reads a tenth of that. So a costly entry delays heartbeats on each server that applies it, and in the end another server is elected.
 *
 * And the rule that keeps entries cheap (I24): an entry looks at a few rows for each thing that the entry does, however many attempts a
 * run has had and however many children wait for it, and does so many things at most.
 */
import type { Entry } from '../../src/raft/model/raft-protocol.ts';
import { State } from '../../src/scheduler/state/core/state.ts';
import type { StateEvent } from '../../src/scheduler/state/model/event.ts';
import type { StateRow } from '../../src/scheduler/state/model/rows.ts';
import type { SimNode } from './sim-node.ts';
import { check } from './violation.ts';
import type { World } from './world.ts';

/** Of a row that changes: it is encoded and hashed. Most of those that are read were read before. */
const SHARES = { get: 0.1, has: 0.1, put: 1, create: 1, replace: 1, delete: 1, removeUnread: 1 } as const;

/** Hears of each row that a state looks at or changes. */
type Watcher = (what: keyof typeof SHARES, key: string, row?: StateRow | null) => void;

/** By state. States without one are those of the checks. */
const WATCHERS = new WeakMap<State, Watcher>();

// Methods of each state's own would keep all code that uses states from being optimised.
for (const what of Object.keys(SHARES) as (keyof typeof SHARES)[]) {
  const method = State.prototype[what] as (this: State, key: string, row?: StateRow) => unknown;
  const watched = function (this: State, key: string, row?: StateRow): unknown {
    WATCHERS.get(this)?.(what, key, row);
    return method.call(this, key, row);
  };
  Object.assign(State.prototype, { [what]: watched });
}

/** Rows that the entry with this index has looked at or changed. */
interface Rows {
  index: number;
  count: number;
  deleted: number;
  /** The keys of the steps that it has changed. A step may be decided without any event. */
  readonly steps: Set<string>;
}

export class Costs {
  readonly #world: World;
  /** Of the entry that each state applies right now, or has applied last. */
  readonly #rows = new WeakMap<State, Rows>();
  #isFree = false;

  constructor(world: World) {
    this.#world = world;
  }

  /** What the world reads by itself takes no time. */
  free(run: () => void): void {
    this.#isFree = true;
    run();
    this.#isFree = false;
  }

  /** After each entry; the first of each life of a server is not counted. */
  applied(node: SimNode, state: State, { index, data }: Entry, events: readonly StateEvent[]): void {
    const rows = this.#rows.get(state);
    if (rows === undefined) return this.#watch(node, state);
    if (rows.index !== index) return;
    const things = events.length + rows.steps.size + data.length / BYTES_PER_THING;
    const rowsMax = Math.min(ROWS_MAX, ROWS_MIN + ROWS_PER_THING * things + ROWS_PER_DELETED * rows.deleted);
    check(
      rows.count <= rowsMax,
      () => `${node.name}: entry ${index} looks at ${rows.count} rows, for ${events.length} events: at most ${rowsMax}`,
    );
  }

  #watch(node: SimNode, state: State): void {
    const rows: Rows = { index: 0, count: 0, deleted: 0, steps: new Set() };
    this.#rows.set(state, rows);
    WATCHERS.set(state, (what, key, row) => {
      if (this.#isFree) return;
      const { appliedIndex } = state.meta;
      if (rows.index !== appliedIndex) {
        rows.index = appliedIndex;
        rows.count = 0;
        rows.deleted = 0;
        rows.steps.clear();
      }
      rows.count += 1;
      if (what === 'delete' || what === 'removeUnread' || row === null) rows.deleted += 1;
      if (row?.type === 'step') rows.steps.add(key);
      node.compute(SHARES[what] * this.#world.plan.rowMs);
    });
  }
}

const ROWS_MIN = 300;
const ROWS_PER_THING = 30;
/** Old runs go some hundred rows at a time. */
const ROWS_PER_DELETED = 4;
const ROWS_MAX = 10_000;
/** An entry may do much and tell nobody. */
const BYTES_PER_THING = 200;
