/** Finds deleted jobs through the audit log: their versions are retained for as long as the entry of their deletion. */
import { fullJob } from '../../jobs/job.ts';
import type { ChangeStamp } from '../../scheduler/state/model/audit-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobScope } from '../state/job-filters.ts';
import { ROWS_MAX, rowsBefore } from './list-audit.ts';

export interface DeletedFilter extends JobScope {
  /** A case-insensitive substring of the name; '' matches all. */
  readonly find: string;
  readonly limit: number;
  /** The exclusive upper bound of the audit row numbers still to read. */
  readonly cursor: number | null;
}

export interface DeletedView {
  readonly name: string;
  readonly version: number;
  readonly deleted: ChangeStamp;
}

export interface DeletedPage {
  readonly items: readonly DeletedView[];
  readonly next: number | null;
}

export async function listDeleted(reader: DiskReader, filter: DeletedFilter): Promise<DeletedPage> {
  const end = reader.get(keys.meta)?.audit?.change?.next ?? 0;
  const find = filter.find.toLowerCase();
  const items: DeletedView[] = [];
  let scanned = 0;
  for await (const { number, row } of rowsBefore(reader, 'change', Math.min(filter.cursor ?? end, end))) {
    if (items.length === filter.limit || scanned === ROWS_MAX) return { items, next: number + 1 };
    scanned += 1;
    const name = row.about;
    if (row.operation !== 'delete' || !name.toLowerCase().includes(find)) continue;
    if (reader.get(keys.name(name)) !== undefined) continue;
    const versions = reader.get(keys.versions(name));
    const last = versions && reader.get(keys.version(name, versions.next - 1));
    // A name that was deleted several times is listed for its last deletion.
    if (last?.deleted?.index === row.index && filter.fits?.(fullJob(last.job)) !== false)
      items.push({ name, version: last.index, deleted: last.deleted });
  }
  return { items, next: null };
}
