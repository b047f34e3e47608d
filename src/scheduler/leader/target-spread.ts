/** A run has one target per node that it runs on. Tracks their nodes, so that a retry never puts two on one node. */

import type { AttemptState } from '../../jobs/execution.ts';
import { partsOfRun } from '../../jobs/ids.ts';
import { runRow } from '../state/core/apply-context.ts';
import type { State } from '../state/core/state.ts';
import { keys } from '../state/model/row-keys.ts';
import { attemptOf, waitOf } from '../state/model/run-lookup.ts';
import type { Reservations } from './cache/reservations.ts';

interface Nodes {
  /** Target ordinal by node. */
  readonly taken: Map<string, number>;
  readonly untilMs: number;
}

/** Cache lifetime: a run with thousands of targets is too expensive to read for every freed slot. */
const CACHE_MS = 1_000;

export class TargetSpread {
  readonly #state: State;
  readonly #reservations: Reservations;
  readonly #cache = new Map<string, Nodes>();

  constructor(state: State, reservations: Reservations) {
    this.#state = state;
    this.#reservations = reservations;
  }

  hasSeveral(run: string): boolean {
    return this.#targets(run) > 1;
  }

  /** Returns a test for nodes used by the run's other targets, or null while one is being assigned. */
  taken(run: string, ordinal: number, nowMs: number): ((node: string) => boolean) | null {
    if (!this.hasSeveral(run)) return () => false;
    for (const [other, { untilMs }] of this.#cache) if (untilMs <= nowMs) this.#cache.delete(other);
    const taken = this.#cache.get(run)?.taken ?? this.#read(run);
    if (taken === null) return null;
    if (!this.#cache.has(run)) this.#cache.set(run, { taken, untilMs: nowMs + CACHE_MS });
    return (node) => (taken.get(node) ?? ordinal) !== ordinal;
  }

  take(run: string, ordinal: number, node: string): void {
    this.#cache.get(run)?.taken.set(node, ordinal);
  }

  #read(run: string): Map<string, number> | null {
    const taken = new Map<string, number>();
    const stored = runRow(this.#state, run);
    for (let ordinal = 0; ordinal < stored.targets; ordinal += 1) {
      if (this.#reservations.has(keys.wait(run, ordinal))) return null;
      let last: AttemptState | null = null;
      for (let attempt = 1; ; attempt += 1) {
        const row = attemptOf(this.#state, stored, ordinal, attempt);
        if (row === undefined) break;
        last = row.state;
        // A node that refused a target stays available; one that lost it may have done the work.
        if (last !== 'refused') taken.set(row.node, ordinal);
      }
      // A refused target may still be waiting for its node.
      const waiting = last === 'refused' ? waitOf(this.#state, stored, ordinal) : undefined;
      if (waiting !== undefined && waiting.node !== null) taken.set(waiting.node, ordinal);
    }
    return taken;
  }

  #targets(run: string): number {
    return this.#state.get(keys.run(...partsOfRun(run)))?.targets ?? 0;
  }
}
