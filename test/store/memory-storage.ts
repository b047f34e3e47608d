import { strict as assert } from 'node:assert';
import type { Clock } from '../../src/base/clock.ts';
import { CodedError } from '../../src/base/errors.ts';
import { type Random, seededRandom } from '../../src/base/random.ts';
import { SortedRows } from '../../src/store/sorted-rows.ts';
import {
  assertBatch,
  endOfPrefix,
  type Journal,
  type JournalDamage,
  type Row,
  type ScanRange,
  type Storage,
  type StorageSnapshot,
  type Write,
} from '../../src/store/storage.ts';
import { survivesPowerCut } from './torn-write.ts';

/**
 * Which pending batches survive a crash. `prefix` models a killed process: the operating system keeps the writes that
 * it received, in order. `any-subset` models power loss: each batch independently survives or is lost.
 * In a journal, that is decided by replaying a random subset of the batch's sectors.
 */
export type CrashMode = 'prefix' | 'any-subset';

export interface MemoryDatabaseOptions {
  /** Used in error messages. */
  readonly label: string;
  readonly clock: Clock;
  /** How long the next batch takes to become durable, in ms. Default: always 0. */
  readonly writeDelayMs?: () => number;
  /** How long the next scan takes, in ms. Default: always 0. */
  readonly readDelayMs?: () => number;
}

/**
 * An in-memory stand-in for a LevelDB directory, shared by every storage opened on it. It survives process crashes.
 * Everything is synchronous except the `done` callbacks, which are scheduled on the clock.
 */
export class MemoryDatabase {
  readonly #label: string;
  readonly #clock: Clock;
  readonly #writeDelayMs: () => number;
  readonly #readDelayMs: () => number;
  readonly #handles = new Set<MemoryStorage>();
  /** The total number of batches submitted. */
  batchCount = 0;
  isJournal = false;
  #rows = new SortedRows();
  /** Pending batches, oldest first. Unbounded, because only tests use this class. */
  #pending: PendingBatch[] = [];
  /** When the newest pending batch is due, on the monotonic clock: a later one never overtakes it. */
  #lastDueMs = 0;
  /** Incremented by each crash, to invalidate earlier timers. */
  #incarnation = 0;
  #isFrozen = false;
  /** Batches that came due while frozen. */
  #dueWhileFrozen = 0;
  /** What each batch fails with, once `fail` was called. */
  #failure: CodedError | undefined;
  /** Whether a batch has failed already: from then on reads fail as well. */
  #hasFailed = false;
  /** Failed batches. The next crash decides whether they were persisted. */
  #failedBatches: PendingBatch[] = [];

  constructor({ label, clock, writeDelayMs = noDelay, readDelayMs = noDelay }: MemoryDatabaseOptions) {
    this.#label = label;
    this.#clock = clock;
    this.#writeDelayMs = writeDelayMs;
    this.#readDelayMs = readDelayMs;
  }

  get isOpen(): boolean {
    return this.#handles.size > 0;
  }

  /** The number of durable rows. */
  get size(): number {
    return this.#rows.size;
  }

  /** The number of batches submitted but not yet durable. */
  get pendingCount(): number {
    return this.#pending.length;
  }

  copyTo(other: MemoryDatabase): void {
    other.#rows = this.#rows.copy();
  }

  open(): MemoryStorage {
    const handle = this.#createHandle();
    this.#handles.add(handle);
    return handle;
  }

  /**
   * Simulates a process crash: invalidates open storages, suppresses their callbacks, and keeps or drops each pending
   * batch according to `mode` and `random`. Also clears a failed or frozen state.
   */
  crash(random: Random, mode: CrashMode): void {
    const undecided = [...this.#failedBatches, ...this.#pending];
    const keptCount = mode === 'prefix' ? Math.floor(random() * (undecided.length + 1)) : 0;
    for (const [index, { batch }] of undecided.entries()) {
      const isKept = mode === 'prefix' ? index < keptCount : this.#survives(batch, random());
      if (isKept) this.#apply(batch);
    }
    this.#pending = [];
    this.#incarnation += 1;
    this.#lastDueMs = 0;
    this.#isFrozen = false;
    this.#dueWhileFrozen = 0;
    this.#failure = undefined;
    this.#hasFailed = false;
    this.#failedBatches = [];
    for (const handle of this.#handles) handle.die();
    this.#handles.clear();
  }

  /** Simulates a hanging disk: no batch becomes durable until `thaw`. Reads still work. */
  freeze(): void {
    this.#isFrozen = true;
  }

  thaw(): void {
    this.#isFrozen = false;
    const dueCount = this.#dueWhileFrozen;
    this.#dueWhileFrozen = 0;
    for (let index = 0; index < dueCount; index += 1) this.#after(0, () => this.#complete());
  }

  /**
   * Fails all pending and future batches until the next crash. As on a real disk, a failed batch may still have been
   * persisted: the crash keeps or drops it.
   */
  fail(reason: string): void {
    this.#failure ??= new CodedError('storage-failed', `storage ${this.#label}: ${reason}`);
  }

  /** Simulates bit rot: silently changes a row, or deletes it if `value` is null. */
  decay(key: string, value: Uint8Array | null): void {
    if (value === null) this.#rows.delete(key);
    else this.#rows.put(key, value);
  }

  #survives(batch: readonly Write[], draw: number): boolean {
    return this.isJournal ? survivesPowerCut(batch, seededRandom(Math.floor(draw * 2 ** 32))) : draw < 0.5;
  }

  #createHandle(): MemoryStorage {
    const handle = new MemoryStorage(this.#label, {
      failure: () => (this.#hasFailed ? this.#failure : undefined),
      rows: () => this.#rows,
      after: (delayMs, run) => this.#after(delayMs, run),
      readDelayMs: this.#readDelayMs,
      write: (batch, done) => this.#write(batch, done),
      closed: () => this.#handles.delete(handle),
    });
    return handle;
  }

  #after(delayMs: number, run: () => void): void {
    const incarnation = this.#incarnation;
    this.#clock.after(delayMs, () => {
      if (incarnation === this.#incarnation) run();
    });
  }

  #write(batch: readonly Write[], done: (error: Error | null) => void): void {
    const nowMs = this.#clock.monotonic();
    this.#lastDueMs = Math.max(this.#lastDueMs, nowMs + this.#writeDelayMs());
    this.#pending.push({ batch, done });
    this.batchCount += 1;
    this.#after(this.#lastDueMs - nowMs, () => this.#complete());
  }

  /** Whichever timer fires, the oldest batch is completed: order never depends on how the clock breaks ties. */
  #complete(): void {
    if (this.#isFrozen) {
      this.#dueWhileFrozen += 1;
      return;
    }
    const oldest = this.#pending.shift();
    assert(oldest !== undefined, 'a timer without a batch');
    if (this.#failure !== undefined) {
      this.#hasFailed = true;
      this.#failedBatches.push(oldest);
      oldest.done(this.#failure);
      return;
    }
    this.#apply(oldest.batch);
    oldest.done(null);
  }

  #apply(batch: readonly Write[]): void {
    for (const write of batch) {
      if (write.type === 'put') this.#rows.put(write.key, write.value);
      else this.#rows.delete(write.key);
    }
  }
}

/** A handle to a `MemoryDatabase`, created by its `open`. */
export class MemoryStorage implements Storage, Journal {
  /** Empty unless a test sets it to simulate detected corruption. */
  damage: readonly JournalDamage[] = [];
  readonly #label: string;
  readonly #database: DatabaseAccess;
  #state: 'open' | 'closed' | 'dead' = 'open';
  #writesInFlight = 0;
  #onDrained: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  constructor(label: string, database: DatabaseAccess) {
    this.#label = label;
    this.#database = database;
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  get(key: string): Uint8Array | undefined {
    const refusal = this.#accessError();
    if (refusal !== undefined) throw refusal;
    return this.#database.rows().get(key);
  }

  scan(range: ScanRange, done: (error: Error | null, rows: readonly Row[]) => void): void {
    this.#scanRows(this.#database.rows(), range, done);
  }

  keys(prefix: string): readonly string[] {
    const range = { from: prefix, to: endOfPrefix(prefix), limit: Number.POSITIVE_INFINITY };
    return this.#database
      .rows()
      .scan(range)
      .map(({ key }) => key);
  }

  read(key: string, done: (error: Error | null, value: Uint8Array | undefined) => void): void {
    this.scan({ from: key, to: `${key} `, limit: 1 }, (error, rows) => done(error, rows[0]?.value));
  }

  write(batch: readonly Write[], done: (error: Error | null) => void): void {
    assertBatch(batch);
    if (this.#state === 'dead') return;
    const refusal = this.#accessError();
    if (refusal !== undefined) {
      this.#database.after(0, () => done(refusal));
      return;
    }
    this.#writesInFlight += 1;
    this.#database.write(batch, (error) => {
      this.#writesInFlight -= 1;
      done(error);
      if (this.#writesInFlight === 0) this.#onDrained?.();
    });
  }

  snapshot(): StorageSnapshot {
    const refusal = this.#accessError();
    if (refusal !== undefined) throw refusal;
    const rows = this.#database.rows().copy();
    let isOpen = true;
    return {
      scan: (range, done) => {
        if (isOpen) this.#scanRows(rows, range, done);
        else this.#database.after(0, () => done(closedError(`a snapshot of ${this.#label}`), []));
      },
      close: () => {
        isOpen = false;
      },
    };
  }

  /** Waits for pending batches. Never resolves if the process crashes first. */
  close(): Promise<void> {
    this.#closing ??= this.#finish();
    return this.#closing;
  }

  #finish(): Promise<void> {
    if (this.#state === 'dead') return new Promise(() => {});
    this.#state = 'closed';
    return new Promise((resolve) => {
      const finish = (): void => {
        this.#database.closed();
        resolve();
      };
      if (this.#writesInFlight === 0) finish();
      else this.#onDrained = finish;
    });
  }

  /** Called when the process crashes. No callbacks run afterwards. */
  die(): void {
    this.#state = 'dead';
  }

  #scanRows(rows: SortedRows, range: ScanRange, done: (error: Error | null, rows: readonly Row[]) => void): void {
    if (this.#state === 'dead') return;
    const refusal = this.#accessError();
    const found = refusal === undefined ? rows.scan(range) : [];
    this.#database.after(this.#database.readDelayMs(), () => done(refusal ?? null, found));
  }

  #accessError(): CodedError | undefined {
    if (this.#state !== 'open') return closedError(`storage ${this.#label}`);
    return this.#database.failure();
  }
}

/** The interface through which a storage accesses its database. */
interface DatabaseAccess {
  failure(): CodedError | undefined;
  rows(): SortedRows;
  after(delayMs: number, run: () => void): void;
  readonly readDelayMs: () => number;
  write(batch: readonly Write[], done: (error: Error | null) => void): void;
  closed(): void;
}

interface PendingBatch {
  readonly batch: readonly Write[];
  readonly done: (error: Error | null) => void;
}

function closedError(what: string): CodedError {
  return new CodedError('stopped', `${what} is closed`);
}

function noDelay(): number {
  return 0;
}
