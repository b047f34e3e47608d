/** Platform wrappers of a simulated node: a log that writes to the trace, and a disk with fault injection. */
import { CodedError } from '../../../src/base/errors.ts';
import type { Log, LogFields } from '../../../src/base/telemetry.ts';
import type { Disk } from '../../../src/store/disk.ts';
import type { DiskSpace } from '../../../src/store/disk-space.ts';
import type {
  Journal,
  JournalDamage,
  Row,
  ScanRange,
  Storage,
  StorageSnapshot,
  Write,
} from '../../../src/store/storage.ts';

export class SimLog implements Log {
  readonly #fields: LogFields;
  readonly #onLine: (level: string, message: string, fields: LogFields) => void;

  constructor(fields: LogFields, onLine: (level: string, message: string, fields: LogFields) => void) {
    this.#fields = fields;
    this.#onLine = onLine;
  }

  debug(): void {}

  info(message: string, fields: LogFields = {}): void {
    this.#onLine('info', message, { ...this.#fields, ...fields });
  }

  warn(message: string, fields: LogFields = {}): void {
    this.#onLine('warn', message, { ...this.#fields, ...fields });
  }

  error(message: string, fields: LogFields = {}): void {
    this.#onLine('error', message, { ...this.#fields, ...fields });
  }

  with(fields: LogFields): Log {
    return new SimLog({ ...this.#fields, ...fields }, this.#onLine);
  }
}

/** The simulator's hooks into one node's disk. */
export interface DiskWatch {
  /** Called when a disk operation returns a promise, so that the simulator runs microtasks. */
  readonly onPromise: () => void;
  /** Whether the next write succeeds, fails but is persisted, or fails and is lost. */
  readonly verdict: () => 'fine' | 'failed-kept' | 'failed-lost';
  readonly later: (run: () => void) => void;
}

/** Wraps a disk to report its promises to the simulator, and to fail single writes. */
export class SimDisk implements Disk {
  readonly label: string;
  readonly #disk: Disk;
  readonly #watch: DiskWatch;

  constructor(disk: Disk, watch: DiskWatch) {
    this.label = disk.label;
    this.#disk = disk;
    this.#watch = watch;
  }

  async openStorage(name: string): Promise<Storage> {
    this.#watch.onPromise();
    const storage = await this.#disk.openStorage(name);
    return new SimLevelDb(name, storage, this.#watch);
  }

  async openJournal(name: string): Promise<Journal> {
    this.#watch.onPromise();
    const journal = await this.#disk.openJournal(name);
    return new SimJournal(name, journal, this.#watch);
  }

  storageNames(): Promise<readonly string[]> {
    this.#watch.onPromise();
    return this.#disk.storageNames();
  }

  removeStorage(name: string): Promise<void> {
    this.#watch.onPromise();
    return this.#disk.removeStorage(name);
  }

  moveStorage(name: string, newName: string): Promise<void> {
    this.#watch.onPromise();
    return this.#disk.moveStorage(name, newName);
  }

  readFile(name: string): Promise<Uint8Array | undefined> {
    this.#watch.onPromise();
    return this.#disk.readFile(name);
  }

  replaceFile(name: string, content: Uint8Array): Promise<void> {
    this.#watch.onPromise();
    return this.#disk.replaceFile(name, content);
  }

  room(): Promise<DiskSpace> {
    this.#watch.onPromise();
    return this.#disk.room();
  }

  close(): Promise<void> {
    this.#watch.onPromise();
    return this.#disk.close();
  }
}

class SimStorage<Kind extends Pick<Storage, 'get' | 'write' | 'close'>> {
  readonly #name: string;
  protected readonly storage: Kind;
  readonly #watch: DiskWatch;

  constructor(name: string, storage: Kind, watch: DiskWatch) {
    this.#name = name;
    this.storage = storage;
    this.#watch = watch;
  }

  get(key: string): Uint8Array | undefined {
    return this.storage.get(key);
  }

  /** Harsher than the port's contract: writes after an error would succeed, and the node must not attempt them. */
  write(batch: readonly Write[], done: (error: Error | null) => void): void {
    const verdict = this.#watch.verdict();
    if (verdict === 'fine') return this.storage.write(batch, done);
    const failure = new CodedError('storage-failed', `storage ${this.#name}: the sync of one write failed`);
    if (verdict === 'failed-kept') this.storage.write(batch, (error) => done(error ?? failure));
    else this.#watch.later(() => done(failure));
  }

  close(): Promise<void> {
    this.#watch.onPromise();
    return this.storage.close();
  }
}

class SimLevelDb extends SimStorage<Storage> implements Storage {
  scan(range: ScanRange, done: (error: Error | null, rows: readonly Row[]) => void): void {
    this.storage.scan(range, done);
  }

  snapshot(): StorageSnapshot {
    return this.storage.snapshot();
  }
}

class SimJournal extends SimStorage<Journal> implements Journal {
  readonly damage: readonly JournalDamage[];

  constructor(name: string, journal: Journal, watch: DiskWatch) {
    super(name, journal, watch);
    this.damage = journal.damage;
  }

  keys(prefix: string): readonly string[] {
    return this.storage.keys(prefix);
  }

  read(key: string, done: (error: Error | null, value: Uint8Array | undefined) => void): void {
    this.storage.read(key, done);
  }
}
