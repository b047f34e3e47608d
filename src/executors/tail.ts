import type { Mask, MaskStream } from '../base/text/mask.ts';
import type { WorkProgress } from '../jobs/runs/progress.ts';
import type { OutputPart } from './executor.ts';

/** Chunks are merged beyond this count, so that many small writes do not cost one object each. */
const CHUNKS_MAX = 256;
const NEWLINE = 0x0a;
const NO_BYTES = Buffer.alloc(0);

/** The tail of an output: keeps its last `bytesMax` bytes and counts the total. Old data is dropped in chunks. */
export class Tail {
  readonly #bytesMax: number;
  #chunks: Uint8Array[] = [];
  #keptBytes = 0;
  #totalBytes = 0;
  progress: WorkProgress | null = null;
  readonly #masking: MaskStream | undefined;

  /** `mask` redacts secrets before anything is kept or counted. */
  constructor(bytesMax: number, mask?: Mask) {
    this.#bytesMax = bytesMax;
    this.#masking = mask?.stream();
  }

  /** Includes discarded bytes. */
  get totalBytes(): number {
    return this.#totalBytes;
  }

  get isMidLine(): boolean {
    return (this.#chunks.at(-1)?.at(-1) ?? NEWLINE) !== NEWLINE;
  }

  /** Keeps a reference: the caller must not change the bytes afterwards. */
  write(bytes: Uint8Array): void {
    this.#keep(this.#masking?.write(bytes) ?? bytes);
  }

  /** Flushes the bytes that were buffered because they might have been the start of a secret. */
  end(): this {
    if (this.#masking !== undefined) this.#keep(this.#masking.end());
    return this;
  }

  #keep(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#totalBytes += bytes.length;
    this.#chunks.push(bytes);
    this.#keptBytes += bytes.length;
    let dropped = 0;
    for (const chunk of this.#chunks) {
      if (this.#keptBytes - chunk.length < this.#bytesMax) break;
      this.#keptBytes -= chunk.length;
      dropped += 1;
    }
    if (dropped > 0) this.#chunks.splice(0, dropped);
    if (this.#chunks.length <= CHUNKS_MAX) return;
    const joined = this.read();
    this.#chunks = [joined];
    this.#keptBytes = joined.length;
  }

  /** Reads up to `bytesMax` bytes from offset `from`, or from the oldest kept byte if that is later. */
  readFrom(from: number, bytesMax: number): OutputPart {
    const oldest = this.#totalBytes - Math.min(this.#keptBytes, this.#bytesMax);
    const start = Math.min(Math.max(from, oldest), this.#totalBytes);
    const wanted: Uint8Array[] = [];
    let offset = this.#totalBytes - this.#keptBytes;
    for (const chunk of this.#chunks) {
      if (offset >= start + bytesMax) break;
      if (offset + chunk.length > start)
        wanted.push(chunk.subarray(Math.max(0, start - offset), start + bytesMax - offset));
      offset += chunk.length;
    }
    return { from: start, bytes: Buffer.concat(wanted), writtenBytes: this.#totalBytes };
  }

  /** Returns a copy of the kept bytes. */
  read(): Uint8Array {
    if (this.#keptBytes === 0) return NO_BYTES;
    const joined = Buffer.concat(this.#chunks);
    return joined.subarray(Math.max(0, joined.length - this.#bytesMax));
  }
}
