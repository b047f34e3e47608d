/**
 * Streams the durable state as a Raft snapshot, and installs received ones. A snapshot is written to a separate
 * storage, and the pointer file switches to it only after its row hash is verified.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import type { SnapshotMeta, SnapshotPort, SnapshotReader, SnapshotWriter } from '../../raft/model/raft-protocol.ts';
import type { Disk } from '../../store/disk.ts';
import {
  isStorageKey,
  type PutWrite,
  type Row,
  type ScanRange,
  type Storage,
  type StorageSnapshot,
} from '../../store/storage.ts';
import { readMeta, type State } from '../state/core/state.ts';
import { checkLevel, OLDEST_LEVEL, oldLevelError } from '../state/model/feature-level.ts';
import { decodeRow } from '../state/model/row-bytes.ts';
import { keys } from '../state/model/row-keys.ts';
import type { MetaRow } from '../state/model/rows.ts';
import { type CheckedStorage, openChecked } from './checked-storage.ts';
import { RowSum } from './row-sum.ts';
import { FIRST_NAME, type OpenedStorage, pointToState } from './state-names.ts';

const CHUNK_BYTES = 200 * 1024;
/** A row that would not fit the default `max_payload` of NATS continues in the next chunk. */
const CHUNK_BYTES_MAX = 1023 * 1024;
/** Far larger than any row, so that a damaged length cannot make the receiver buffer the whole snapshot. */
const PARTIAL_BYTES_MAX = 64 * 1024 * 1024;
const NO_BYTES: Uint8Array = new Uint8Array(0);
const ROWS_PER_PAGE = 500;
/** A page is verified in one turn. */
const PAGE_BYTES = 512 * 1024;
const LEFT_MS = 60_000;
/** A leader's stored state lags behind its log, so it may be too old for a moment after the level has risen. */
const TOO_OLD_MS = 30_000;
const ALL_ROWS = { from: '', to: '\x7f' };

/** Returns the index and term of the last entry applied to the stored state. */
export function stateMeta(storage: Storage): SnapshotMeta {
  const { appliedIndex, appliedTerm } = readMeta(storage);
  return { index: appliedIndex, term: appliedTerm };
}

export function createSnapshotPort(options: {
  readonly disk: Disk;
  readonly state: State;
  readonly names: OpenedStorage;
  readonly clock: Clock;
  /** Called when the state moves to another storage, so that read handles can follow. */
  readonly onReplaced: (name: string, storage: CheckedStorage) => void;
}): SnapshotPort & { close(): void } {
  const { disk, state, clock } = options;
  const leftovers = new Leftovers(disk);
  let { name: present, kept, storage: current } = options.names;
  let attempts = 0;
  let removal: Timer | undefined;
  let tooOldSinceMs: number | undefined;
  const refuseOld = (meta: MetaRow): Error => {
    const error = oldLevelError('the cluster', meta);
    tooOldSinceMs ??= clock.monotonic();
    if (clock.monotonic() - tooOldSinceMs >= TOO_OLD_MS) throw error;
    return error;
  };
  const onInstalled = (name: string, storage: CheckedStorage, closing: Promise<void>): void => {
    // Readers with their own handle switch over long before the old storage is removed.
    leftovers.add(present, closing);
    if (kept !== null) leftovers.add(kept, closing);
    [present, kept, current] = [name, null, storage];
    removal?.cancel();
    removal = clock.after(LEFT_MS, () => leftovers.remove());
    options.onReplaced(name, storage);
  };
  return {
    open(done) {
      // The follower would reject every attempt.
      if (current.damage !== null) return done(current.damage, null);
      const snapshot = current.snapshot([ALL_ROWS.from], 'snapshot');
      snapshot.scan({ from: keys.meta, to: `${keys.meta}\0`, limit: 1 }, (error, rows) => {
        const row = rows[0];
        if (error !== null || row === undefined) {
          snapshot.close();
          return done(error ?? new Error('there is no state yet'), null);
        }
        done(null, new RowReader(snapshot, decodeRow<MetaRow>(row.value)));
      });
    },
    receive(meta, done) {
      const { appliedIndex } = state.meta;
      if (meta.index <= appliedIndex) {
        return done(
          new Error(`the snapshot at index ${meta.index} is obsolete: entry ${appliedIndex} is already applied`),
          null,
        );
      }
      // Each attempt needs a unique name, since the previous storage may still be closing, or be kept.
      attempts += kept?.endsWith(`-${attempts + 1}`) ? 2 : 1;
      const name = `${FIRST_NAME}-${meta.index}-${meta.term}-${attempts}`;
      leftovers.remove();
      openChecked(disk, name).then(
        (storage) => done(null, new RowWriter({ disk, state, name, storage, meta, leftovers, onInstalled, refuseOld })),
        (error: Error) => done(error, null),
      );
    },
    close: () => removal?.cancel(),
  };
}

class RowReader implements SnapshotReader {
  readonly meta: SnapshotMeta;
  readonly #snapshot: StorageSnapshot;
  readonly #sum = new RowSum();
  #from: string | null = ALL_ROWS.from;
  #rows: Row[] = [];
  /** The rest of a row that was split. */
  #unsent = NO_BYTES;

  constructor(snapshot: StorageSnapshot, meta: MetaRow) {
    this.#snapshot = snapshot;
    this.meta = { index: meta.appliedIndex, term: meta.appliedTerm };
  }

  next(done: (error: Error | null, chunk: Uint8Array | null) => void): void {
    if (this.#unsent.length > 0) return done(null, this.#split(this.#unsent));
    if (this.#rows.length > 0) return done(null, this.#take());
    if (this.#from === null) return done(null, null);
    const range: ScanRange = { from: this.#from, to: ALL_ROWS.to, limit: ROWS_PER_PAGE, enoughBytes: PAGE_BYTES };
    this.#snapshot.scan(range, (error, rows) => {
      if (error !== null) return done(error, null);
      const last = rows.at(-1);
      this.#from = last === undefined ? null : `${last.key}\0`;
      this.#sum.add(rows);
      const damage = this.#from === null ? this.#sum.damage(this.meta.index) : null;
      if (damage !== null) {
        this.#snapshot.reportDamage?.(damage);
        return done(damage, null);
      }
      this.#rows = [...rows];
      done(null, rows.length === 0 ? null : this.#take());
    });
  }

  close(): void {
    this.#snapshot.close();
  }

  /** Encodes as many rows as fit a chunk, at least one, each as `u32 key length, key, u32 value length, value`. */
  #take(): Uint8Array {
    const parts: Buffer[] = [];
    let bytes = 0;
    let count = 0;
    for (const { key, value } of this.#rows) {
      if (count > 0 && bytes + value.length + key.length > CHUNK_BYTES) break;
      const head = Buffer.alloc(8 + key.length);
      head.writeUInt32BE(key.length, 0);
      head.write(key, 4, 'latin1');
      head.writeUInt32BE(value.length, 4 + key.length);
      parts.push(head, Buffer.from(value.buffer, value.byteOffset, value.byteLength));
      bytes += head.length + value.length;
      count += 1;
    }
    this.#rows = this.#rows.slice(count);
    return this.#split(Buffer.concat(parts));
  }

  #split(bytes: Uint8Array): Uint8Array {
    this.#unsent = bytes.subarray(CHUNK_BYTES_MAX);
    return bytes.subarray(0, CHUNK_BYTES_MAX);
  }
}

interface Receiving {
  readonly disk: Disk;
  readonly state: State;
  /** `closing` resolves when the previous storage is closed. */
  readonly onInstalled: (name: string, storage: CheckedStorage, closing: Promise<void>) => void;
  /** Returns the error for a state below `OLDEST_LEVEL`, or throws it to stop the server. */
  readonly refuseOld: (meta: MetaRow) => Error;
  readonly name: string;
  readonly storage: CheckedStorage;
  readonly meta: SnapshotMeta;
  readonly leftovers: Leftovers;
}

/** Abandoned storages, removed a minute after an install, before the next snapshot, or at the next start. */
class Leftovers {
  readonly #disk: Disk;
  readonly #closed: string[] = [];

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Marks a storage for removal once `closing` resolves. */
  add(name: string, closing: Promise<void>): void {
    void closing.then(() => this.#closed.push(name));
  }

  remove(): void {
    for (const name of this.#closed.splice(0)) {
      this.#disk.removeStorage(name).catch(() => {
        // The next start removes it.
      });
    }
  }
}

class RowWriter implements SnapshotWriter {
  readonly #receiving: Receiving;
  readonly #sum = new RowSum();
  /** The start of a row that continues in the next chunk. */
  #partial = NO_BYTES;
  #isAborted = false;
  #isInstalled = false;

  constructor(receiving: Receiving) {
    this.#receiving = receiving;
  }

  write(chunk: Uint8Array, done: (error: Error | null) => void): void {
    const { rows: batch, rest } = rowsOfChunk(Buffer.concat([this.#partial, chunk]));
    if (rest.length > PARTIAL_BYTES_MAX || !batch.every(({ key }) => isStorageKey(key))) return done(this.#damaged());
    this.#partial = rest;
    this.#sum.add(batch);
    this.#receiving.storage.write(batch, done);
  }

  #damaged(): Error {
    return new Error(`the state for index ${this.#receiving.meta.index} arrived damaged`);
  }

  finish(done: (error: Error | null) => void): void {
    const { disk, state, storage, meta, name, onInstalled, refuseOld } = this.#receiving;
    // Throw instead of reporting an error: this build must stop, not request another snapshot. A later level may hash
    // its rows differently, so this check comes first.
    const received = readMeta(storage);
    checkLevel(received, state.knownLevel);
    if (received.cluster !== '' && received.featureLevel < OLDEST_LEVEL) return done(refuseOld(received));
    const found = stateMeta(storage);
    if (this.#partial.length > 0 || found.index !== meta.index || this.#sum.damage(meta.index) !== null) {
      return done(this.#damaged());
    }
    pointToState(disk, name).then(
      () => {
        // The server is shutting down; its next start finds the new state through the pointer file.
        if (this.#isAborted) return;
        const old = state.storage;
        state.replaceStorage(storage);
        this.#isInstalled = true;
        onInstalled(name, storage, old.close());
        done(null);
      },
      (error: Error) => done(error),
    );
  }

  abort(): void {
    if (this.#isInstalled) return;
    this.#isAborted = true;
    const { leftovers, name, storage } = this.#receiving;
    leftovers.add(name, storage.close());
  }
}

/** `rest` is what follows the last complete row. */
function rowsOfChunk(bytes: Buffer): { readonly rows: readonly PutWrite[]; readonly rest: Uint8Array } {
  const rows: PutWrite[] = [];
  for (let offset = 0; ;) {
    const keyEnd = offset + 4 + lengthAt(bytes, offset);
    const valueEnd = keyEnd + 4 + lengthAt(bytes, keyEnd);
    if (valueEnd > bytes.length) return { rows, rest: bytes.subarray(offset) };
    const key = bytes.toString('latin1', offset + 4, keyEnd);
    rows.push({ type: 'put', key, value: bytes.subarray(keyEnd + 4, valueEnd) });
    offset = valueEnd;
  }
}

/** Returns infinity if the length field is truncated, which fails the caller's bounds check. */
function lengthAt(bytes: Buffer, offset: number): number {
  return offset + 4 <= bytes.length ? bytes.readUInt32BE(offset) : Number.POSITIVE_INFINITY;
}
