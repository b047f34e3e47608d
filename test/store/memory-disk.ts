import { strict as assert } from 'node:assert';
import type { Clock } from '../../src/base/clock.ts';
import { CodedError } from '../../src/base/errors.ts';
import type { Random } from '../../src/base/random.ts';
import { assertDiskName, type Disk } from '../../src/store/disk.ts';
import type { DiskSpace } from '../../src/store/disk-space.ts';
import type { Journal, Storage } from '../../src/store/storage.ts';
import { type CrashMode, MemoryDatabase, type MemoryStorage } from './memory-storage.ts';

export interface MemoryDriveOptions {
  readonly label: string;
  readonly clock: Clock;
  /** As in `MemoryDatabaseOptions`, for every storage on the drive. */
  readonly writeDelayMs?: () => number;
  readonly readDelayMs?: () => number;
}

/**
 * An in-memory data directory, which survives node restarts. `open` gives a node its `Disk`, and `crash` invalidates
 * it. Files are replaced atomically: a crash leaves either the old content or the new.
 */
export class MemoryDrive {
  readonly #options: MemoryDriveOptions;
  readonly #databases = new Map<string, MemoryDatabase>();
  readonly #files = new Map<string, Uint8Array>();
  #lockHolder: MemoryDisk | undefined;
  #failure: string | undefined;
  #freeBytes = Number.POSITIVE_INFINITY;

  constructor(options: MemoryDriveOptions) {
    this.#options = options;
  }

  /** Acquires the lock. Throws if another disk holds it. */
  open(): MemoryDisk {
    if (this.#lockHolder !== undefined) {
      throw new CodedError('directory-unusable', `${this.#options.label} is in use by another node`);
    }
    const disk = new MemoryDisk({
      label: this.#options.label,
      database: (name) => this.database(name),
      databases: this.#databases,
      files: this.#files,
      failure: () => this.#failure,
      freeBytes: () => this.#freeBytes,
      closed: () => {
        if (this.#lockHolder === disk) this.#lockHolder = undefined;
      },
    });
    this.#lockHolder = disk;
    return disk;
  }

  /** Simulates a node crash: releases the lock, and keeps or drops pending writes according to `mode`. */
  crash(random: Random, mode: CrashMode): void {
    this.#lockHolder?.die();
    this.#lockHolder = undefined;
    this.#failure = undefined;
    for (const database of this.#databases.values()) database.crash(random, mode);
  }

  /** Copies all durable data to another drive, as if the disk were moved to another machine. */
  copyTo(other: MemoryDrive): void {
    for (const [name, content] of this.#files) other.#files.set(name, content);
    for (const [name, database] of this.#databases) database.copyTo(other.database(name));
  }

  /** From now on every write fails, until `crash`. */
  fail(reason: string): void {
    this.#failure = reason;
    for (const database of this.#databases.values()) database.fail(reason);
  }

  freeze(): void {
    for (const database of this.#databases.values()) database.freeze();
  }

  thaw(): void {
    for (const database of this.#databases.values()) database.thaw();
  }

  /** Reads a file without opening the drive. */
  file(name: string): Uint8Array | undefined {
    return this.#files.get(name);
  }

  setFreeBytes(bytes: number): void {
    this.#freeBytes = bytes;
  }

  /** Returns the named database, creating it if necessary. Used to inspect one storage or inject faults into it. */
  database(name: string): MemoryDatabase {
    const existing = this.#databases.get(name);
    if (existing !== undefined) return existing;
    const created = new MemoryDatabase({ ...this.#options, label: `${this.#options.label}/${name}` });
    if (this.#failure !== undefined) created.fail(this.#failure);
    this.#databases.set(name, created);
    return created;
  }
}

/** A node's view of a `MemoryDrive`. After a crash its promises stay pending for ever, like those of a dead process. */
export class MemoryDisk implements Disk {
  readonly label: string;
  readonly #drive: DriveAccess;
  readonly #opened = new Set<MemoryStorage>();
  readonly #journals = new Map<string, MemoryStorage>();
  #state: 'open' | 'closed' | 'dead' = 'open';

  constructor(drive: DriveAccess) {
    this.label = drive.label;
    this.#drive = drive;
  }

  openStorage(name: string): Promise<Storage> {
    assertDiskName(name);
    return this.#whenOpen(() => {
      const storage = this.#drive.database(name).open();
      this.#opened.add(storage);
      return storage;
    });
  }

  openJournal(name: string): Promise<Journal> {
    assertDiskName(name);
    return this.#whenOpen(() => {
      if (this.#journals.get(name)?.isOpen === true) {
        throw new CodedError('directory-unusable', `${this.label}/${name} is open already`);
      }
      const database = this.#drive.database(name);
      database.isJournal = true;
      const storage = database.open();
      this.#opened.add(storage);
      this.#journals.set(name, storage);
      return storage;
    });
  }

  storageNames(): Promise<readonly string[]> {
    return this.#whenOpen(() => [...this.#drive.databases.keys()].sort());
  }

  removeStorage(name: string): Promise<void> {
    assertDiskName(name);
    return this.#whenOpen(() => {
      assert(this.#drive.databases.get(name)?.isOpen !== true, `storage ${name} is removed while it is open`);
      this.#drive.databases.delete(name);
    });
  }

  moveStorage(name: string, newName: string): Promise<void> {
    return this.#whenOpen(() => {
      const { databases } = this.#drive;
      const database = databases.get(name);
      if (database !== undefined) databases.set(newName, database).delete(name);
    });
  }

  readFile(name: string): Promise<Uint8Array | undefined> {
    assertDiskName(name);
    return this.#whenOpen(() => this.#drive.files.get(name)?.slice());
  }

  replaceFile(name: string, content: Uint8Array): Promise<void> {
    assertDiskName(name);
    return this.#whenOpen(() => {
      const reason = this.#drive.failure();
      if (reason !== undefined) throw new CodedError('storage-failed', `cannot write ${this.label}/${name}: ${reason}`);
      this.#drive.files.set(name, content.slice());
    });
  }

  room(): Promise<DiskSpace> {
    return this.#whenOpen(() => ({ freeBytes: this.#drive.freeBytes() }));
  }

  async close(): Promise<void> {
    if (this.#state === 'closed') return;
    await this.#whenOpen(() => {
      this.#state = 'closed';
    });
    for (const storage of this.#opened) await storage.close();
    this.#drive.closed();
  }

  /** Called when the node crashes. */
  die(): void {
    this.#state = 'dead';
  }

  #whenOpen<Value>(value: () => Value): Promise<Value> {
    if (this.#state === 'dead') return new Promise(() => {});
    if (this.#state === 'closed') return Promise.reject(new CodedError('stopped', `${this.label} is closed`));
    return new Promise((resolve) => resolve(value()));
  }
}

/** The interface through which a disk accesses its drive. */
interface DriveAccess {
  readonly label: string;
  readonly databases: Map<string, MemoryDatabase>;
  readonly files: Map<string, Uint8Array>;
  database(name: string): MemoryDatabase;
  failure(): string | undefined;
  freeBytes(): number;
  closed(): void;
}
