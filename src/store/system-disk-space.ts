import { execFile } from 'node:child_process';
import type { Stats } from 'node:fs';
import { lstat, readdir, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { messageOf } from '../base/errors.ts';
import type { Log, Metrics } from '../base/telemetry.ts';
import type { DiskSpace } from './disk-space.ts';
import { codeOf } from './open-error.ts';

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

type PartSize = { readonly name: string; readonly bytes: number };

/** An entry of the data directory belongs to the first part that matches its name. */
const PARTS: readonly (readonly [part: string, entry: RegExp])[] = [
  ['log', /^log\.journal$/],
  ['state', /^state(-(?!name).*)?$/],
  ['output', /^output$/],
  ['results', /^node$/],
  ['kept', /^kept$/],
  ['reserve', /^reserve$/],
  ['other', /^/],
];
/** The minimum time between measurements, since a large state has thousands of files. */
const INTERVAL_MS = 60_000;

/** Measures the size of each part of a data directory in the background, and publishes it as a metric. */
export class DataSize {
  readonly #directory: string;
  readonly #metrics: Pick<Metrics, 'gauge'>;
  readonly #log: Pick<Log, 'warn'>;
  readonly #published = new Set<string>();
  #measuredMs = Number.NEGATIVE_INFINITY;

  constructor(directory: string, metrics: Pick<Metrics, 'gauge'>, log: Pick<Log, 'warn'>) {
    this.#directory = directory;
    this.#metrics = metrics;
    this.#log = log;
  }

  refresh(): void {
    if (performance.now() - this.#measuredMs < INTERVAL_MS) return;
    this.#measuredMs = performance.now();
    void this.measure();
  }

  /** Never rejects. A part that cannot be measured keeps its last value, and does not affect the others. */
  async measure(): Promise<readonly PartSize[]> {
    const sizes: PartSize[] = [];
    for (const [part] of PARTS) {
      try {
        const names = (await readdir(this.#directory)).filter((name) => partOf(name) === part);
        let bytes = 0;
        // One of our folders may be a symbolic link to another disk.
        for (const name of names) bytes += await sizeOf(join(this.#directory, name), part === 'other' ? lstat : stat);
        if (names.length > 0) {
          sizes.push({ name: part, bytes });
          this.#published.add(part);
        }
        if (this.#published.has(part)) this.#metrics.gauge('carillon_data_bytes', bytes, { part });
      } catch (error) {
        // A temporary directory is removed at shutdown.
        if (codeOf(error) !== 'ENOENT')
          this.#log.warn('cannot measure the data directory', { part, error: messageOf(error) });
      }
    }
    return sizes;
  }

  /** Returns the size of each attempt's folder in `kept/`. */
  async keptOutputs(): Promise<ReadonlyMap<string, number>> {
    const folder = join(this.#directory, 'kept');
    const sizes = new Map<string, number>();
    for (const name of await readdir(folder).catch(() => [])) sizes.set(name, await sizeOf(join(folder, name), lstat));
    return sizes;
  }
}

function partOf(name: string): string | undefined {
  return PARTS.find(([, pattern]) => pattern.test(name))?.[0];
}

export async function sizeOfFolder(folder: string): Promise<number> {
  let bytes = 0;
  for (const name of await readdir(folder)) bytes += await sizeOf(join(folder, name), lstat);
  return bytes;
}

async function sizeOf(path: string, inspect: (path: string) => Promise<Stats>): Promise<number> {
  try {
    const facts = await inspect(path);
    return facts.isDirectory() ? await sizeOfFolder(path) : facts.size;
  } catch (error) {
    // Files are deleted during the scan, and only root may read `lost+found`.
    if (codeOf(error) === 'ENOENT' || codeOf(error) === 'EACCES') return 0;
    throw error;
  }
}
