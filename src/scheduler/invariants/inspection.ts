/** What the check of a row can ask and assert. One check must add only a bounded number of counters. */
import { keys, type RowOfKind } from '../state/model/row-keys.ts';
import type { KindName } from '../state/model/row-kinds.ts';
import type { IndexRow } from '../state/model/rows.ts';
import { ownerOfTimer, timerEntry } from '../state/model/run-index.ts';
import { IndexReader } from '../state/model/sorted-index.ts';
import type { RowAt, RowKey, RowLookup, StateRow } from '../state/model/state-row.ts';
import { type Pair, Totals } from './totals.ts';

export interface Violation {
  readonly key: string;
  /** A sentence whose subject is the row. It quotes no payload, output or secret. */
  readonly problem: string;
}

/** `uid` is that of the job in the row's key, or empty. */
export type Check<Row> = (inspection: Inspection, row: Row, uid: string) => void;

/** Null: rows of this kind depend on no other row, except for their job. */
export type Checks = { readonly [Kind in KindName]?: Check<RowOfKind<Kind>> | null };

export const ENTRIES = 'index entries';
const OWNERS = '';

export class Inspection implements RowLookup {
  /** The row that is being checked. */
  key = '';
  /** What rows claim, and what was counted. */
  readonly counters = new Totals();
  readonly #read: (key: string) => StateRow | undefined;
  readonly #onViolation: (violation: Violation) => void;

  constructor(read: (key: string) => StateRow | undefined, onViolation: (violation: Violation) => void) {
    this.#read = read;
    this.#onViolation = onViolation;
  }

  get<Key extends string>(key: Key): RowAt<Key> | undefined {
    return this.#read(key) as RowAt<Key> | undefined;
  }

  hasJob(uid: string): boolean {
    return this.get(keys.job(uid)) !== undefined;
  }

  firstEntry(index: RowKey<IndexRow>, prefix = ''): string | undefined {
    return new IndexReader(this, index).first(prefix);
  }

  /** The part of the row's key after the last slash. */
  get suffix(): string {
    return this.key.slice(this.key.lastIndexOf('/') + 1);
  }

  report(problem: string, key = this.key): void {
    this.#onViolation({ key, problem });
  }

  expect(isValid: boolean, problem: string): void {
    if (!isValid) this.report(problem);
  }

  /** Returns a row that must exist. */
  need<Row extends StateRow>(key: RowKey<Row>): Row | undefined {
    const row = this.get(key);
    if (row === undefined) this.report(`refers to the missing row ${key}`);
    return row;
  }

  /** Like `need`, for a row whose check calls `expectOwner`. In a linked list, each row owns the next. */
  own<Row extends StateRow>(key: RowKey<Row>): Row | undefined {
    const row = this.need(key);
    if (row !== undefined) this.#addOwner(key, 0, 1);
    return row;
  }

  /** Exactly one row must own this one, or nothing would ever delete it. */
  expectOwner(): void {
    this.#addOwner(this.key, 1, 0);
  }

  /** The row records this number, which the calls of `count` must add up to. */
  claim(what: string, amount: number, key = this.key): void {
    if (amount !== 0) this.counters.add(`${key}\n${what}`, amount, 0);
  }

  count(key: string, what: string, amount = 1): void {
    if (amount !== 0) this.counters.add(`${key}\n${what}`, 0, amount);
  }

  /** Counts the row as a member of a numbered list, whose bounds are in the row `list`. */
  countInRange(
    list: string,
    what: string,
    bounds: { readonly first: number; readonly next: number } | undefined,
  ): void {
    if (isInRange(Number(this.suffix), bounds?.first, bounds?.next)) this.count(list, what);
    else this.report(`is not among the ${what} of ${list}`);
  }

  expectEntry(index: RowKey<IndexRow>, entry: string): void {
    if (this.firstEntry(index, entry) === entry) this.count(index, ENTRIES);
    else this.report(`is missing from the index ${index}`);
  }

  /** Does nothing without a time. */
  expectTimer(id: string, atMs: number | null | undefined): void {
    if (atMs !== null && atMs !== undefined) this.expectEntry(keys.timers(ownerOfTimer(id)), timerEntry(id, atMs));
  }

  /** Judges a counter, after all rows have been checked. */
  settle(name: string, [claimed, counted]: Pair): void {
    if (claimed === counted) return;
    const [key = '', what] = name.split('\n');
    if (what !== OWNERS) this.report(`counts ${claimed} for "${what}", but the other rows give ${counted}`, key);
    else this.report(claimed > counted ? 'is an orphan: no row lists it' : 'is listed too often', key);
  }

  #addOwner(key: string, expected: number, found: number): void {
    const name = `${key}\n${OWNERS}`;
    const [first, second] = this.counters.add(name, expected, found);
    if (first === second) this.counters.delete(name);
  }
}

/** The check of a row about which its owner checks everything else. */
export function owned(inspection: Inspection): void {
  inspection.expectOwner();
}

export function isInRange(number: number, first = 0, next = 0): boolean {
  return first <= number && number < next;
}
