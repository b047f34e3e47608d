/**
 * Decompresses stored payloads on the thread pool, so that a large payload does not hold up the API. The attempt keeps
 * waiting meanwhile, and can still be cancelled or refused.
 */
import { packedBytes } from '../jobs/runs/stored-payload.ts';
import type { OrderedPayload } from './ordered-payload.ts';

/** Each chunk costs a round trip to the thread pool. */
const OPTIONS = { chunkSize: 256 * 1024 };

export type Gunzip = (
  packed: Buffer,
  options: typeof OPTIONS,
  done: (error: Error | null, bytes: Buffer) => void,
) => void;

export class PayloadUnpacker {
  readonly #gunzip: Gunzip;
  readonly #states = new WeakMap<OrderedPayload, Buffer | 'unpacking' | 'damaged'>();

  constructor(gunzip: Gunzip) {
    this.#gunzip = gunzip;
  }

  /**
   * Returns true once the attempt can start. The first call starts unpacking, and its `onReady` is called afterwards.
   * To bound memory, call this only for attempts that have a free slot.
   */
  prepare(payload: OrderedPayload, onReady: () => void): boolean {
    if (!this.#states.has(payload)) {
      this.#states.set(payload, 'unpacking');
      this.#gunzip(packedBytes(payload.parts), OPTIONS, (error, bytes) => {
        this.#states.set(payload, error === null ? bytes : 'damaged');
        onReady();
      });
    }
    return this.#states.get(payload) !== 'unpacking';
  }

  /** Returns the unpacked bytes, if there are any, and releases them. */
  take(payload: OrderedPayload): Buffer | undefined {
    const state = this.#states.get(payload);
    this.#states.delete(payload);
    return typeof state === 'string' ? undefined : state;
  }
}
