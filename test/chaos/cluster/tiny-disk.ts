/** A small disk that can be filled to its last block. */
import { mkdir, open, rm, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { command } from './machine.ts';

export class TinyDisk {
  readonly directory: string;

  private constructor(directory: string) {
    this.directory = directory;
  }

  static async mount(directory: string, size: string): Promise<TinyDisk> {
    await mkdir(directory, { recursive: true });
    await command('mount', '-t', 'tmpfs', '-o', `size=${size}`, 'tmpfs', directory);
    return new TinyDisk(directory);
  }

  async fill(): Promise<void> {
    const file = await open(this.#filler, 'w');
    try {
      for (let bytes = 1 << 20; bytes >= 1; bytes >>= 1) {
        const block = Buffer.alloc(bytes);
        while (await write(file, block));
      }
    } finally {
      await file.close();
    }
  }

  /** Resizes the disk so that this much is free. */
  async leaveFree(mib: number): Promise<void> {
    const { blocks, bfree, bsize } = await statfs(this.directory);
    await command(
      'mount',
      '-o',
      `remount,size=${(blocks - bfree) * bsize + Math.round(mib * 2 ** 20)}`,
      this.directory,
    );
  }

  async free(): Promise<void> {
    await rm(this.#filler, { force: true });
  }

  /** Discards the disk's contents. */
  async unmount(): Promise<void> {
    await command('umount', this.directory);
  }

  get #filler(): string {
    return join(this.directory, 'filler');
  }
}

/** Returns false if the disk is full. A short write fills the remaining space. */
async function write(file: Awaited<ReturnType<typeof open>>, block: Buffer): Promise<boolean> {
  try {
    const { bytesWritten } = await file.write(block);
    return bytesWritten > 0;
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOSPC') return false;
    throw error;
  }
}
