/** Decides how far V8's old generation may grow between full collections. By default, it would grow fourfold. */
import type { Clock } from '../clock.ts';

export const HEAP_GROWTH_PERCENT = 50;
/** Payloads outlive the young generation. With the usual growth, they cause several full collections a second. */
const BUSY_GROWTH_PERCENT = 150;
/** Smaller writes have no payloads that matter. */
const WRITE_BYTES_MIN = 16 * 1024;
const WINDOW_MS = 10_000;
const BUSY_WINDOW_BYTES = 12 * 1024 * 1024;
/** A larger heap has enough headroom with the usual growth. */
const SMALL_HEAP_BYTES = 128 * 1024 * 1024;

export interface Heap {
  usedBytes(): number;
  setGrowth(percent: number): void;
}

/** Trades memory for throughput only while the Raft log grows quickly. */
export class HeapGrowth {
  readonly #clock: Clock;
  readonly #heap: Heap;
  #percent = HEAP_GROWTH_PERCENT;
  /** Null between windows, so that an idle server has no timer. */
  #windowBytes: number | null = null;

  constructor(clock: Clock, heap: Heap) {
    this.#clock = clock;
    this.#heap = heap;
  }

  onLogWrite(bytes: number): void {
    if (bytes < WRITE_BYTES_MIN) return;
    if (this.#windowBytes === null) this.#startWindow();
    const before = this.#windowBytes ?? 0;
    this.#windowBytes = before + bytes;
    if (before < BUSY_WINDOW_BYTES && this.#windowBytes >= BUSY_WINDOW_BYTES)
      this.#set(this.#heap.usedBytes() < SMALL_HEAP_BYTES ? BUSY_GROWTH_PERCENT : HEAP_GROWTH_PERCENT);
  }

  #startWindow(): void {
    this.#windowBytes = 0;
    this.#clock.after(WINDOW_MS, () => this.#endWindow());
  }

  #endWindow(): void {
    const wasBusy = (this.#windowBytes ?? 0) >= BUSY_WINDOW_BYTES;
    this.#windowBytes = null;
    if (wasBusy) this.#startWindow();
    else this.#set(HEAP_GROWTH_PERCENT);
  }

  #set(percent: number): void {
    if (percent !== this.#percent) this.#heap.setGrowth(percent);
    this.#percent = percent;
  }
}
