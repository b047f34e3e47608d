import { asSelf } from '../../base/process/system-job-users.ts';
import { type Shortage, shortageOf } from '../../store/disk-space.ts';
import { SystemDiskSpace } from '../../store/system-disk-space.ts';

export interface OutputBudgetOptions {
  readonly directory: string;
  /** Output is not written while less than this is free. 0 disables the check. */
  readonly minFreeBytes: number;
  /** Limit for all files together. Default 1 GB. */
  readonly bytesMax?: number;
}

const BYTES_MAX = 1_000_000_000;

/**
 * The disk budget for the output files of all running shell jobs. The Raft log is on the same disk and a failed write
 * there stops the node, so output must stop before the disk is full.
 */
export class OutputBudget {
  readonly #disk: SystemDiskSpace;
  readonly #minFreeBytes: number;
  readonly #bytesMax: number;
  #usedBytes = 0;
  #shortage: Shortage | null = null;

  constructor({ directory, minFreeBytes, bytesMax = BYTES_MAX }: OutputBudgetOptions) {
    this.#disk = new SystemDiskSpace(directory);
    this.#minFreeBytes = minFreeBytes;
    this.#bytesMax = bytesMax;
  }

  /** Call before each write, so that each output exceeds the limits by at most one write. */
  async isLeft(): Promise<boolean> {
    if (this.#usedBytes >= this.#bytesMax) return false;
    if (this.#minFreeBytes === 0) return true;
    this.#shortage = shortageOf(await asSelf(() => this.#disk.measure()), this.#minFreeBytes, this.#shortage);
    return this.#shortage === null;
  }

  take(bytes: number): void {
    this.#usedBytes += bytes;
  }

  giveBack(bytes: number): void {
    this.#usedBytes -= bytes;
  }
}
