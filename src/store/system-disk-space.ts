import { execFile } from 'node:child_process';
import { statfs } from 'node:fs/promises';
import { promisify } from 'node:util';
import type { DiskSpace } from './disk-space.ts';

/** Measures the space available to unprivileged users on a directory's file system. */
export class SystemDiskSpace {
  readonly #directory: string;
  #unitBytes: Promise<number | undefined> | undefined;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async look(): Promise<DiskSpace> {
    const { bavail, blocks, bsize, files, ffree } = await statfs(this.#directory);
    this.#unitBytes ??= readUnitBytes(this.#directory);
    const unitBytes = (await this.#unitBytes) ?? bsize;
    const room = { freeBytes: bavail * unitBytes, sizeBytes: blocks * unitBytes };
    // A file system that allocates inodes on demand reports a total of 0.
    return files === 0 ? room : { ...room, freeFiles: ffree };
  }
}

/**
 * Returns `f_frsize`, the unit of block counts, or undefined if there is no coreutils or busybox `stat`. Node exposes
 * only `f_bsize`, which is usually the same, but is 1 MiB instead of 4 KiB on Docker Desktop's shared folders.
 */
async function readUnitBytes(directory: string): Promise<number | undefined> {
  try {
    const { stdout } = await promisify(execFile)('stat', ['-f', '-c', '%S', directory], { timeout: 5_000 });
    return /^[1-9][0-9]*\n$/.test(stdout) ? Number(stdout) : undefined;
  } catch {
    return undefined;
  }
}
