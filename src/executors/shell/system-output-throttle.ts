import type { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';

const WINDOW_MS = 20;
/** Turns of the event loop: the rest of the current one, one to read a pipe's contents, and one to see its end. */
const DRAIN_TURNS = 3;

/**
 * Limits the combined output rate of all children to `bytesPerSecond`, so that reading it takes a bounded share of a
 * core. Children that write faster block on their full pipes.
 */
export class OutputThrottle {
  readonly #windowBytes: number;
  #leftBytes: number;
  readonly #paused = new Set<Readable>();
  readonly #draining = new WeakSet<Readable>();
  #timer: NodeJS.Timeout | null = null;

  constructor(bytesPerSecond: number) {
    this.#windowBytes = Math.max(1, Math.floor((bytesPerSecond * WINDOW_MS) / 1_000));
    this.#leftBytes = this.#windowBytes;
  }

  /** Calls `ended` when the stream closes, for any reason. */
  attach(stream: Readable, write: (bytes: Uint8Array) => void, ended: () => void): void {
    stream.on('data', (bytes: Uint8Array) => {
      write(bytes);
      this.#leftBytes -= bytes.length;
      this.#timer ??= setTimeout(() => this.#nextWindow(), WINDOW_MS);
      if (this.#leftBytes > 0 || this.#draining.has(stream)) return;
      stream.pause();
      this.#paused.add(stream);
    });
    // A broken pipe just ends the output; earlier data is kept.
    stream.on('error', () => {});
    stream.on('close', () => {
      this.#paused.delete(stream);
      ended();
    });
  }

  /** Reads what is already in these pipes, regardless of the rate. The caller must then close them or hand them over. */
  async drain(streams: readonly Readable[]): Promise<void> {
    for (const stream of streams) this.#draining.add(stream.resume());
    for (let turn = 0; turn < DRAIN_TURNS; turn += 1) await nextTurn();
  }

  #nextWindow(): void {
    this.#timer = null;
    this.#leftBytes = this.#windowBytes;
    const paused = [...this.#paused];
    this.#paused.clear();
    for (const stream of paused) stream.resume();
  }
}
