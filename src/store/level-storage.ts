/** Implements the `Storage` interface, an ordered key-value store, on LevelDB. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { ClassicLevel } from 'classic-level';
import { CodedError, messageOf } from '../base/errors.ts';
import { mayStartNativeWork, trackNativeWork } from '../base/process/system-native-work.ts';
import { openIterator } from './level-iterators.ts';
import { type Entry, Pager, SCAN_BYTES } from './level-pager.ts';
import { Reclaimer, type ReclaimOptions } from './level-reclaimer.ts';
import { codeOf, isCorruptionError, openError } from './open-error.ts';
import type { Row, ScanRange, Storage, StorageSnapshot, Write } from './storage.ts';
import { GroupCommit } from './system-group-commit.ts';
import { countSnapshots, openHandle } from './system-level-handles.ts';

/**
 * Opens or creates a LevelDB. All threads of this process share the open database; other processes are refused. Closing
 * the first handle waits until the others have closed. Without `reclaim`, only LevelDB's own compactions free space.
 */
export async function openLevelStorage(
  directory: string,
  memoryBytes = MEMORY_BYTES,
  reclaim?: ReclaimOptions,
): Promise<Storage> {
  const create = (): ClassicLevel<string, Uint8Array> =>
    new ClassicLevel<string, Uint8Array>(directory, {
      keyEncoding: 'utf8',
      valueEncoding: 'view',
      multithreading: true,
      writeBufferSize: memoryBytes,
      // The operating system caches the files too, and the state has its own cache of rows.
      cacheSize: memoryBytes / 4,
    });
  try {
    const { level, close } = await openHandle(directory, create);
    return new LevelStorage(level, close, reclaim);
  } catch (error) {
    throw levelError(directory, error);
  }
}

/** Every batch is synced, because LevelDB may lose an unsynced batch yet keep a later synced one. */
class LevelStorage extends GroupCommit implements Storage {
  readonly #level: ClassicLevel<string, Uint8Array>;
  readonly #close: () => Promise<void>;
  readonly #reclaim: ReclaimOptions | undefined;
  readonly #snapshots = new Set<Pager>();
  #reclaimer: Reclaimer | undefined;
  /** The keys that the next commit writes again unchanged. Only there can no other write intervene. */
  readonly #rewritten: string[] = [];

  constructor(level: ClassicLevel<string, Uint8Array>, close: () => Promise<void>, reclaim?: ReclaimOptions) {
    super(level.location);
    this.#level = level;
    this.#close = close;
    this.#reclaim = reclaim;
  }

  startReclaiming(): void {
    if (this.#reclaimer !== undefined || this.#reclaim === undefined) return;
    const level = (): ClassicLevel<string, Uint8Array> => {
      const refusal = this.refusal();
      if (refusal !== undefined) throw refusal;
      return this.#level;
    };
    const rewrite = (keys: readonly string[]): Promise<void> =>
      new Promise((resolve, reject) => {
        this.#rewritten.push(...keys);
        this.write([], (error) => (error === null ? resolve() : reject(error)));
      });
    this.#reclaimer = new Reclaimer({ label: this.label, level, rewrite }, this.#reclaim);
  }

  get(key: string): Uint8Array | undefined {
    const refusal = this.refusal();
    if (refusal !== undefined) throw refusal;
    try {
      return this.#level.getSync(key);
    } catch (error) {
      throw this.fail('read', error);
    }
  }

  fileBytes(from: string, to: string): Promise<number> {
    const refusal = this.refusal();
    return refusal === undefined ? trackNativeWork(this.#level.approximateSize(from, to)) : Promise.reject(refusal);
  }

  scan(range: ScanRange, done: (error: Error | null, rows: readonly Row[]) => void): void {
    const { from, to, limit, reverse = false } = range;
    const options = { gte: from, lt: to, limit, reverse, highWaterMarkBytes: SCAN_BYTES };
    this.#read(() => openIterator(this.#level, options).all(), done);
  }

  snapshot(starts: readonly string[] = ['']): StorageSnapshot {
    const refusal = this.refusal();
    if (refusal !== undefined) throw refusal;
    const pager = new Pager(this.#level, starts);
    this.#snapshots.add(pager);
    countSnapshots(1);
    return {
      scan: (range, done) => {
        if (this.#snapshots.has(pager)) this.#read(() => pager.page(range), done, true);
        else setImmediate(done, this.closedError('a snapshot of'), []);
      },
      close: () => {
        if (!this.#snapshots.delete(pager)) return;
        countSnapshots(-1);
        void pager.close();
      },
    };
  }

  protected override commit(writes: readonly Write[]): Promise<void> {
    this.startReclaiming();
    this.#reclaimer?.countWrites(writes);
    return trackNativeWork(this.#commit(writes));
  }

  async #commit(writes: readonly Write[]): Promise<void> {
    const backpressure = this.#reclaimer?.backpressure;
    if (backpressure !== undefined) await backpressure;
    // A chained batch calls the binding directly, and is several times cheaper than an array of operations.
    const chained = this.#level.batch();
    for (const key of this.#rewritten.splice(0)) {
      const value = this.#level.getSync(key);
      if (value === undefined) chained.del(key);
      else chained.put(key, value);
    }
    for (const [at, write] of writes.entries()) {
      if (write.type === 'put') chained.put(write.key, write.value);
      else chained.del(write.key);
      if (at % WRITES_PER_TURN === WRITES_PER_TURN - 1) await nextTurn();
    }
    await chained.write(SYNCED);
  }

  protected override release(): Promise<void> {
    this.#reclaimer?.stop();
    countSnapshots(-this.#snapshots.size);
    this.#snapshots.clear();
    return this.#close();
  }

  protected override refusal(): CodedError | undefined {
    return super.refusal() ?? (mayStartNativeWork() ? undefined : this.closedError());
  }

  /** Corruption in a snapshot fails only that scan: scrubs and backups read blocks that the server may never need. */
  #read(
    entries: () => Promise<readonly Entry[]>,
    done: (error: Error | null, rows: readonly Row[]) => void,
    isSnapshot = false,
  ): void {
    const refusal = this.refusal();
    if (refusal !== undefined) {
      setImmediate(done, refusal, []);
      return;
    }
    trackNativeWork(entries()).then(
      (found) =>
        done(
          null,
          found.map(([key, value]) => ({ key, value })),
        ),
      (error: unknown) => {
        const isFinal = !isSnapshot || !isCorruptionError(error);
        done(this.refusal() ?? (isFinal ? this.fail('read', error) : this.errorOf('read', error)), []);
      },
    );
  }
}

/** A large batch yields to the event loop after this many writes. */
const WRITES_PER_TURN = 2_000;
const SYNCED = { sync: true } as const;
/** The size of each of up to two write buffers. Less would mean more compaction. */
const MEMORY_BYTES = 8 * 1024 * 1024;

function levelError(directory: string, error: unknown): CodedError {
  const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
  const code = codeOf(cause);
  if (code === 'LEVEL_LOCKED') {
    return new CodedError('directory-unusable', `${directory} is in use by another process`, { cause });
  }
  if (code === 'LEVEL_CORRUPTION') {
    return new CodedError('directory-unusable', `${directory} is damaged: ${messageOf(cause)}`, { cause });
  }
  return openError(`cannot open ${directory}`, cause);
}
