/** Converts a real data directory: checks the disk space, logs the progress, and commits the result. */

import { join } from 'node:path';
import { messageOf } from '../base/errors.ts';
import type { Log } from '../base/telemetry.ts';
import { readStateNames } from '../scheduler/storage/state-names.ts';
import type { Disk } from '../store/disk.ts';
import { formatFreeSpace } from '../store/disk-space.ts';
import { openSystemDisk, type SystemDiskOptions } from '../store/system-disk.ts';
import { SystemDiskSpace, sizeOfFolder } from '../store/system-disk-space.ts';
import type { Converter, HaltedState } from './contract.ts';
import { type ConversionProgress, commitConversion, convertState } from './conversion.ts';

/** One copy for the new state, and one for LevelDB's compactions and the growth before the switch. */
const STATE_COPIES = 2;
const PROGRESS_MS = 5_000;

export class DirectoryConverter implements Converter {
  readonly #directory: string;
  readonly #minFreeBytes: number;
  readonly #space: SystemDiskSpace;
  #converted: string | null = null;

  constructor(directory: string, minFreeBytes = 0) {
    this.#directory = directory;
    this.#minFreeBytes = minFreeBytes;
    this.#space = new SystemDiskSpace(directory);
  }

  whyNotReady(): Promise<string | null> {
    return this.#findShortage().catch((error: unknown) => `its disk space cannot be measured: ${messageOf(error)}`);
  }

  async #findShortage(): Promise<string | null> {
    const { name } = await this.#withDisk({ lock: 'shared' }, readStateNames);
    const neededBytes = STATE_COPIES * (await sizeOfFolder(join(this.#directory, name))) + this.#minFreeBytes;
    const { freeBytes } = await this.#space.measure();
    if (freeBytes >= neededBytes) return null;
    const [needed, free] = [formatFreeSpace({ freeBytes: neededBytes }), formatFreeSpace({ freeBytes })];
    return `it needs ${needed} of free disk space in ${this.#directory}, and ${free} are free`;
  }

  async convert(state: HaltedState, log: Log): Promise<void> {
    const startedMs = performance.now();
    log.info('converting the state to data format 2', { index: state.index });
    let progress: ConversionProgress = { stage: 'writing', rows: 0 };
    const timer = setInterval(() => log.info('the conversion continues', { ...progress }), PROGRESS_MS);
    try {
      this.#converted = await this.#withDisk({ lock: 'shared' }, (disk) =>
        convertState(state, disk, (latest) => (progress = latest)),
      );
    } finally {
      clearInterval(timer);
    }
    log.info('converted the state to data format 2', {
      rows: progress.rows,
      ms: Math.round(performance.now() - startedMs),
    });
  }

  /** Call after the frozen server has closed the directory. Without a conversion, the new state is empty. */
  commit(): Promise<void> {
    return this.#withDisk({ lock: 'take' }, (disk) => commitConversion(disk, this.#converted));
  }

  async #withDisk<Result>(options: SystemDiskOptions, use: (disk: Disk) => Promise<Result>): Promise<Result> {
    const disk = await openSystemDisk(this.#directory, options);
    try {
      return await use(disk);
    } finally {
      await disk.close();
    }
  }
}
