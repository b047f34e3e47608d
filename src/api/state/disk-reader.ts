/** Read-only access to the state on disk, through a handle separate from the state machine's. */

import type { SharedPause } from '../../jobs/pause.ts';
import type { RowSource } from '../../scheduler/state/model/reader.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys, type RowOfKind, rangeOf, type ScannedKind } from '../../scheduler/state/model/row-keys.ts';
import type { RowAt } from '../../scheduler/state/model/state-row.ts';
import { scanPage } from '../../store/async-storage.ts';
import type { StateDamage } from '../../store/damage.ts';
import type { Row, Storage, StorageSnapshot } from '../../store/storage.ts';

const PAGE_ROWS = 1_000;
const FIRST_PAGE_ROWS = 50;
const JOBS_PER_TURN = 200;

export class DiskReader {
  readonly #storage: () => Storage;

  constructor(storage: () => Storage) {
    this.#storage = storage;
  }

  get<Key extends string>(key: Key): RowAt<Key> | undefined {
    const bytes = this.#storage().get(key);
    return bytes === undefined ? undefined : decodeRow<RowAt<Key>>(bytes);
  }

  snapshot(starts: readonly string[], foundBy?: StateDamage['foundBy']): StorageSnapshot {
    return this.#storage().snapshot(starts, foundBy);
  }

  get pauses(): readonly SharedPause[] {
    return this.get(keys.meta)?.pauses ?? [];
  }

  /** A source for building many job views, which reads the shared pauses only once. */
  asSource(): RowSource {
    return { get: (key) => this.get(key), pauses: this.pauses };
  }

  /** At most `limit` rows of [from, to). */
  async page(from: string, to: string, limit: number, reverse = false): Promise<readonly Row[]> {
    return await scanPage(this.#storage(), { from, to, limit, reverse });
  }

  /** See `Storage.fileBytes`. */
  async fileBytes(from: string, to: string): Promise<number> {
    return this.#storage().fileBytes?.(from, to) ?? 0;
  }

  /** Iterates over [from, to) a page at a time. With `pageBytes`, the size of each page's rows limits the next page. */
  async *pages(
    from: string,
    to: string,
    rowsMax: number,
    reverse = false,
    pageBytes?: number,
  ): AsyncGenerator<readonly Row[], undefined> {
    let limit = pageBytes === undefined ? rowsMax : Math.min(rowsMax, FIRST_PAGE_ROWS);
    for (let [first, end] = [from, to]; ;) {
      const rows = await this.page(first, end, limit, reverse);
      yield rows;
      const last = rows.at(-1);
      if (last === undefined || rows.length < limit) return undefined;
      if (reverse) end = last.key;
      else first = `${last.key}\0`;
      if (pageBytes === undefined) continue;
      const bytes = rows.reduce((sum, { value }) => sum + value.length, 0);
      limit = Math.min(rowsMax, Math.ceil((limit * pageBytes) / bytes));
    }
  }

  /** Yields the UIDs of the jobs with active runs other than delayed ones, or only `uid` if that is given. */
  async *activeJobs(uid: string | null = null): AsyncIterable<string> {
    if (uid !== null) return yield uid;
    for await (const rows of this.pages(...rangeOf('runs'), JOBS_PER_TURN))
      for (const { key } of rows) yield keys.uidAtEnd(key);
  }

  async each<Kind extends ScannedKind>(kind: Kind, visit: (row: RowOfKind<Kind>, key: string) => void): Promise<void> {
    for await (const rows of this.pages(...rangeOf(kind), PAGE_ROWS))
      for (const { key, value } of rows) visit(decodeRow<RowOfKind<Kind>>(value), key);
  }
}
