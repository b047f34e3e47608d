/**
 * Stores output that is too long for memory in a per-attempt directory on the node. Each file holds a contiguous
 * range and is named after its first byte offset; data that could not be written leaves a gap between files. The file
 * `end` records the totals once the output is complete.
 */

import { type FileHandle, mkdir, open, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { asSelf } from '../../base/process/system-job-users.ts';
import type { OutputBudget } from '../hosts/system-output-budget.ts';
import type { StreamChange } from '../streams.ts';

export interface Piece {
  readonly from: number;
  readonly bytes: Uint8Array;
}

export interface OutputEnd {
  readonly writtenBytes: number;
  /** Data before this offset is past retention and remains only because files are deleted whole. */
  readonly keptFrom: number;
  readonly changes: readonly StreamChange[];
}

/** The retained output is spread over this many files, plus the one that is deleted next. */
const FILES = 16;
/** Target size of one write. */
const WRITE_BYTES = 1024 * 1024;
/** Limit on the write buffer. Output that arrives while it is full is not written to files. */
const WAITING_BYTES_MAX = 8 * 1024 * 1024;
/** Memory overhead per buffered piece. */
const PIECE_BYTES = 64;
const END = 'end';

export class OutputFiles {
  readonly #directory: string;
  readonly #bytesMax: number;
  readonly #budget: OutputBudget;
  /** Oldest first. */
  readonly #files: { readonly start: number; bytes: number }[] = [];
  #file: FileHandle | null = null;
  /** End offset of the newest file. */
  #end = 0;
  #waiting: Piece[] = [];
  #waitingBytes = 0;
  #writing: Promise<void> | null = null;
  /** Set after a disk error; later output is dropped. */
  #isBroken = false;

  constructor(directory: string, bytesMax: number, budget: OutputBudget) {
    this.#directory = directory;
    this.#bytesMax = bytesMax;
    this.#budget = budget;
  }

  write(piece: Piece): void {
    if (this.#isBroken || this.#waitingBytes >= WAITING_BYTES_MAX) return;
    this.#waiting.push(piece);
    this.#waitingBytes += piece.bytes.length + PIECE_BYTES;
    this.#writing ??= this.#write().finally(() => {
      this.#writing = null;
    });
  }

  /** Reads from `from`, or from the next stored offset after it. Returns null if there is none. */
  async read(from: number, bytesMax: number): Promise<Piece | null> {
    const waiting = this.#waiting.find((piece) => piece.from <= from && piece.from + piece.bytes.length > from);
    if (waiting === undefined) return readPiece(this.#directory, from, bytesMax);
    return { from, bytes: waiting.bytes.subarray(from - waiting.from, from - waiting.from + bytesMax) };
  }

  async close({ writtenBytes, changes }: Omit<OutputEnd, 'keptFrom'>): Promise<void> {
    while (this.#writing !== null) await this.#writing;
    // Some file systems report write errors only on close. That data is lost.
    await this.#file?.close().catch(() => {});
    for (const { bytes } of this.#files) this.#budget.giveBack(bytes);
    if (this.#files.length === 0) return;
    const end: OutputEnd = { writtenBytes, keptFrom: Math.max(0, writtenBytes - this.#bytesMax), changes };
    await asSelf(() => writeFile(join(this.#directory, END), JSON.stringify(end), { mode: 0o600 })).catch(() => {});
  }

  async #write(): Promise<void> {
    try {
      while (this.#waiting.length > 0) {
        const hasDiskSpace = await this.#budget.isLeft();
        const pieces = this.#nextPieces();
        const bytes = Buffer.concat(pieces.map((piece) => piece.bytes));
        // Without disk space the pieces are dropped, but later ones may be stored again.
        if (hasDiskSpace) await this.#append(pieces[0]?.from ?? 0, bytes);
        // Removed only now so that readers can find them during the write.
        this.#waiting.splice(0, pieces.length);
        this.#waitingBytes -= bytes.length + PIECE_BYTES * pieces.length;
      }
    } catch {
      this.#isBroken = true;
      this.#waiting = [];
    }
  }

  /** Returns the next contiguous pieces. */
  #nextPieces(): readonly Piece[] {
    const pieces: Piece[] = [];
    let end = this.#waiting[0]?.from ?? 0;
    const begin = end;
    for (const piece of this.#waiting) {
      if (piece.from !== end || end - begin >= WRITE_BYTES) break;
      pieces.push(piece);
      end += piece.bytes.length;
    }
    return pieces;
  }

  async #append(from: number, bytes: Uint8Array): Promise<void> {
    const isFull = this.#end - (this.#files.at(-1)?.start ?? 0) >= this.#bytesMax / FILES;
    if (this.#file === null || isFull || from !== this.#end) await this.#rotate(from);
    const newest = this.#files.at(-1);
    if (newest !== undefined) newest.bytes += bytes.length;
    this.#budget.take(bytes.length);
    await this.#file?.appendFile(bytes);
    this.#end = from + bytes.length;
  }

  async #rotate(from: number): Promise<void> {
    if (this.#file === null) await asSelf(() => mkdir(this.#directory, { recursive: true, mode: 0o700 }));
    await this.#file?.close();
    this.#file = await asSelf(() => open(join(this.#directory, nameOf(from)), 'a', 0o600));
    this.#files.push({ start: from, bytes: 0 });
    const firstKept = this.#files.findLastIndex(({ start }) => start <= from - this.#bytesMax);
    for (const { start, bytes } of this.#files.splice(0, Math.max(0, firstKept))) {
      this.#budget.giveBack(bytes);
      await asSelf(() => rm(join(this.#directory, nameOf(start)), { force: true }));
    }
  }
}

/** Returns null if there is no data at or after `from`. */
export async function readPiece(directory: string, from: number, bytesMax: number): Promise<Piece | null> {
  const starts = await startsIn(directory);
  const last = starts.findLastIndex((start) => start <= from);
  for (const start of starts.slice(Math.max(0, last))) {
    const offset = Math.max(from, start);
    const bytes = await readBytes(join(directory, nameOf(start)), offset - start, bytesMax).catch(() => null);
    // Null: the file was just rotated out or is unreadable, so skip it.
    if (bytes !== null && bytes.length > 0) return { from: offset, bytes };
  }
  return null;
}

async function readBytes(path: string, from: number, bytesMax: number): Promise<Uint8Array> {
  const file = await asSelf(() => open(path));
  try {
    const { bytesRead, buffer } = await file.read(Buffer.alloc(bytesMax), 0, bytesMax, from);
    return buffer.subarray(0, bytesRead);
  } finally {
    await file.close();
  }
}

/** Returns undefined if the node died before the output ended, or the file was not fully written. */
export async function readEnd(directory: string): Promise<OutputEnd | undefined> {
  try {
    return JSON.parse(await readFile(join(directory, END), 'utf8')) as OutputEnd;
  } catch {
    return undefined;
  }
}

async function startsIn(directory: string): Promise<readonly number[]> {
  const names = await asSelf(() => readdir(directory)).catch(() => []);
  return names
    .filter((name) => name !== END)
    .map(Number)
    .toSorted((left, right) => left - right);
}

function nameOf(start: number): string {
  return String(start).padStart(15, '0');
}
