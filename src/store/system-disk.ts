/** Implements `Disk`, a node's data directory, on the real file system. */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, open, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { CodedError, messageOf } from '../base/errors.ts';
import type { Log } from '../base/telemetry.ts';
import { assertDiskName, type Disk } from './disk.ts';
import type { DiskSpace } from './disk-space.ts';
import { hasBadBlocks } from './level-blocks.ts';
import { openLevelStorage } from './level-storage.ts';
import { codeOf, corruptionError, openError } from './open-error.ts';
import type { Journal, Storage } from './storage.ts';
import { releaseReserveToCompact } from './system-disk-reserve.ts';
import { SystemDiskSpace } from './system-disk-space.ts';
import { openSystemJournal, type SystemJournalOptions } from './system-journal.ts';
import { type SystemLock, takeLock } from './system-lock.ts';
import { syncDirectory } from './system-sync.ts';

export interface SystemDiskOptions extends SystemJournalOptions {
  /** `take` (default), or `shared` for a second thread of a process that already holds the lock. */
  readonly lock?: 'take' | 'shared';
  /** For warnings about background compaction. */
  readonly log?: Log;
}

/** Opens or creates a data directory and locks it. Throws `directory-unusable` or, if transient, `storage-failed`. */
export async function openSystemDisk(directory: string, options: SystemDiskOptions = {}): Promise<Disk> {
  const path = resolve(directory);
  try {
    const firstMade = await makeDirectory(path);
    if (firstMade !== undefined) await syncDirectory(dirname(firstMade));
    if (options.lock === 'shared') return new SystemDisk(path, undefined, options);
    const taken = await takeLock(join(path, 'lock'), path);
    try {
      await rotateStartMarker(path);
    } catch (error) {
      await taken.release();
      throw error;
    }
    return new SystemDisk(path, taken, options);
  } catch (error) {
    if (error instanceof CodedError) throw error;
    throw openError(`cannot use the data directory ${path}`, error);
  }
}

/**
 * Creates a directory and any missing parents, and returns the topmost one created. Avoids recursive `mkdir`, which
 * loops forever on a file system such as /proc that answers ENOENT for every new name.
 */
async function makeDirectory(path: string): Promise<string | undefined> {
  try {
    await mkdir(path, { mode: 0o700 });
    return path;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EEXIST') return undefined;
    if (code !== 'ENOENT' || dirname(path) === path) throw error;
  }
  const above = await makeDirectory(dirname(path));
  await mkdir(path, { mode: 0o700 });
  return above ?? path;
}

class SystemDisk implements Disk {
  readonly label: string;
  readonly #lock: SystemLock | undefined;
  readonly #options: SystemDiskOptions;
  readonly #space: SystemDiskSpace;
  readonly #opened: Pick<Storage, 'close'>[] = [];
  /** Serialises file replacements, so that the last call wins. */
  #replacing: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(path: string, lock: SystemLock | undefined, options: SystemDiskOptions) {
    this.label = path;
    this.#lock = lock;
    this.#options = options;
    this.#space = new SystemDiskSpace(path);
  }

  async openStorage(name: string, memoryBytes?: number): Promise<Storage> {
    const path = this.#path(name);
    // LevelDB would create the directory world-readable, exposing job definitions and output. If this fails, LevelDB
    // reports why.
    await makeDirectory(path).catch(() => {});
    await checkManifest(path);
    const storage = await openLevelStorage(path, memoryBytes, {
      freeBytes: async () => (await this.room()).freeBytes,
      onNoSpace: (garbageBytes) => releaseReserveToCompact(this.label, garbageBytes, this.#options.log),
      log: this.#options.log,
    });
    this.#opened.push(storage);
    // The store's directory may be new. Without this sync, a power loss could remove it with all its synced batches.
    await syncDirectory(this.label);
    return storage;
  }

  async openJournal(name: string): Promise<Journal> {
    const path = this.#path(name);
    if (existsSync(join(path, 'CURRENT'))) {
      const remedy = 'it is left as it is; start with an empty directory as a new node';
      throw new CodedError(
        'directory-unusable',
        `${path} was written by an earlier build, in a format that this one cannot read: ${remedy}`,
      );
    }
    const journal = await openSystemJournal(`${path}${JOURNAL_SUFFIX}`, this.#options);
    this.#opened.push(journal);
    await syncDirectory(this.label);
    return journal;
  }

  hasBadBlocks(name: string): Promise<boolean> {
    return hasBadBlocks(this.#path(name));
  }

  async storageNames(): Promise<readonly string[]> {
    const entries = await readdir(this.#path(), { withFileTypes: true });
    const names = new Set<string>();
    for (const entry of entries) {
      if (!entry.isDirectory()) continue;
      if (entry.name.endsWith(JOURNAL_SUFFIX)) names.add(entry.name.slice(0, -JOURNAL_SUFFIX.length));
      else if (await isLevelDirectory(join(this.label, entry.name))) names.add(entry.name);
    }
    return [...names].sort();
  }

  async removeStorage(name: string): Promise<void> {
    const path = this.#path(name);
    try {
      await rm(path, { recursive: true, force: true });
      await rm(`${path}${JOURNAL_SUFFIX}`, { recursive: true, force: true });
      await syncDirectory(this.label);
    } catch (error) {
      throw new CodedError('storage-failed', `cannot remove ${path}: ${messageOf(error)}`, { cause: error });
    }
  }

  async moveStorage(name: string, newName: string): Promise<void> {
    const path = this.#path(name);
    if (!existsSync(path)) return;
    await this.removeStorage(newName);
    try {
      await rename(path, this.#path(newName));
      await syncDirectory(this.label);
    } catch (error) {
      throw openError(`cannot move ${path} to ${newName}`, error);
    }
  }

  async readFile(name: string): Promise<Uint8Array | undefined> {
    const path = this.#path(name);
    try {
      return await readFile(path);
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return undefined;
      throw openError(`cannot read ${path}`, error);
    }
  }

  async replaceFile(name: string, content: Uint8Array): Promise<void> {
    const path = this.#path(name);
    const replaced = this.#replacing.then(() => this.#replace(path, content));
    // Ignore the error here: the caller receives it below, and the next replacement only needs to wait.
    this.#replacing = replaced.catch(() => {});
    await replaced;
  }

  async room(): Promise<DiskSpace> {
    this.#path();
    return this.#space.measure();
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.#replacing;
    // Newest first, because the first handle of a storage waits for the others.
    for (const storage of this.#opened.toReversed()) await storage.close();
    await this.#lock?.release();
  }

  async #replace(path: string, content: Uint8Array): Promise<void> {
    const temporary = `${path}.new`;
    try {
      const file = await open(temporary, 'w', 0o600);
      try {
        await file.writeFile(content);
        await file.sync();
      } finally {
        await file.close();
      }
      await rename(temporary, path);
      await syncDirectory(this.label);
    } catch (error) {
      throw new CodedError('storage-failed', `cannot write ${path}: ${messageOf(error)}`, { cause: error });
    }
  }

  #path(name?: string): string {
    if (this.#isClosed) throw new CodedError('stopped', `${this.label} is closed`);
    if (name === undefined) return this.label;
    assertDiskName(name);
    return join(this.label, name);
  }
}

const JOURNAL_SUFFIX = '.journal';

/** Matches any LevelDB file, so that a store left half-deleted by a crash is still listed and removed. */
const LEVEL_FILE = /^(CURRENT|LOCK|LOG|MANIFEST-\d+|\d+\.(ldb|log))$/;

/** Without `CURRENT`, LevelDB would start an empty database and delete the tables. Other errors are left to LevelDB. */
async function checkManifest(path: string): Promise<void> {
  const files = await readdir(path).catch((): string[] => []);
  if (!files.some((name) => /\.(ldb|log)$/.test(name))) return;
  const current = files.includes('CURRENT') ? await readFile(join(path, 'CURRENT'), 'latin1').catch(() => null) : '';
  if (current === null || (/^MANIFEST-\d+\n$/.test(current) && existsSync(join(path, current.trim())))) return;
  throw corruptionError(`${path} has lost its manifest`);
}

async function isLevelDirectory(path: string): Promise<boolean> {
  try {
    return (await readdir(path)).some((name) => LEVEL_FILE.test(name));
  } catch {
    // Not our directory, for example lost+found.
    return false;
  }
}

/**
 * Renames the directory's `life-…` marker file on every start. A backup unpacked over an existing directory adds a
 * second marker, which shows that the log, state and vote may be from different times. In that case, throws
 * `directory-unusable` and changes nothing.
 */
async function rotateStartMarker(directory: string): Promise<void> {
  const [last, other] = (await readdir(directory)).filter((name) => START_MARKER_FILE.test(name));
  if (other !== undefined) {
    const cause = 'probably because a backup was unpacked into a non-empty directory';
    const remedy = 'empty the directory and unpack the backup again';
    throw new CodedError('directory-unusable', `${directory} mixes files from two points in time, ${cause}: ${remedy}`);
  }
  const own = join(directory, `life-${randomBytes(8).toString('hex')}`);
  if (last === undefined) await writeFile(own, '', { mode: 0o600 });
  else await rename(join(directory, last), own);
  await syncDirectory(directory);
}

const START_MARKER_FILE = /^life-[0-9a-f]{16}$/;
