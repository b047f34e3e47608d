/** The leader's queue of read requests, which a quorum confirms in numbered rounds (see `reads.ts`). */
import { strict as assert } from 'node:assert';

export interface QueuedRead {
  readonly node: string;
  readonly id: number;
}

export interface ReadRound {
  readonly position: number;
  readonly index: number;
  readonly asks: readonly QueuedRead[];
}

export class ReadQueue {
  #position = 0;
  #queued: QueuedRead[] = [];
  #round: ReadRound | null = null;

  /** The number of the latest round. It never decreases while the process runs. */
  get position(): number {
    return this.#position;
  }

  get round(): ReadRound | null {
    return this.#round;
  }

  get isDue(): boolean {
    return this.#round === null && this.#queued.length > 0;
  }

  /** Returns false if the queue is full. Each request stands for a batch of reads from one server. */
  add(ask: QueuedRead): boolean {
    if (this.#queued.length >= QUEUED_READS_MAX) return false;
    this.#queued.push(ask);
    return true;
  }

  begin(index: number): void {
    assert(this.isDue);
    this.#position += 1;
    this.#round = { position: this.#position, index, asks: this.#queued };
    this.#queued = [];
  }

  /** Returns the round that a quorum at `position` completes, if any. */
  confirm(position: number): ReadRound | null {
    const round = this.#round;
    if (round === null || position < round.position) return null;
    this.#round = null;
    return round;
  }

  /** Removes and returns all unanswered requests, when leadership is lost. */
  takeAll(): readonly QueuedRead[] {
    if (this.#round === null && this.#queued.length === 0) return NO_READS;
    const asks = [...(this.#round?.asks ?? []), ...this.#queued];
    this.#round = null;
    this.#queued = [];
    return asks;
  }
}

const NO_READS: readonly QueuedRead[] = [];
const QUEUED_READS_MAX = 4_096;
