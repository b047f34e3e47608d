/** Slots reserved by in-flight proposals, by job uid, wait key or request scope. A key is not proposed twice. */
import type { Target } from '../state/command.ts';
import type { Roster } from './roster.ts';

export class Reservations {
  readonly #roster: Roster;
  readonly #held = new Map<string, { readonly targets: readonly Target[]; readonly sinceMs: number }>();

  constructor(roster: Roster) {
    this.#roster = roster;
  }

  has(about: string): boolean {
    return this.#held.has(about);
  }

  /** Returns the monotonic time of the reservation, or -Infinity if there is none. */
  sinceMs(about: string): number {
    return this.#held.get(about)?.sinceMs ?? Number.NEGATIVE_INFINITY;
  }

  hold(about: string, targets: readonly Target[], nowMs: number): void {
    this.release(about);
    this.#roster.reserve(targets);
    this.#held.set(about, { targets, sinceMs: nowMs });
  }

  release(about: string): void {
    const held = this.#held.get(about);
    if (held === undefined) return;
    this.#held.delete(about);
    this.#roster.release(held.targets);
  }

  /** A safety net for leaked reservations, which would keep a job from ever firing again. */
  releaseOlderThan(sinceMs: number): void {
    for (const [about, held] of this.#held) if (held.sinceMs < sinceMs) this.release(about);
  }

  clear(): void {
    this.#held.clear();
  }
}
