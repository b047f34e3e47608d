/**
 * Decides when the state on disk may be read. After a restart, the state lacks the log entries that are not yet known
 * to be committed, so recently saved jobs would appear lost until a leader confirms those entries.
 */
import type { ActorRef } from '../../actors/actor.ts';
import { type Clock, pauseOn } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import type { JobAnswer, StoredAnswer } from '../../scheduler/storage/flusher.ts';
import type { StateMessage } from '../../scheduler/storage/state-actor.ts';
import { awaitStored, readJob } from './await-stored.ts';
import type { DiskReader } from './disk-reader.ts';

export type JobToRun = Pick<JobView, 'job' | 'zone' | 'modifiedIndex'>;

export interface ReadableStateOptions {
  /** The state actor, which responds once everything applied is on disk. */
  readonly state: ActorRef<StateMessage, StoredAnswer>;
  readonly reader: DiskReader;
  readonly clock: Clock;
  /** False on a removed server that is still running. Its state is stale and will not be updated. */
  readonly isMember: () => boolean;
}

/** How long after start-up reads wait for a leader. Servers that start together elect one sooner. */
const START_MS = 5_000;
/** How long linearizable reads wait for an election, as writes do. Later reads of the same outage fail at once. */
const ELECTION_MS = 3_000;
const POLL_MS = 50;
const REMOVED = 'this server is no longer a cluster member, so its data is stale: ask another server';

export class ReadableState {
  readonly #options: ReadableStateOptions;
  readonly #startedMs: number;
  #isConfirmed = false;
  #confirming: Promise<number | undefined> | undefined;
  /** Every new leader appends an entry, so the applied index identifies an outage. */
  #outage: { readonly index: number; readonly untilMs: number } | undefined;

  constructor(options: ReadableStateOptions) {
    this.#options = options;
    this.#startedMs = options.clock.monotonic();
  }

  /** After start-up, waits until a leader has confirmed the state or `START_MS` has passed. */
  async started(): Promise<void> {
    this.mustBeMember();
    if (!this.#isConfirmed) await this.confirm();
  }

  mustBeMember(): void {
    if (!this.#options.isMember()) throw new CodedError('no-leader', REMOVED);
  }

  /** Waits until all applied entries, or all acknowledged ones if linearizable, are on disk. Returns the index. */
  async stored(isLinearizable: boolean): Promise<number> {
    this.mustBeMember();
    const { state, reader, clock } = this.#options;
    if (!isLinearizable && !this.#isConfirmed) {
      const index = await this.confirm();
      if (index !== undefined) return index;
    }
    const read = (): Promise<number> => awaitStored(state, reader, clock, isLinearizable);
    return isLinearizable ? this.#outlastElection(read) : read();
  }

  /** Reads a job from the state machine, without waiting for a flush. */
  async job(name: string, isLinearizable: boolean): Promise<JobAnswer> {
    this.mustBeMember();
    const read = (): Promise<JobAnswer> => readJob(this.#options.state, name, isLinearizable);
    return isLinearizable ? this.#outlastElection(read) : read();
  }

  /** Returns the confirmed index, or undefined if there is no leader. */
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
        if (!isNoLeader(error)) throw error;
        if (clock.monotonic() - this.#startedMs >= START_MS) return undefined;
        await pauseOn(clock, POLL_MS);
      }
    }
  }

  async #outlastElection<Value>(read: () => Promise<Value>): Promise<Value> {
    const { clock } = this.#options;
    let untilMs: number | undefined;
    for (;;) {
      try {
        return await read();
      } catch (error) {
        if (!isNoLeader(error)) throw error;
        untilMs ??= this.#electionDeadlineMs();
        if (clock.monotonic() >= untilMs) throw error;
        await pauseOn(clock, POLL_MS);
      }
    }
  }

  #electionDeadlineMs(): number {
    const { reader, clock } = this.#options;
    const index = reader.get(keys.meta)?.appliedIndex ?? 0;
    if (this.#outage?.index !== index) this.#outage = { index, untilMs: clock.monotonic() + ELECTION_MS };
    return this.#outage.untilMs;
  }
}

function isNoLeader(error: unknown): boolean {
  return error instanceof CodedError && error.code === 'no-leader';
}
