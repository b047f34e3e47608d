/** Reads and appends to a segment, which is one numbered file of the append-only journal. */
import { constants, readSync, write } from 'node:fs';
import { type FileHandle, open, readdir, statfs, unlink } from 'node:fs/promises';
import { constants as osConstants } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { RowLocation } from './segment-index.ts';
import { END_MARK_BYTES, encodeSegmentHeader, SEALED_MARK } from './segment-record.ts';

export async function segmentNumbers(directory: string): Promise<number[]> {
  const names = await readdir(directory);
  return names
    .filter((name) => SEGMENT_NAME.test(name))
    .map((name) => Number.parseInt(name, 10))
    .sort((left, right) => left - right);
}

export function segmentPath(directory: string, number: number): string {
  return join(directory, `${number.toString().padStart(10, '0')}.segment`);
}

export class SystemSegment {
  readonly number: number;
  readonly #path: string;
  readonly #file: FileHandle;
  #size: number;
  /** Zeros are not written again until the records pass this offset, even if they did not fit on the disk. */
  #filledTo = 0;

  private constructor(number: number, path: string, file: FileHandle, size: number) {
    this.number = number;
    this.#path = path;
    this.#file = file;
    this.#size = size;
  }

  /** Creates the file, or overwrites one that a crash left incomplete. The caller must sync the directory. */
  static async create(directory: string, number: number): Promise<SystemSegment> {
    const path = segmentPath(directory, number);
    const file = await open(path, WRITE_FLAGS | constants.O_CREAT | constants.O_TRUNC, 0o600);
    const segment = new SystemSegment(number, path, file, 0);
    await segment.append(encodeSegmentHeader(number));
    return segment;
  }

  /** Truncates the file to `size`; anything beyond was never acknowledged. */
  static async open(directory: string, number: number, size: number): Promise<SystemSegment> {
    const path = segmentPath(directory, number);
    const file = await open(path, WRITE_FLAGS);
    if ((await file.stat()).size > size) await file.truncate(size);
    // After a kill, the last write or an earlier truncation may still be only in the page cache.
    await file.datasync();
    return new SystemSegment(number, path, file, size);
  }

  /** Excludes the zeros after the last record. */
  get size(): number {
    return this.#size;
  }

  /**
   * Resolves once the bytes are durable. If they pass the filled part of the file, zeros are written after them up to
   * `fillTo`. Overwriting those takes one flush, where extending the file takes two.
   */
  async append(bytes: Buffer, fillTo = 0): Promise<void> {
    const end = this.#size + bytes.length;
    const isWritten = end > this.#filledTo && fillTo > end && (await this.#writeWithZeros(bytes, fillTo));
    if (!isWritten) await this.#write(bytes, this.#size);
    this.#size = end;
  }

  /** Marks the record that ends at `end` as completely on disk. */
  seal(end: number): Promise<void> {
    return this.#write(SEALED_MARK, end - END_MARK_BYTES);
  }

  async read(location: RowLocation): Promise<Buffer> {
    const { length, offset } = location;
    const { buffer, bytesRead } = await this.#file.read(Buffer.allocUnsafe(length), 0, length, offset);
    return this.#verified(location, buffer, bytesRead);
  }

  readNow(location: RowLocation): Buffer {
    const bytes = Buffer.allocUnsafe(location.length);
    return this.#verified(location, bytes, readSync(this.#file.fd, bytes, 0, location.length, location.offset));
  }

  /** Quick, because the file is open. `close` then frees its blocks, which takes tens of milliseconds. */
  unlink(): Promise<void> {
    return unlink(this.#path);
  }

  /** Waits for pending reads. */
  async close(): Promise<void> {
    if (this.#filledTo > this.#size) await this.#removeZeros();
    await this.#file.close();
  }

  /** Returns false if space is short, since the zeros must not take it from other files. A quota shows only in the write. */
  async #writeWithZeros(bytes: Buffer, fillTo: number): Promise<boolean> {
    this.#filledTo = fillTo;
    const space = await statfs(this.#path).catch(() => undefined);
    if (space === undefined || space.bavail * space.bsize < FREE_BYTES_MIN) return false;
    try {
      await this.#write(Buffer.concat([bytes], fillTo - this.#size), this.#size);
      return true;
    } catch (error) {
      if (!isOutOfSpace(error)) throw error;
      await this.#removeZeros();
      return false;
    }
  }

  /** A failure is harmless: zeros may follow the last record, and opening removes them. */
  #removeZeros(): Promise<void> {
    return this.#file.truncate(this.#size).catch(() => {});
  }

  /** O_DSYNC needs one thread pool task, where write and sync would need two. */
  #write(bytes: Buffer, offset: number): Promise<void> {
    // `FileHandle.write` would use 50% more CPU.
    return new Promise((resolve, reject) => {
      write(this.#file.fd, bytes, 0, bytes.length, offset, (error, bytesWritten) => {
        if (error !== null) reject(error);
        else if (bytesWritten === bytes.length) resolve();
        else reject(new ShortWrite(`only ${bytesWritten} of ${bytes.length} bytes were written`));
      });
    });
  }

  #verified({ offset, length, crc }: RowLocation, bytes: Buffer, bytesRead: number): Buffer {
    if (bytesRead === length && crc32(bytes) === crc) return bytes;
    throw new Error(`${this.#path} was changed in bytes ${offset} to ${offset + length}`);
  }
}

class ShortWrite extends Error {}

/** Compares numbers, because Node has no code for EDQUOT. */
function isOutOfSpace(error: unknown): boolean {
  const { ENOSPC, EDQUOT, EFBIG } = osConstants.errno;
  const { errno = 0 } = error as NodeJS.ErrnoException;
  return error instanceof ShortWrite || [ENOSPC, EDQUOT, EFBIG].includes(-errno);
}

const FREE_BYTES_MIN = 64 * 1024 * 1024;
const WRITE_FLAGS = constants.O_RDWR | constants.O_DSYNC;
const SEGMENT_NAME = /^[0-9]{10}\.segment$/;
