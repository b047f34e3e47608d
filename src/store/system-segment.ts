/** Reads and appends to a segment, which is one numbered file of the append-only journal. */
import { constants, readSync, write } from 'node:fs';
import { type FileHandle, open, readdir, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { RowLocation } from './segment-index.ts';
import { encodeSegmentHeader } from './segment-record.ts';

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
    if ((await file.stat()).size > size) {
      await file.truncate(size);
      await file.datasync();
    }
    return new SystemSegment(number, path, file, size);
  }

  get size(): number {
    return this.#size;
  }

  /** Resolves once the bytes are durable. O_DSYNC needs one thread pool task, where write and sync would need two. */
  append(bytes: Buffer): Promise<void> {
    // `FileHandle.write` would use 50% more CPU.
    return new Promise((resolve, reject) => {
      write(this.#file.fd, bytes, 0, bytes.length, this.#size, (error, bytesWritten) => {
        if (error !== null) return reject(error);
        if (bytesWritten !== bytes.length) {
          return reject(new Error(`only ${bytesWritten} of ${bytes.length} bytes were written`));
        }
        this.#size += bytes.length;
        resolve();
      });
    });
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
  close(): Promise<void> {
    return this.#file.close();
  }

  #verified({ offset, length, crc }: RowLocation, bytes: Buffer, bytesRead: number): Buffer {
    if (bytesRead === length && crc32(bytes) === crc) return bytes;
    throw new Error(`${this.#path} was changed in bytes ${offset} to ${offset + length}`);
  }
}

const WRITE_FLAGS = constants.O_RDWR | constants.O_DSYNC;
const SEGMENT_NAME = /^[0-9]{10}\.segment$/;
