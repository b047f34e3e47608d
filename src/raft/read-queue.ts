/** The leader's queue of read requests, which a quorum confirms in numbered rounds (see `reads.ts`). */
import { strict as assert } from 'node:assert';

export interface ReadAsk {
  readonly node: string;
  readonly id: number;
}

export interface ReadRound {
  readonly position: number;
  readonly index: number;
  readonly asks: readonly ReadAsk[];
}

export class ReadQueue {
  #position = 0;
  #gathering: ReadAsk[] = [];
  #round: ReadRound | null = null;

  /** The number of the latest round. It never decreases while the process runs. */
  get position(): number {
    return this.#position;
  }

  get round(): ReadRound | null {
    return this.#round;
  }

  /** True if requests are waiting and no round is in progress. */
  get isDue(): boolean {
    return this.#round === null && this.#gathering.length > 0;
  }

  /** Returns false if the queue is full. Each request stands for a batch of reads from one server. */
  add(ask: ReadAsk): boolean {
    if (this.#gathering.length >= ASKS_MAX) return false;
    this.#gathering.push(ask);
    return true;
  }

  begin(index: number): void {
    assert(this.isDue);
    this.#position += 1;
    this.#round = { position: this.#position, index, asks: this.#gathering };
    this.#gathering = [];
  }

  /** Returns the round that a quorum at `position` completes, if any. */
  confirm(position: number): ReadRound | null {
    const round = this.#round;
    if (round === null || position < round.position) return null;
    this.#round = null;
    return round;
  }

  /** Removes and returns all unanswered requests, when leadership is lost. */
  takeAll(): readonly ReadAsk[] {
    if (this.#round === null && this.#gathering.length === 0) return NO_ASKS;
    const asks = [...(this.#round?.asks ?? []), ...this.#gathering];
    this.#round = null;
    this.#gathering = [];
    return asks;
  }
}

const NO_ASKS: readonly ReadAsk[] = [];
const ASKS_MAX = 4_096;
