import type { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { unfinishedBytes } from '../../base/text/decode.ts';
import type { Mask, MaskStream } from '../../base/text/mask.ts';
import type { WorkProgress } from '../../jobs/runs/progress.ts';
import type { OutputPart } from '../executor.ts';
import type { KeptOutput } from '../hosts/host-protocol.ts';
import type { OutputBudget } from '../hosts/system-output-budget.ts';
import { changesWithin, type StreamName, Streams } from '../streams.ts';
import { Tail } from '../tail.ts';
import { OutputFiles } from './system-output-files.ts';

export interface RunOutputOptions {
  readonly outputBytesMax: number;
  readonly kept: KeptOutput | null;
  /** The disk budget shared by all runs. */
  readonly budget: OutputBudget;
  /** Redacts secrets before anything is kept. */
  readonly mask?: Mask;
}

/** A stalled disk must not prevent a run from ending. */
const CLOSE_MS = 2_000;

/** An attempt's output: the tail in memory, plus files if the job keeps more output or splits its streams. */
export class RunOutput {
  readonly tail: Tail;
  readonly #keptBytesMax: number;
  readonly #files: OutputFiles | null;
  readonly #streams = new Streams();
  /** Each stream's incomplete UTF-8 sequence, buffered so that streams interleave only at character boundaries. */
  readonly #partial = new Map<StreamName, Uint8Array>();
  readonly #mask: Mask | undefined;
  readonly #masking = new Map<StreamName, MaskStream | undefined>();

  constructor({ outputBytesMax, kept, budget, mask }: RunOutputOptions) {
    this.#mask = mask;
    this.tail = new Tail(outputBytesMax);
    this.#keptBytesMax = kept?.bytesMax ?? outputBytesMax;
    this.#files = kept === null ? null : new OutputFiles(kept.directory, kept.bytesMax, budget);
  }

  get progress(): WorkProgress | null {
    return this.tail.progress;
  }

  get totalBytes(): number {
    return this.tail.totalBytes;
  }

  write(bytes: Uint8Array, stream: StreamName = 'both'): void {
    if (!this.#masking.has(stream)) this.#masking.set(stream, this.#mask?.stream());
    this.#take(this.#masking.get(stream)?.write(bytes) ?? bytes, stream);
  }

  #take(bytes: Uint8Array, stream: StreamName): void {
    if (stream === 'both') return this.#add(bytes, stream);
    const partial = this.#partial.get(stream);
    const all = partial === undefined ? bytes : Buffer.concat([partial, bytes]);
    const whole = all.length - unfinishedBytes(all);
    this.#partial.set(stream, all.subarray(whole));
    this.#add(all.subarray(0, whole), stream);
  }

  async readFrom(from: number, bytesMax: number): Promise<OutputPart> {
    const part = this.tail.readFrom(from, bytesMax);
    const writtenBytes = this.totalBytes;
    const oldest = Math.max(from, writtenBytes - this.#keptBytesMax);
    const older = part.from > oldest ? await this.#files?.read(oldest, bytesMax) : undefined;
    const { from: start, bytes } = older && older.from < part.from ? older : part;
    const streams = changesWithin(this.#streams.changes, start, start + bytes.length);
    return { from: start, bytes, writtenBytes, ...(streams.length === 0 ? {} : { streams }) };
  }

  end(): Tail {
    for (const [stream, masking] of this.#masking) if (masking !== undefined) this.#take(masking.end(), stream);
    this.#masking.clear();
    for (const [stream, partial] of this.#partial) this.#add(partial, stream);
    this.#partial.clear();
    return this.tail;
  }

  /** Calls `closed` once the files are readable by others, or immediately if there are none. */
  close(closed: () => void): void {
    if (this.#files === null) return closed();
    const { changes } = this.#streams;
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<void>((resolve) => {
      timer = setTimeout(resolve, CLOSE_MS);
    });
    void Promise.race([this.#files.close({ writtenBytes: this.totalBytes, changes }), late]).finally(() => {
      clearTimeout(timer);
      closed();
    });
  }

  #add(bytes: Uint8Array, stream: StreamName): void {
    if (bytes.length === 0) return;
    const from = this.totalBytes;
    this.tail.write(bytes);
    this.#files?.write({ from, bytes });
    if (stream !== 'both' || this.#streams.changes.length > 0) this.#streams.wrote(from, stream);
  }
}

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
