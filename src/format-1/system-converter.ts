/**
 * Converts a real data directory: checks the disk space, logs the progress, and commits the result. A large state is
 * converted to a draft while the cluster still runs, so that the switch has to convert only the latest changes.
 */
import { join } from 'node:path';
import { messageOf } from '../base/errors.ts';
import type { Log } from '../base/telemetry.ts';
import { readStateNames } from '../scheduler/storage/state-names.ts';
import type { Disk } from '../store/disk.ts';
import { formatFreeSpace } from '../store/disk-space.ts';
import { openSystemDisk } from '../store/system-disk.ts';
import { SystemDiskSpace, sizeOfFolder } from '../store/system-disk-space.ts';
import type { Converter, OldState } from './contract.ts';
import { type ConversionProgress, commitConversion, convertState, Draft, type OnProgress } from './conversion.ts';

/** A smaller state takes less than a second, and needs no draft. */
const LARGE = { rows: 10_000, bytes: 32 * 1024 * 1024 } as const;
const PROGRESS_MS = 5_000;
const RETRY_MS = 60_000;

export class DirectoryConverter implements Converter {
  readonly #directory: string;
  readonly #minFreeBytes: number;
  readonly #space: SystemDiskSpace;
  /** Shares the frozen server's lock. */
  #sharedDisk: Promise<Disk> | undefined;
  #isLarge: boolean | undefined;
  #draft: Draft | null = null;
  #isDrafting = false;
  #failure: { readonly reason: string; readonly untilMs: number } | null = null;
  /** The name of the complete new storage. */
  #converted: string | null = null;

  constructor(directory: string, minFreeBytes = 0) {
    this.#directory = directory;
    this.#minFreeBytes = minFreeBytes;
    this.#space = new SystemDiskSpace(directory);
  }

  async whyNotReady(): Promise<string | null> {
    if (this.#failure !== null && performance.now() < this.#failure.untilMs) return this.#failure.reason;
    return this.#findShortage().catch((error: unknown) => `its disk space cannot be measured: ${messageOf(error)}`);
  }

  /** A failure only postpones the switch: all servers prepare at once, and may fail for the same reason. */
  async prepare(state: OldState, log: Log): Promise<boolean> {
    try {
      await this.#catchUp(state, log);
      return true;
    } catch (error) {
      this.#failure = { reason: messageOf(error), untilMs: performance.now() + RETRY_MS };
      await this.#discardDraft();
      return false;
    }
  }

  async #catchUp(state: OldState, log: Log): Promise<void> {
    this.#isLarge ??= await isLarge(state);
    if (!this.#isLarge) return;
    const changed = state.takeChangedKeys();
    if (changed !== null && this.#draft !== null) return void (await this.#draft.update(state, changed));
    const startedMs = performance.now();
    log.info('preparing the switch to data format 2');
    const draft = new Draft(await this.#disk(), state.index);
    const rows = await this.#startOver(log, (onProgress) => {
      this.#draft = draft;
      return draft.write(state, onProgress);
    });
    // If these keys are unknown, the check at the switch fails and everything is converted again.
    await draft.update(state, state.takeChangedKeys() ?? []);
    log.info('prepared the switch to data format 2', { rows, ms: Math.round(performance.now() - startedMs) });
  }

  async convert(state: OldState, log: Log): Promise<void> {
    const startedMs = performance.now();
    log.info('converting the state to data format 2', { index: state.index });
    const changed = state.takeChangedKeys();
    let rows = changed?.length ?? 0;
    if (changed !== null && this.#draft !== null && (await this.#draft.update(state, changed)))
      this.#converted = await this.#draft.finish(state);
    else
      rows = await this.#startOver(log, async (onProgress) => {
        this.#converted = await convertState(state, await this.#disk(), onProgress);
      });
    log.info('converted the state to data format 2', { rows, ms: Math.round(performance.now() - startedMs) });
  }

  /** Call after the frozen server has closed the directory. Without a conversion, the new state is empty. */
  async commit(): Promise<void> {
    await this.close();
    const disk = await openSystemDisk(this.#directory);
    try {
      await commitConversion(disk, this.#converted);
    } finally {
      await disk.close();
    }
  }

  /** Aborts any conversion in progress. */
  async close(): Promise<void> {
    await (await this.#sharedDisk)?.close();
  }

  async #discardDraft(): Promise<void> {
    const draft = this.#draft;
    this.#draft = null;
    this.#isDrafting = false;
    await draft?.discard();
  }

  /** Discards any draft, and logs the progress of `write`. Returns the number of old rows. */
  async #startOver(log: Log, write: (onProgress: OnProgress) => Promise<void>): Promise<number> {
    await this.#discardDraft();
    this.#isDrafting = true;
    let progress: ConversionProgress = { stage: 'writing', rows: 0 };
    const timer = setInterval(() => log.info('the conversion continues', { ...progress }), PROGRESS_MS);
    await write((latest) => (progress = latest)).finally(() => clearInterval(timer));
    return progress.rows;
  }

  async #findShortage(): Promise<string | null> {
    const { name } = await readStateNames(await this.#disk());
    // One copy for the new state, and one for LevelDB's compactions and later growth. A draft already uses that space.
    const copies = this.#isDrafting ? 0 : 2;
    const neededBytes = copies * (await sizeOfFolder(join(this.#directory, name))) + this.#minFreeBytes;
    const { freeBytes } = await this.#space.measure();
    if (freeBytes >= neededBytes) return null;
    const [needed, free] = [formatFreeSpace({ freeBytes: neededBytes }), formatFreeSpace({ freeBytes })];
    return `it needs ${needed} of free disk space in ${this.#directory}, and ${free} are free`;
  }

  #disk(): Promise<Disk> {
    this.#sharedDisk ??= openSystemDisk(this.#directory, { lock: 'shared' });
    return this.#sharedDisk;
  }
}

async function isLarge(state: OldState): Promise<boolean> {
  let [rows, bytes] = [0, 0];
  for await (const page of state.pages()) {
    rows += page.length;
    for (const { value } of page) bytes += value.length;
    if (rows >= LARGE.rows || bytes >= LARGE.bytes) return true;
  }
  return false;
}
