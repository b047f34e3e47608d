/** Slots reserved by in-flight proposals, keyed by job, waiting run or request. A held key is not proposed again. */
import type { Target } from '../../state/model/command.ts';
import type { Roster } from './roster.ts';

interface Reservation {
  readonly targets: readonly Target[];
  readonly sinceMs: number;
  readonly offeredTo: string | undefined;
}

export class Reservations {
  readonly #roster: Roster;
  readonly #reservations = new Map<string, Reservation>();

  constructor(roster: Roster) {
    this.#roster = roster;
  }

  has(key: string): boolean {
    return this.#reservations.has(key);
  }

  /** Returns the monotonic time of the reservation, or -Infinity if there is none. */
  sinceMs(key: string): number {
    return this.#reservations.get(key)?.sinceMs ?? Number.NEGATIVE_INFINITY;
  }

  hold(key: string, targets: readonly Target[], nowMs: number, offeredTo?: string): void {
    this.release(key);
    this.#roster.reserve(targets, offeredTo);
    this.#reservations.set(key, { targets, sinceMs: nowMs, offeredTo });
  }

  release(key: string): void {
    const reservation = this.#reservations.get(key);
    if (reservation === undefined) return;
    this.#reservations.delete(key);
    this.#roster.release(reservation.targets, reservation.offeredTo);
  }

  /** A safety net for leaked reservations, which would keep a job from ever firing again. Returns their keys. */
  releaseOlderThan(sinceMs: number): readonly string[] {
    const leaked = [...this.#reservations.keys()].filter((key) => this.sinceMs(key) < sinceMs);
    for (const key of leaked) this.release(key);
    return leaked;
  }

  clear(): void {
    this.#reservations.clear();
  }
}

export function offerKey(id: number): string {
  return `offer ${id}`;
}
