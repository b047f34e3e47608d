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
import type { Storage } from '../store/storage.ts';
import { openSystemDisk } from '../store/system-disk.ts';
import { SystemDiskSpace, sizeOfFolder } from '../store/system-disk-space.ts';
import type { Converter, OldState } from './contract.ts';
import { type ConversionProgress, commitConversion, convertState, updateState } from './conversion.ts';

/** A smaller state takes less than a second, and needs no draft. */
const LARGE = { rows: 40_000, bytes: 32 * 1024 * 1024 } as const;
const PROGRESS_MS = 5_000;
const RETRY_MS = 60_000;

export class DirectoryConverter implements Converter {
  readonly #directory: string;
  readonly #minFreeBytes: number;
  readonly #space: SystemDiskSpace;
  /** Shares the frozen server's lock. */
  #sharedDisk: Promise<Disk> | undefined;
  #isLarge: boolean | undefined;
  #draft: { readonly name: string; readonly storage: Storage } | null = null;
  #isDrafting = false;
  #failure: { readonly reason: string; readonly untilMs: number } | null = null;
  #isConverted = false;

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
    if (changed !== null && this.#draft !== null) return void (await updateState(state, this.#draft.storage, changed));
    const startedMs = performance.now();
    log.info('preparing the switch to data format 2');
    const { storage, rows } = await this.#writeDraft(state, log);
    // If these keys are unknown, the check at the switch fails and everything is converted again.
    await updateState(state, storage, state.takeChangedKeys() ?? []);
    log.info('prepared the switch to data format 2', { rows, ms: Math.round(performance.now() - startedMs) });
  }

  async convert(state: OldState, log: Log): Promise<void> {
    const startedMs = performance.now();
    log.info('converting the state to data format 2', { index: state.index });
    const changed = state.takeChangedKeys();
    const isUpdated =
      changed !== null && this.#draft !== null && (await updateState(state, this.#draft.storage, changed));
    const rows = isUpdated ? changed.length : (await this.#writeDraft(state, log)).rows;
    this.#isConverted = true;
    log.info('converted the state to data format 2', { rows, ms: Math.round(performance.now() - startedMs) });
  }

  /** Call after the frozen server has closed the directory. Without a conversion, the new state is empty. */
  async commit(): Promise<void> {
    await this.close();
    const disk = await openSystemDisk(this.#directory);
    try {
      await commitConversion(disk, this.#isConverted ? (this.#draft?.name ?? null) : null);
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
    await draft?.storage.close();
    if (draft !== null) await (await this.#disk()).removeStorage(draft.name);
  }

  async #writeDraft(state: OldState, log: Log): Promise<{ readonly storage: Storage; readonly rows: number }> {
    await this.#discardDraft();
    this.#isDrafting = true;
    const disk = await this.#disk();
    let progress: ConversionProgress = { stage: 'writing', rows: 0 };
    const timer = setInterval(() => log.info('the conversion continues', { ...progress }), PROGRESS_MS);
    const name = await convertState(state, disk, (latest) => (progress = latest)).finally(() => clearInterval(timer));
    this.#draft = { name, storage: await disk.openStorage(name) };
    return { ...this.#draft, rows: progress.rows };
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
