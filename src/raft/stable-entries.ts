/** In-memory indexes of the durable log: its entries, and the journal records that hold them. */
import { strict as assert } from 'node:assert';
import type { Write } from '../store/storage.ts';
import { limitBytes } from './log.ts';
import type { BlockEncoder } from './log-record.ts';
import { entryBytes, type LogEntry, type LogPoint } from './types.ts';

/** Holds every entry's term and chain hash from the base on, and caches the newest entries up to a byte limit. */
export class StableEntries {
  readonly #bytesMax: number;
  #base: LogPoint;
  /** `#terms[i]` and `#chains[i]` belong to index `#base.index + i`. */
  #terms: number[] = [];
  #chains: number[] = [];
  /** Always ends with the log's last entry. */
  #newest: LogEntry[] = [];
  #newestBytes = 0;

  constructor(base: LogPoint, bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#base = base;
    this.restart(base);
  }

  restart(base: LogPoint): void {
    this.#base = base;
    this.#terms = [base.term];
    this.#chains = [base.chain];
    this.#newest = [];
    this.#newestBytes = 0;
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
    return limitBytes(this.#newest, low - first, Math.min(high - first, this.#newest.length), bytesMax);
  }

  /** Appends entries, overwriting any from their first index on. */
  put(entries: readonly LogEntry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    const length = this.#position(first.index - 1) + 1;
    const cut = Math.min(this.#terms.length - length, this.#newest.length);
    this.#forget(this.#newest.length - cut, cut);
    this.#terms.length = length;
    this.#chains.length = length;
    for (const entry of entries) {
      this.#terms.push(entry.term);
      this.#chains.push(entry.chain);
      this.#newest.push(entry);
      this.#newestBytes += entryBytes(entry);
    }
    // Evict more than necessary, to amortise the cost of shifting the array.
    if (this.#newestBytes > this.#bytesMax) this.#forgetDownTo(this.#bytesMax * 0.75);
  }

  /** Makes `index` the new base. */
  dropBelow(index: number): void {
    const base = this.at(index);
    this.#forget(0, Math.max(0, index + 1 - this.#firstInMemory));
    this.#terms.splice(0, index - this.#base.index);
    this.#chains.splice(0, index - this.#base.index);
    this.#base = base;
  }

  get #firstInMemory(): number {
    return this.lastIndex + 1 - this.#newest.length;
  }

  #forgetDownTo(bytes: number): void {
    let count = 0;
    for (let rest = this.#newestBytes; rest > bytes; count += 1) rest -= entryBytes(this.#newest[count] as LogEntry);
    this.#forget(0, count);
  }

  #forget(position: number, count: number): void {
    if (count === 0) return;
    for (const entry of this.#newest.splice(position, count)) this.#newestBytes -= entryBytes(entry);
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
export interface LogRecordPlace {
  readonly first: number;
  readonly bytes: number;
}

/** Maps entries to journal records, as of the last requested write. Changes return writes for the caller to apply. */
export class LogRecords {
  readonly #encoder: BlockEncoder;
  /** In index order. */
  readonly #places: LogRecordPlace[];
  #bytes: number;

  constructor(encoder: BlockEncoder, found: readonly LogRecordPlace[]) {
    this.#encoder = encoder;
    this.#places = [...found];
    this.#bytes = found.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Approximate size of all records. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Finds the record that holds `index`. `end` is the next record's first index, or undefined for the last record. */
  around(index: number): { readonly first: number; readonly end: number | undefined } | undefined {
    const position = this.#lastAtMost(index);
    const place = this.#places[position];
    return place && { first: place.first, end: this.#places[position + 1]?.first };
  }

  /** Appends entries, overwriting any from their first index on. */
  put(chainBefore: number, entries: readonly LogEntry[]): Write[] {
    const kept = this.#lastAtMost((entries[0]?.index ?? Number.POSITIVE_INFINITY) - 1) + 1;
    const writes = this.#drop(kept, this.#places.length - kept);
    let chain = chainBefore;
    for (let from = 0; from < entries.length; ) {
      const block = limitBytes(entries, from, entries.length, RECORD_BYTES_MAX);
      const first = (block[0] as LogEntry).index;
      const value = this.#encoder.encode(chain, block);
      writes.push({ type: 'put', key: recordKey(first), value });
      this.#places.push({ first, bytes: value.length });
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
    return dropped > 0 ? this.#places[dropped]?.first : undefined;
  }

  /** `begin` must come from `beginAbove`. */
  dropBelow(begin: number): Write[] {
    return this.#drop(0, this.#lastAtMost(begin));
  }

  dropAll(): Write[] {
    return this.#drop(0, this.#places.length);
  }

  #drop(position: number, count: number): Write[] {
    return this.#places.splice(position, count).map(({ first, bytes }) => {
      this.#bytes -= bytes;
      return { type: 'delete', key: recordKey(first) };
    });
  }

  /** Returns the position of the last record that starts at or before `index`, or -1. */
  #lastAtMost(index: number): number {
    let low = 0;
    let high = this.#places.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#places[middle] as LogRecordPlace).first <= index) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}

const RECORD_BYTES_MAX = 512 * 1024;
const RECORDS_PER_COMPACTION = 1_000;
