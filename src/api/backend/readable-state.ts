/**
 * When the rows on disk are fit to be read. After a start they lack what the log has beyond the last entry that this server knew to be
 * committed: jobs would seem to be lost until somebody leads and confirms the rest.
 */
import type { ActorRef } from '../../actors/actor.ts';
import { CodedError } from '../../base/errors.ts';
import { type Clock, pauseOn } from '../../base/time.ts';
import type { StateMessage } from '../../scheduler/storage/state-actor.ts';
import type { StoredAnswer } from '../../scheduler/storage/storing.ts';
import { awaitStored } from './await-stored.ts';
import type { DiskReader } from './disk-reader.ts';

export interface ReadableStateOptions {
  /** The state actor: answers reads once the disk has what is applied. */
  readonly state: ActorRef<StateMessage, StoredAnswer>;
  readonly reader: DiskReader;
  readonly clock: Clock;
  /** False on a server that was removed, until it stops: its state is old, and nobody mends that. */
  readonly isMember: () => boolean;
}

/** Servers that start together have a leader sooner. Later reads show what there is. */
const START_MS = 5_000;
const LOOK_MS = 50;
const REMOVED = 'the other servers do not count this one among them, so what it has is old: ask another server';

export class ReadableState {
  readonly #options: ReadableStateOptions;
  readonly #startedMs: number;
  #isConfirmed = false;
  #confirming: Promise<number | undefined> | undefined;

  constructor(options: ReadableStateOptions) {
    this.#options = options;
    this.#startedMs = options.clock.monotonic();
  }

  /** Waits as the first reads after a start do: until a leader has confirmed the state, or none has come in time. */
  async started(): Promise<void> {
    this.mustBeMember();
    if (!this.#isConfirmed) await this.confirm();
  }

  mustBeMember(): void {
    if (!this.#options.isMember()) throw new CodedError('no-leader', REMOVED);
  }

  /** Waits for all that this server has applied or, if linearizable, for all that was acknowledged anywhere. Gives its index. */
  async stored(isLinearizable: boolean): Promise<number> {
    this.mustBeMember();
    const { state, reader, clock } = this.#options;
    if (!isLinearizable && !this.#isConfirmed) {
      const index = await this.confirm();
      if (index !== undefined) return index;
    }
    return awaitStored(state, reader, clock, isLinearizable);
  }

  /** Gives the index of the newest state; undefined if nobody leads. */
  confirm(): Promise<number | undefined> {
    this.#confirming ??= this.#confirm().finally(() => {
      this.#confirming = undefined;
    });
    return this.#confirming;
  }

  async #confirm(): Promise<number | undefined> {
    const { state, reader, clock } = this.#options;
    for (;;) {
      try {
        const index = await awaitStored(state, reader, clock, true);
        this.#isConfirmed = true;
        return index;
      } catch (error) {
        if (!(error instanceof CodedError) || error.code !== 'no-leader') throw error;
        if (clock.monotonic() - this.#startedMs >= START_MS) return undefined;
        await pauseOn(clock, LOOK_MS);
      }
    }
  }
}
