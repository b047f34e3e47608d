/**
 * Returns the space of deleted rows to the file system. LevelDB compacts only as data arrives, and a deletion adds almost none.
 *
 * The first and last key of each table file are a sample of its rows: if they were deleted or overwritten, the file is
 * probably garbage. So finding it needs no bookkeeping, even after a restart. One step compacts the files that hold one
 * such key, on LevelDB's own thread, and only if the disk has space for the result.
 */
import { readdir } from 'node:fs/promises';
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises';
import type { ClassicLevel } from 'classic-level';
import { trackNativeWork } from '../base/process/system-native-work.ts';
import type { Log } from '../base/telemetry.ts';
import { bytesText } from '../base/text/disk-text.ts';
import { openIterator } from './level-iterators.ts';
import { type Entry, Pager } from './level-pager.ts';
import { endOfPrefix, type Write } from './storage.ts';
import { hasOpenSnapshots } from './system-level-handles.ts';
import {
  bytesOf,
  GARBAGE_BYTES_MIN,
  isUnmerged,
  parseTableFiles,
  splitKeys,
  stepBytes,
  type TableFile,
  toleratedBytes,
} from './table-files.ts';

export interface ReclaimOptions {
  readonly freeBytes: () => Promise<number>;
  /** Called with the estimated garbage if compacting it needs more space than is free. */
  readonly onNoSpace?: (garbageBytes: number) => Promise<void>;
  readonly log?: Pick<Log, 'warn'> | undefined;
  /** The time between checks for garbage. Default 10 s. */
  readonly intervalMs?: number;
}

export interface ReclaimedStore {
  readonly label: string;
  /** Throws once the store has failed or is closing. */
  readonly level: () => ClassicLevel<string, Uint8Array>;
  /** Writes the keys' current values, or their deletions, again. */
  readonly rewrite: (keys: readonly string[]) => Promise<void>;
}

const INTERVAL_MS = 10_000;
/** A store is busy if it gets this many writes between two checks. A large row counts as several. */
const BUSY_WRITES = 2_000;
const BYTES_PER_WRITE = 2_048;
const SAMPLED_FILES = 32;
const SAMPLED_ROWS = 100;
const SAMPLED_BYTES = 128 * 1024;
/** LevelDB measures a range in whole blocks of each level. */
const BLOCK_SLACK_BYTES = 32 * 1024;
/** A step creates files with other outer keys, which the next round examines. */
const ROUNDS_MAX = 5;
/** Stays free during a step, for the node's other writes. */
const RESERVED_BYTES = 4 * 2 ** 20;
/** A blocked compaction is logged at the third check in a row, and then hourly. */
const BLOCKED_CHECKS = { first: 3, every: 360 } as const;
/** After a scan has found too many live rows, the next one waits for this multiple of its duration. */
const SCAN_PAUSE_FACTOR = 10;
/** With less than `freeBytes` on the disk, level 0 is merged after every `writtenBytes`, if the result fits. */
const EARLY_MERGE = { freeBytes: 2 ** 30, writtenBytes: 12 * 2 ** 20, concurrentBytes: 4 * 2 ** 20 } as const;
/** About what a deletion takes in the write buffer. */
const ROW_OVERHEAD_BYTES = 64;
const UNCACHED = { fillCache: false } as const;

export class Reclaimer {
  readonly #store: ReclaimedStore;
  readonly #freeBytes: () => Promise<number>;
  readonly #timer: NodeJS.Timeout;
  readonly #log: ReclaimOptions['log'];
  /** The live bytes that the last complete scan found, plus all that were written since it started. */
  #liveBytesMax = Number.POSITIVE_INFINITY;
  readonly #onNoSpace: ReclaimOptions['onNoSpace'];
  #garbageBytes = 0;
  #nextScanMs = 0;
  #blockedChecks = 0;
  #writes = 0;
  #checks = 0;
  #isChecking = false;
  #bytesSinceMerge = 0;
  #isMerging = false;
  #lastWork = Promise.resolve();
  #merge: Promise<unknown> | undefined;

  constructor(store: ReclaimedStore, { freeBytes, onNoSpace, log, intervalMs = INTERVAL_MS }: ReclaimOptions) {
    this.#store = store;
    this.#freeBytes = freeBytes;
    this.#onNoSpace = onNoSpace;
    this.#log = log;
    this.#timer = setInterval(() => void this.#check(), intervalMs).unref();
  }

  countWrites(writes: readonly Write[]): void {
    let bytes = 0;
    for (const write of writes) if (write.type === 'put') bytes += write.key.length + write.value.length;
    this.#writes += writes.length + bytes / BYTES_PER_WRITE;
    this.#liveBytesMax += bytes;
    this.#bytesSinceMerge += bytes + writes.length * ROW_OVERHEAD_BYTES;
    const isMergeDue = this.#bytesSinceMerge >= EARLY_MERGE.writtenBytes && !this.#isMerging;
    if (isMergeDue && writes[0] !== undefined) void this.#mergeEarly(writes[0].key);
  }

  /** The merge that the next write must wait for, if any. It would otherwise grow by each buffer that fills meanwhile. */
  get backpressure(): Promise<unknown> | undefined {
    return this.#bytesSinceMerge >= EARLY_MERGE.concurrentBytes ? this.#merge : undefined;
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /**
   * LevelDB merges four write buffers at once, whether or not the result fits. On a disk that has filled up meanwhile, the
   * very writes that delete data would start that compaction and stop the node.
   */
  async #mergeEarly(writtenKey: string): Promise<void> {
    this.#isMerging = true;
    await this.#inTurn(async () => {
      this.#bytesSinceMerge = 0;
      const freeBytes = await this.#freeBytes();
      if (freeBytes >= EARLY_MERGE.freeBytes) return;
      const files = this.#files();
      // Waiting for a snapshot would only postpone a larger compaction, so allow for the files that it keeps.
      const neededBytes = (hasOpenSnapshots() ? 2 : 1) * stepBytes(files) + EARLY_MERGE.writtenBytes + RESERVED_BYTES;
      if (freeBytes < neededBytes) return;
      const key = files.find(isUnmerged)?.first ?? writtenKey;
      await this.#rewrite(key);
      this.#merge = Promise.allSettled([this.#compact(key, { blocksWrites: true })]);
      await this.#merge;
      this.#merge = undefined;
    });
    this.#isMerging = false;
  }

  async #check(): Promise<void> {
    const isBusy = this.#writes >= BUSY_WRITES;
    this.#writes = 0;
    if (this.#isChecking) return;
    this.#isChecking = true;
    const blockedChecks = this.#blockedChecks;
    await this.#inTurn(async () => {
      if (await this.#isDue(isBusy)) for (let round = 0; round < ROUNDS_MAX && (await this.#round());) round += 1;
      else if (!isBusy) await this.#removeObsoleteFiles();
    });
    this.#isChecking = false;
    if (this.#blockedChecks === blockedChecks) this.#blockedChecks = 0;
  }

  /** Concurrent steps would count on the same free space, and each would block a thread of the I/O pool. */
  #inTurn(work: () => Promise<void>): Promise<void> {
    this.#lastWork = this.#lastWork.then(work).catch(() => {
      // The store is closing, or the disk is failing, which stops the node on its next write.
    });
    return this.#lastWork;
  }

  async #isDue(isBusy: boolean): Promise<boolean> {
    const files = this.#files();
    const sizeBytes = bytesOf(files);
    if (sizeBytes < GARBAGE_BYTES_MIN) return false;
    const tolerated = toleratedBytes(sizeBytes, await this.#freeBytes(), isBusy);
    if (sizeBytes < tolerated) return false;
    const stride = Math.ceil(files.length / SAMPLED_FILES);
    const offset = this.#checks++ % stride;
    let garbageBytes = 0;
    for (const file of files.filter((_, at) => at % stride === offset))
      garbageBytes += (stride * file.bytes * (await this.#suspectKeys(file)).length) / 2;
    this.#garbageBytes = garbageBytes;
    return garbageBytes >= tolerated;
  }

  /** Compacts each suspect file that is still there when its turn comes. Returns whether to continue. */
  async #round(): Promise<boolean> {
    const before = this.#files();
    let files = before;
    for (const file of before) {
      const [key] = await this.#suspectKeys(file);
      if (key === undefined || !files.some(({ first, last }) => first === key || last === key)) continue;
      if (!(await this.#mayStep())) return false;
      await this.#rewrite(key);
      await this.#compact(key);
      files = this.#files();
    }
    return bytesOf(before) - bytesOf(files) >= GARBAGE_BYTES_MIN;
  }

  /** LevelDB rewrites a file of the last level only to merge a newer version of a key into it. */
  #rewrite(key: string): Promise<void> {
    return this.#store.rewrite([key, ...splitKeys(this.#files())]);
  }

  async #compact(key: string, { blocksWrites = false } = {}): Promise<void> {
    const startMs = performance.now();
    await trackNativeWork(this.#store.level().compactRange(key, key));
    // Leave half of the time to LevelDB's own compactions, which writes may wait for.
    await pause(performance.now() - startMs, undefined, { ref: blocksWrites });
  }

  async #mayStep(): Promise<boolean> {
    const files = this.#files();
    // A snapshot keeps the files that a compaction replaces. That is worth a warning only if space is short.
    if (hasOpenSnapshots()) {
      if ((await this.#freeBytes()) < bytesOf(files))
        this.#blocked('a backup or a snapshot transfer is reading it. Wait for that to end, or cancel the backup');
      return false;
    }
    const missingBytes = await this.#missingBytes(stepBytes(files));
    if (missingBytes === 0) return true;
    await this.#onNoSpace?.(this.#garbageBytes);
    this.#blocked(`compaction needs up to ${bytesText(missingBytes)} more. Free that much, or enlarge the disk`);
    return false;
  }

  #blocked(why: string): void {
    this.#blockedChecks += 1;
    if (this.#blockedChecks % BLOCKED_CHECKS.every === BLOCKED_CHECKS.first)
      this.#log?.warn(`cannot free the disk space of deleted data: ${why}`, { store: this.#store.label });
  }

  /** Each returned key stands for half of the file. */
  async #suspectKeys(file: TableFile): Promise<readonly string[]> {
    const keys = [file.first, file.last];
    if (isUnmerged(file)) return keys;
    await nextTurn();
    const deleted = keys.filter((key) => this.#store.level().getSync(key, UNCACHED) === undefined);
    return deleted.length === 0 && (await this.#isBloated(file)) ? keys : deleted;
  }

  /** Whether the file's first rows take much more space than their current values, as after they were overwritten. */
  async #isBloated({ first, last }: TableFile): Promise<boolean> {
    const iterator = openIterator(this.#store.level(), {
      ...UNCACHED,
      gte: first,
      lte: last,
      highWaterMarkBytes: SAMPLED_BYTES,
    });
    // A closed iterator keeps its last chunk in native memory until a full garbage collection, which may be minutes away.
    const sample = async (): Promise<Entry[]> => [
      ...(await iterator.nextv(SAMPLED_ROWS - 1)),
      ...(await iterator.nextv(1)),
    ];
    const rows = await trackNativeWork(sample().finally(() => iterator.close()));
    const liveBytes = rows.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
    const storedBytes = await trackNativeWork(this.#store.level().approximateSize(first, rows.at(-1)?.[0] ?? first));
    return storedBytes > 1.25 * liveBytes + BLOCK_SLACK_BYTES;
  }

  /** A compaction also flushes the write buffer. Beyond that it writes live rows, which may be far less than `bytes`. */
  async #missingBytes(bytes: number): Promise<number> {
    const bufferBytes = Number(this.#store.level().getProperty('leveldb.approximate-memory-usage'));
    const leftBytes = (await this.#freeBytes()) - bufferBytes - RESERVED_BYTES;
    const missing = (): number => Math.max(0, Math.min(bytes, this.#liveBytesMax) - leftBytes);
    if (missing() > 0 && leftBytes > 0 && performance.now() >= this.#nextScanMs) await this.#measureLive(leftBytes);
    return missing();
  }

  /** Gives up beyond `bytesMax`, but passes over all garbage on the way, so it must not run for each step. */
  async #measureLive(bytesMax: number): Promise<void> {
    const startMs = performance.now();
    const pager = new Pager(this.#store.level(), ['']);
    this.#liveBytesMax = 0;
    try {
      for (let from = ''; this.#liveBytesMax <= bytesMax;) {
        const rows = await trackNativeWork(pager.page({ from, to: endOfPrefix(''), limit: SAMPLED_ROWS }));
        for (const [key, value] of rows) this.#liveBytesMax += key.length + value.length;
        if (rows.length < SAMPLED_ROWS) return;
        from = `${rows.at(-1)?.[0]}\0`;
      }
      this.#liveBytesMax = Number.POSITIVE_INFINITY;
      this.#nextScanMs = performance.now() + SCAN_PAUSE_FACTOR * (performance.now() - startMs);
    } finally {
      await pager.close();
    }
  }

  /** Files that were being read when a compaction replaced them stay until the next one, which may be of no key. */
  async #removeObsoleteFiles(): Promise<void> {
    const names = await readdir(this.#store.level().location);
    if (names.filter((name) => name.endsWith('.ldb')).length <= this.#files().length || hasOpenSnapshots()) return;
    if ((await this.#missingBytes(0)) === 0) await trackNativeWork(this.#store.level().compactRange('\0', '\0'));
  }

  #files(): readonly TableFile[] {
    return parseTableFiles(this.#store.level().getProperty('leveldb.sstables'));
  }
}
