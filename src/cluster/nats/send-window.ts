/**
 * Limits the bytes sent to a NATS server that it has not yet confirmed reading. Without a limit, the socket's buffer
 * would grow indefinitely while the server is stalled. Frames that do not fit are dropped.
 *
 * The sender periodically sets a mark (a ping), whose confirmation proves that all earlier bytes were read. At most one
 * mark is outstanding.
 */
export class SendWindow {
  readonly #bytesMax: number;
  readonly #markEveryBytes: number;
  #marked = 0;
  #unmarked = 0;

  constructor({ bytesMax, markEveryBytes }: { readonly bytesMax: number; readonly markEveryBytes: number }) {
    this.#bytesMax = bytesMax;
    this.#markEveryBytes = markEveryBytes;
  }

  /** Reserves space. Returns false if the window is full. */
  take(bytes: number): boolean {
    if (this.#marked + this.#unmarked + bytes > this.#bytesMax) return false;
    this.#unmarked += bytes;
    return true;
  }

  /** Returns true if the caller should send a ping now, and call `confirm` on the reply. */
  mark(): boolean {
    if (this.#marked > 0 || this.#unmarked < this.#markEveryBytes) return false;
    this.#marked = this.#unmarked;
    this.#unmarked = 0;
    return true;
  }

  confirm(): void {
    this.#marked = 0;
  }

  reset(): void {
    this.#marked = 0;
    this.#unmarked = 0;
  }
}
