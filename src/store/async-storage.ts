/** Reads and writes a storage with promises, for code outside actors. */
import { promisify } from 'node:util';
import type { Row, ScanRange, Storage } from './storage.ts';

/** A storage or a snapshot. */
type Scannable = Pick<Storage, 'scan'>;

export function scanPage(source: Scannable, range: ScanRange): Promise<readonly Row[]> {
  return new Promise((resolve, reject) => {
    source.scan(range, (error, rows) => (error === null ? resolve(rows) : reject(error)));
  });
}

/** Yields the whole range in ascending order, in pages of 1 to `limit` rows. */
export async function* scanPages(source: Scannable, range: Omit<ScanRange, 'reverse'>): AsyncIterable<readonly Row[]> {
  for (let from = range.from; ;) {
    const rows = await scanPage(source, { ...range, from });
    if (rows.length === 0) return;
    yield rows;
    if (rows.length < range.limit && range.enoughBytes === undefined) return;
    from = `${rows.at(-1)?.key}\0`;
  }
}

export async function putRows(storage: Storage, rows: readonly Row[]): Promise<void> {
  await promisify(storage.write.bind(storage))(rows.map(({ key, value }) => ({ type: 'put', key, value })));
}
