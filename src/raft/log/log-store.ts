/**
 * The durable Raft log, stored in a journal. Each write is one synced batch with the new entries and the head row.
 *
 *   head                       term, vote, commit, last compacted entry (base), last durable entry, configuration, loss
 *   entries/0000000000000042   a block of entries from 42 on; a later block may overwrite its last entries
 *   installing                 see `writeInstallMarker`
 *
 * Every entry's term and chain hash (a running checksum) stay in memory, and the newest entries are cached. The ballot
 * file has a second copy of the term, vote and configurations. A log that has lost acknowledged entries is `isWounded`.
 */
import { strict as assert } from 'node:assert';
import { CodedError } from '../../base/errors.ts';
import type { Journal, Write } from '../../store/storage.ts';
import { limitBytes } from '../core/log.ts';
import { encodePeerIndexes, PEER_INDEXES_KEY, readPeerIndexes } from '../core/rollback-detection.ts';
import { fromBase, type IndexedConfiguration, withEntries } from '../model/configuration.ts';
import { type BlockEncoder, decodeBlock } from '../model/log-record.ts';
import type { AppendWork, HardState, LogEntry, LogPoint, LogReset, PeerIndexes, StableLog } from '../model/types.ts';
import { type BallotFile, encodeBallot } from './ballot.ts';
import { encodeHead, encodeInstallMarker, HEAD_KEY, INSTALL_MARKER_KEY, type LogHead } from './log-head.ts';
import { type LogRecordInfo, LogRecords, recordKey, type StableEntries } from './stable-entries.ts';

export interface LogContent {
  readonly head: LogHead;
  readonly records: readonly LogRecordInfo[];
  readonly entries: StableEntries;
  readonly configurations: readonly IndexedConfiguration[];
}

interface LogWrite {
  readonly batch: readonly Write[];
  readonly ballot: Buffer | null;
  /** Updates the in-memory view once the write is durable. */
  readonly show: () => void;
  /** Called after `show`, or instead of it with a `storage-failed` error. */
  readonly done: (error: Error | null) => void;
}

export class LogStore implements StableLog {
  readonly encoder: BlockEncoder;
  readonly #journal: Journal;
  readonly #ballot: BallotFile;
  /** Bounded by the caller, which has at most one write of each kind in flight. */
  readonly #writes: LogWrite[] = [];
  #failure: CodedError | null = null;
  // As of the last requested write.
  readonly #records: LogRecords;
  #head: LogHead;
  #nextConfigurations: readonly IndexedConfiguration[];
  // As of the last durable write.
  readonly #entries: StableEntries;
  #configurations: readonly IndexedConfiguration[];
  #isWounded: boolean;

  constructor(journal: Journal, ballot: BallotFile, encoder: BlockEncoder, content: LogContent) {
    this.#journal = journal;
    this.#ballot = ballot;
    this.encoder = encoder;
    this.#records = new LogRecords(encoder, content.records);
    this.#head = content.head;
    this.#nextConfigurations = content.configurations;
    this.#entries = content.entries;
    this.#configurations = content.configurations;
    this.#isWounded = content.head.wound !== null;
  }

  /** Approximate size of all records. */
  get bytes(): number {
    return this.#records.bytes;
  }

  /** As of the last requested write. */
  get hardState(): HardState {
    const { term, vote, commit } = this.#head;
    return { term, vote, commit };
  }

  /** True if acknowledged entries are missing. Until `heal`, this server must not vote or count towards a quorum. */
  get isWounded(): boolean {
    return this.#isWounded;
  }

  get peerIndexes(): PeerIndexes {
    return readPeerIndexes(this.#journal.get(PEER_INDEXES_KEY));
  }

  /** A readable description of the loss and the repair; null if the log is intact. */
  get woundText(): string | null {
    return this.#head.wound;
  }

  get base(): LogPoint {
    return this.#entries.base;
  }

  get configurations(): readonly IndexedConfiguration[] {
    return this.#configurations;
  }

  get lastIndex(): number {
    return this.#entries.lastIndex;
  }

  term(index: number): number {
    return this.#entries.term(index);
  }

  chain(index: number): number {
    return this.#entries.chain(index);
  }

  slice(low: number, high: number, bytesMax: number): readonly LogEntry[] | undefined {
    return this.#entries.slice(low, high, bytesMax);
  }

  /**
   * Writes one atomic, synced batch, and the ballot file if the term, vote or a configuration changed. Calls `done`
   * once everything is durable and visible in this log.
   */
  append(
    { reset, entries, chainBefore, hardState, peerIndexes }: AppendWork,
    done: (error: Error | null) => void,
  ): void {
    const { term, vote } = this.#head;
    const configurationsBefore = this.#nextConfigurations;
    const batch: Write[] = reset === null ? [] : this.#reset(reset);
    if (peerIndexes !== undefined)
      batch.push({ type: 'put', key: PEER_INDEXES_KEY, value: encodePeerIndexes(peerIndexes) });
    const last = entries[entries.length - 1];
    if (last !== undefined) {
      const first = (entries[0] as LogEntry).index;
      const { base, durable } = this.#head;
      assert(first <= durable.index + 1, `raft log: gap before entry ${first}`);
      assert(first > base.index, `raft log: entry ${first} is compacted`);
      batch.push(...this.#records.put(chainBefore, entries));
      this.#head = { ...this.#head, durable: { index: last.index, term: last.term, chain: last.chain } };
      this.#nextConfigurations = withEntries(this.#nextConfigurations, entries);
    }
    this.#head = { ...this.#head, ...hardState };
    const configurations = this.#nextConfigurations;
    const isBallotChanged =
      term !== this.#head.term || vote !== this.#head.vote || configurations !== configurationsBefore;
    const show = (): void => {
      if (reset !== null) this.#entries.restart(reset.point);
      this.#entries.put(entries);
      this.#configurations = configurations;
    };
    this.#write(batch, done, show, isBallotChanged);
  }

  /** Returns `low` and the first indexes of the following records, for parallel calls of `read`. */
  recordStarts(low: number, countMax: number, bytesMax: number): readonly number[] {
    return this.#records.starts(low, countMax, bytesMax);
  }

  /** Reads up to `bytesMax` from the record holding `low`: at least one entry, or none if `low` is compacted. */
  read(
    low: number,
    high: number,
    bytesMax: number,
    done: (error: Error | null, entries: readonly LogEntry[]) => void,
  ): void {
    const record = this.#records.around(low);
    if (record === undefined || low <= this.base.index) {
      done(null, []);
      return;
    }
    const { first, end = high } = record;
    this.#journal.read(recordKey(first), (error, value) => {
      if (error !== null) return done(error, []);
      if (value === undefined) {
        // The record was compacted meanwhile, or is lost.
        return low <= this.base.index ? done(null, []) : done(damaged(`entry ${low} is missing`), []);
      }
      const block = decodeBlock(this.encoder.cluster, value);
      if (block === undefined) return done(damaged(`entry ${low}: its record is broken`), []);
      const to = Math.min(high - first, end - first, block.entries.length);
      done(null, limitBytes(block.entries, low - first, to, bytesMax));
    });
  }

  /**
   * Deletes records that have no entry above `index`, and returns the new base index. If there is no such record, calls
   * `done` synchronously and returns the current base index.
   */
  compact(index: number, done: (error: Error | null) => void): number {
    const begin = this.#records.beginAbove(index);
    if (begin === undefined || begin - 1 > this.lastIndex) {
      done(null);
      return this.base.index;
    }
    const base = this.#entries.at(begin - 1);
    const batch = this.#records.dropBelow(begin);
    const configurations = fromBase(this.#nextConfigurations, base.index);
    this.#nextConfigurations = configurations;
    this.#head = { ...this.#head, base, configuration: configurations[0] ?? this.#head.configuration };
    this.#write(batch, done, () => {
      this.#configurations = configurations;
      this.#entries.dropBelow(base.index);
    });
    return base.index;
  }

  /** Returns the index to compact to so that about `bytes` are left, or 0 if the log is no larger. */
  indexBeforeLast(bytes: number): number {
    return this.#records.indexBeforeLast(bytes);
  }

  /** The journal frees compacted records only as it writes, so an idle log writes its head. Otherwise never calls `done`. */
  shrink(done: (error: Error | null) => void): void {
    if (this.#writes.length === 0 && this.#journal.canShrink === true) this.#write([], done, () => {});
  }

  /**
   * Writes the install marker, which must be durable before a snapshot replaces the state. After a restart it explains
   * why the state is ahead of the log, and supplies the chain hash and configuration.
   */
  writeInstallMarker(point: LogPoint, configuration: IndexedConfiguration, done: (error: Error | null) => void): void {
    this.#write(
      [{ type: 'put', key: INSTALL_MARKER_KEY, value: encodeInstallMarker({ point, configuration }) }],
      done,
      () => {},
    );
  }

  /** Marks the log as having lost entries. Takes effect immediately and survives restarts until `heal`. */
  wound(text: string, done: (error: Error | null) => void): void {
    this.#isWounded = true;
    this.#head = { ...this.#head, wound: text };
    this.#write([], done, () => {});
  }

  /** Clears the mark once the lost entries have been replicated again. */
  heal(done: (error: Error | null) => void): void {
    this.#head = { ...this.#head, wound: null };
    this.#write([], done, () => {
      this.#isWounded = false;
    });
  }

  /** Every batch includes the head, so the newest readable batch proves how far the log reached. */
  #write(batch: Write[], done: (error: Error | null) => void, show: () => void, isBallotChanged = false): void {
    const { cluster } = this.encoder;
    batch.push({ type: 'put', key: HEAD_KEY, value: encodeHead(cluster, this.#head) });
    const { term, vote } = this.#head;
    const configurations = this.#nextConfigurations;
    const ballot = isBallotChanged ? encodeBallot(cluster, { term, vote, configurations }) : null;
    this.#writes.push({ batch, ballot, done, show });
    if (this.#writes.length === 1) this.#writeNext();
  }

  /** Writes run one at a time to stay in order, since one that changes the ballot file may take longer. */
  #writeNext(): void {
    const write = this.#writes[0];
    if (write === undefined) return;
    const { batch, ballot } = write;
    // After the first error, all queued and later writes fail with it.
    if (this.#failure !== null) return this.#finish(write, this.#failure);
    if (ballot === null) return this.#journal.write(batch, (error) => this.#finish(write, error));
    // The two writes can run in parallel, because nothing is acknowledged until both are durable.
    let left = 2;
    let failure: Error | null = null;
    const finishOne = (error: Error | null): void => {
      failure ??= error;
      left -= 1;
      if (left === 0) this.#finish(write, failure);
    };
    this.#journal.write(batch, finishOne);
    this.#ballot.replace(ballot, finishOne);
  }

  #finish({ show, done }: LogWrite, error: Error | null): void {
    if (error === null) show();
    else this.#failure = storageFailed(error);
    done(this.#failure);
    this.#writes.shift();
    this.#writeNext();
  }

  #reset({ point, configuration }: LogReset): Write[] {
    // A reset to the current base only fills in its unknown chain hash.
    const effective = point.index === this.#head.base.index ? this.#head.configuration : configuration;
    this.#nextConfigurations = [effective];
    this.#head = { ...this.#head, base: point, durable: point, configuration: effective };
    return this.#records.dropAll();
  }
}

export function storageFailed(error: Error): CodedError {
  if (error instanceof CodedError) return error;
  return new CodedError('storage-failed', `raft log: the storage failed: ${error.message}`, { cause: error });
}

export function durable(write: (done: (error: Error | null) => void) => void): Promise<void> {
  return new Promise((resolve, reject) =>
    write((error) => (error === null ? resolve() : reject(storageFailed(error)))),
  );
}

function damaged(what: string): CodedError {
  return new CodedError('storage-failed', `raft log: ${what}, although it was acknowledged; start the server again`);
}
