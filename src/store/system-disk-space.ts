import { execFile } from 'node:child_process';
import { readdir, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Metrics } from '../base/telemetry.ts';
import type { DiskSpace } from './disk-space.ts';

/** Measures the space available to unprivileged users on a directory's file system. */
export class SystemDiskSpace {
  readonly #directory: string;
  #unitBytes: Promise<number | undefined> | undefined;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async measure(): Promise<DiskSpace> {
    const { bavail, blocks, bsize, files, ffree } = await statfs(this.#directory);
    this.#unitBytes ??= readUnitBytes(this.#directory);
    const unitBytes = (await this.#unitBytes) ?? bsize;
    const space = { freeBytes: bavail * unitBytes, sizeBytes: blocks * unitBytes };
    // A file system that allocates inodes on demand reports a total of 0.
    return files === 0 ? space : { ...space, freeFiles: ffree };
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

const PARTS: readonly (readonly [part: string, folder: RegExp])[] = [
  ['log', /^log\.journal$/],
  ['state', /^state(-.*)?$/],
  ['output', /^output$/],
  ['results', /^node$/],
];
/** The minimum time between measurements, since a large state has thousands of files. */
const INTERVAL_MS = 60_000;

/** Measures the size of each part of a data directory in the background, and publishes it as a metric. */
export class DataSize {
  readonly #directory: string;
  readonly #metrics: Pick<Metrics, 'gauge'>;
  #measuredMs = Number.NEGATIVE_INFINITY;

  constructor(directory: string, metrics: Pick<Metrics, 'gauge'>) {
    this.#directory = directory;
    this.#metrics = metrics;
  }

  refresh(): void {
    if (performance.now() - this.#measuredMs < INTERVAL_MS) return;
    this.#measuredMs = performance.now();
    // Keep the last measurement. A failing disk stops the node on its next write.
    this.measure().catch(() => {});
  }

  async measure(): Promise<void> {
    const folders = await readdir(this.#directory);
    for (const [part, name] of PARTS) {
      let bytes = 0;
      const own = folders.filter((folder) => name.test(folder));
      for (const folder of own) bytes += await sizeOfFolder(join(this.#directory, folder));
      if (own.length > 0) this.#metrics.gauge('carillon_data_bytes', bytes, { part });
    }
  }
}

export async function sizeOfFolder(folder: string): Promise<number> {
  let bytes = 0;
  // LevelDB and the log may delete files during the scan.
  for (const file of await readdir(folder)) bytes += (await stat(join(folder, file)).catch(() => null))?.size ?? 0;
  return bytes;
}
