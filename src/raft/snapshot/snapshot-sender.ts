import type { RaftDriver } from '../actor/driver.ts';
import { encodeTransfer, type SnapshotAnswer } from '../actor/wire.ts';
import type { SnapshotReader } from '../model/raft-protocol.ts';
import type { LogReset } from '../model/types.ts';

/** Streams a snapshot to one follower, one chunk at a time. Each chunk is resent until it is acknowledged. */
export class SnapshotSender {
  readonly #driver: RaftDriver;
  readonly #peer: string;
  readonly #term: number;
  readonly #transfer: number;
  readonly #onEnd: (index: number, isDone: boolean) => void;
  #reader: SnapshotReader | null = null;
  #position: LogReset | null = null;
  #offset = 0;
  #chunk: Uint8Array | null = null;
  #isLast = false;
  #isEnded = false;
  #ticksWithoutProgress = 0;

  /** `transfer` identifies this attempt. `onEnd` is called once, with index 0 if no snapshot could be opened. */
  constructor(driver: RaftDriver, peer: string, transfer: number, onEnd: (index: number, isDone: boolean) => void) {
    this.#driver = driver;
    this.#peer = peer;
    this.#term = driver.raft.state.term;
    this.#transfer = transfer;
    this.#onEnd = onEnd;
    driver.options.snapshotPort.open((error, reader) => driver.later(() => this.#opened(error, reader)));
  }

  /** The snapshot's index, or Infinity until it is known. */
  get index(): number {
    return this.#position?.point.index ?? Number.POSITIVE_INFINITY;
  }

  answer(answer: SnapshotAnswer): void {
    if (this.#isEnded || answer.transfer !== this.#transfer || this.#chunk === null) return;
    if (answer.outcome === 'done') this.#end(true);
    else if (answer.outcome === 'failed') this.#end(false);
    else if (answer.offset === this.#offset + this.#chunk.length && !this.#isLast) {
      this.#offset = answer.offset;
      this.#readNext();
    } else if (answer.offset < this.#offset) {
      // The follower has lost earlier chunks, for example in a restart.
      this.#end(false);
    }
  }

  tick(): void {
    this.#ticksWithoutProgress += 1;
    if (this.#ticksWithoutProgress > STALL_TIMEOUT_TICKS) this.#end(false);
    else if (this.#chunk !== null && this.#ticksWithoutProgress % RESEND_TICKS === 0) this.#sendChunk();
  }

  /** Stops without calling `onEnd`. */
  close(): void {
    this.#isEnded = true;
    this.#chunk = null;
    this.#reader?.close();
    this.#reader = null;
  }

  #opened(error: Error | null, reader: SnapshotReader | null): void {
    if (this.#isEnded || error !== null || reader === null) {
      reader?.close();
      this.#end(false);
      return;
    }
    this.#reader = reader;
    const { log } = this.#driver.raft.state;
    const { index } = reader.meta;
    // The log must contain the snapshot's last entry.
    if (!log.matches(reader.meta)) return this.#end(false);
    this.#position = { point: log.point(index), configuration: log.configurations.at(index) };
    this.#readNext();
  }

  #readNext(): void {
    this.#chunk = null;
    this.#ticksWithoutProgress = 0;
    this.#reader?.next((error, chunk) => this.#driver.later(() => this.#read(error, chunk)));
  }

  #read(error: Error | null, chunk: Uint8Array | null): void {
    if (this.#isEnded) return;
    if (error !== null) {
      this.#end(false);
      return;
    }
    // The end is an extra, empty chunk, so that each chunk can be sent without reading ahead.
    this.#isLast = chunk === null;
    this.#chunk = chunk ?? new Uint8Array(0);
    this.#sendChunk();
  }

  #sendChunk(): void {
    const [term, transfer] = [this.#term, this.#transfer];
    if (this.#position === null || this.#chunk === null) return;
    const [offset, isLast, data] = [this.#offset, this.#isLast, this.#chunk];
    const { point } = this.#position;
    const configuration = offset === 0 ? this.#position.configuration : null;
    const chunk = { type: 'snapshot-chunk', term, point, transfer, offset, isLast, configuration, data } as const;
    this.#driver.options.send(this.#peer, 'bulk', encodeTransfer(chunk));
  }

  #end(isDone: boolean): void {
    if (this.#isEnded) return;
    this.close();
    this.#onEnd(this.#position?.point.index ?? 0, isDone);
  }
}

const RESEND_TICKS = 3;
/** A transfer without progress for this long fails; the follower is then probed and gets a new one. */
const STALL_TIMEOUT_TICKS = 300;
