/** In-memory indexes of the durable log: its entries, and the journal records that hold them. */
import { strict as assert } from 'node:assert';
import type { Write } from '../../store/storage.ts';
import { limitBytes } from '../core/log.ts';
import type { BlockEncoder } from '../model/log-record.ts';
import { entryBytes, type LogEntry, type LogPoint } from '../model/types.ts';

/** Holds the term and chain hash of each entry since the last compacted one (`base`), and caches the newest. */
export class StableEntries {
  readonly #bytesMax: number;
  #base: LogPoint;
  /** `#terms[i]` and `#chains[i]` belong to index `#base.index + i`. */
  #terms: number[] = [];
  #chains: number[] = [];
  /** Always ends with the log's last entry. */
  #cached: LogEntry[] = [];
  #cachedBytes = 0;

  constructor(base: LogPoint, bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#base = base;
    this.restart(base);
  }

  restart(base: LogPoint): void {
    this.#base = base;
    this.#terms = [base.term];
    this.#chains = [base.chain];
    this.#cached = [];
    this.#cachedBytes = 0;
  }

  get base(): LogPoint {
    return this.#base;
  }

  get lastIndex(): number {
    return this.#base.index + this.#terms.length - 1;
  }

  has(index: number): boolean {
    return index >= this.#base.index && index <= this.lastIndex;
  }

  term(index: number): number {
    return this.#terms[this.#position(index)] as number;
  }

  chain(index: number): number {
    return this.#chains[this.#position(index)] as number;
  }

  at(index: number): LogPoint {
    return { index, term: this.term(index), chain: this.chain(index) };
  }

  /** Returns undefined if `low` is no longer cached. */
  slice(low: number, high: number, bytesMax: number): readonly LogEntry[] | undefined {
    const first = this.#firstInMemory;
    if (low < first) return undefined;
    return limitBytes(this.#cached, low - first, Math.min(high - first, this.#cached.length), bytesMax);
  }

  /** Appends entries, overwriting any from their first index on. */
  put(entries: readonly LogEntry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    const length = this.#position(first.index - 1) + 1;
    const cut = Math.min(this.#terms.length - length, this.#cached.length);
    this.#evict(this.#cached.length - cut, cut);
    this.#terms.length = length;
    this.#chains.length = length;
    for (const entry of entries) {
      this.#terms.push(entry.term);
      this.#chains.push(entry.chain);
      this.#cached.push(entry);
      this.#cachedBytes += entryBytes(entry);
    }
    // Evict more than necessary, to amortise the cost of shifting the array.
    if (this.#cachedBytes > this.#bytesMax) this.#evictDownTo(this.#bytesMax * 0.75);
  }

  /** Makes `index` the new base. */
  dropBelow(index: number): void {
    const base = this.at(index);
    this.#evict(0, Math.max(0, index + 1 - this.#firstInMemory));
    this.#terms.splice(0, index - this.#base.index);
    this.#chains.splice(0, index - this.#base.index);
    this.#base = base;
  }

  get #firstInMemory(): number {
    return this.lastIndex + 1 - this.#cached.length;
  }

  #evictDownTo(bytes: number): void {
    let count = 0;
    for (let rest = this.#cachedBytes; rest > bytes; count += 1) rest -= entryBytes(this.#cached[count] as LogEntry);
    this.#evict(0, count);
  }

  #evict(position: number, count: number): void {
    if (count === 0) return;
    for (const entry of this.#cached.splice(position, count)) this.#cachedBytes -= entryBytes(entry);
  }

  #position(index: number): number {
    assert(this.has(index), `raft log: no entry ${index}`);
    return index - this.#base.index;
  }
}

export const RECORD_PREFIX = 'entries/';

export function recordKey(firstIndex: number): string {
  return `${RECORD_PREFIX}${firstIndex.toString().padStart(16, '0')}`;
}

/** A record ends where the next one starts. */
export interface LogRecordInfo {
  readonly first: number;
  readonly bytes: number;
}

/** Maps entries to journal records, as of the last requested write. Changes return writes for the caller to apply. */
export class LogRecords {
  readonly #encoder: BlockEncoder;
  readonly #records: LogRecordInfo[];
  #bytes: number;

  constructor(encoder: BlockEncoder, found: readonly LogRecordInfo[]) {
    this.#encoder = encoder;
    this.#records = [...found];
    this.#bytes = found.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Finds the record that holds `index`. `end` is the next record's first index, or undefined for the last record. */
  around(index: number): { readonly first: number; readonly end: number | undefined } | undefined {
    const position = this.#lastAtMost(index);
    const record = this.#records[position];
    return record && { first: record.first, end: this.#records[position + 1]?.first };
  }

  /** Returns nothing if `low` is compacted. The last record may exceed `bytesMax`. */
  starts(low: number, countMax: number, bytesMax: number): number[] {
    const starts: number[] = [];
    for (let position = this.#lastAtMost(low), bytes = 0; starts.length < countMax && bytes < bytesMax; position += 1) {
      const record = this.#records[position];
      if (record === undefined) break;
      starts.push(Math.max(low, record.first));
      bytes += record.bytes;
    }
    return starts;
  }

  /** Appends entries, overwriting any from their first index on. */
  put(chainBefore: number, entries: readonly LogEntry[]): Write[] {
    const kept = this.#lastAtMost((entries[0]?.index ?? Number.POSITIVE_INFINITY) - 1) + 1;
    const writes = this.#drop(kept, this.#records.length - kept);
    let chain = chainBefore;
    for (let from = 0; from < entries.length;) {
      const block = limitBytes(entries, from, entries.length, RECORD_BYTES_MAX);
      const first = (block[0] as LogEntry).index;
      const value = this.#encoder.encode(chain, block);
      writes.push({ type: 'put', key: recordKey(first), value });
      this.#records.push({ first, bytes: value.length });
      this.#bytes += value.length;
      chain = (block[block.length - 1] as LogEntry).chain;
      from += block.length;
    }
    return writes;
  }

  /**
   * Returns the log's first index after dropping the oldest records with no entry above `index`, or undefined if there
   * are none. Their number is limited, because a compaction is one write and blocks appends.
   */
  beginAbove(index: number): number | undefined {
    const dropped = Math.min(this.#lastAtMost(index + 1), RECORDS_PER_COMPACTION);
    return dropped > 0 ? this.#records[dropped]?.first : undefined;
  }

  /** Returns the index after which the records take at most `bytes`, or are only one; 0 if they all fit. */
  indexBeforeLast(bytes: number): number {
    let [position, rest] = [0, this.#bytes];
    for (; rest > bytes && position < this.#records.length - 1; position += 1)
      rest -= (this.#records[position] as LogRecordInfo).bytes;
    return position === 0 ? 0 : (this.#records[position] as LogRecordInfo).first - 1;
  }

  /** `begin` must come from `beginAbove`. */
  dropBelow(begin: number): Write[] {
    return this.#drop(0, this.#lastAtMost(begin));
  }

  dropAll(): Write[] {
    return this.#drop(0, this.#records.length);
  }

  #drop(position: number, count: number): Write[] {
    return this.#records.splice(position, count).map(({ first, bytes }) => {
      this.#bytes -= bytes;
      return { type: 'delete', key: recordKey(first) };
    });
  }

  /** Returns the position of the last record that starts at or before `index`, or -1. */
  #lastAtMost(index: number): number {
    let low = 0;
    let high = this.#records.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#records[middle] as LogRecordInfo).first <= index) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}

const RECORD_BYTES_MAX = 512 * 1024;
const RECORDS_PER_COMPACTION = 1_000;
