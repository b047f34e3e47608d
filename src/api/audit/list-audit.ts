/** Reads the audit log, newest first, by merging its three lists: changes, manual runs and denied requests. */
import { pause } from '../../base/system-clock.ts';
import { formatCaller } from '../../jobs/caller.ts';
import { parseUid } from '../../jobs/ids.ts';
import { AUDIT_LISTS, type AuditList, type AuditRow } from '../../scheduler/state/model/audit-rows.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { DEFAULT_KEEP_AUDIT_MS } from '../../scheduler/state/model/settings.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobScope } from '../state/job-filters.ts';
import { readVersions, type VersionView } from '../state/job-versions.ts';

/** For each list, the exclusive upper bound of the row numbers still to read. */
export type AuditCursor = Readonly<Record<AuditList, number>>;

export interface AuditFilter extends JobScope {
  readonly sinceMs: number | null;
  readonly untilMs: number | null;
  /** Filters by operation, job and list. */
  readonly isWanted: (row: AuditRow, list: AuditList) => boolean;
  /** Case-insensitive substring of the caller; '' matches all. */
  readonly by: string;
  readonly limit: number;
  readonly cursor: AuditCursor | null;
  /** Only entries added after this position, taken from an earlier page's `newest`. */
  readonly after: AuditCursor | null;
}

export interface AuditView extends Omit<AuditRow, 'type'> {
  readonly id: string;
  readonly list: AuditList;
  /** Set for a job change while both versions are retained. */
  readonly versions?: readonly [before: VersionView, after: VersionView];
}

export interface AuditPage {
  readonly items: readonly AuditView[];
  readonly next: AuditCursor | null;
  /** The position after the newest entry. */
  readonly newest: AuditCursor;
}

/** Rows scanned per page. A page that hits this limit is short, but has a cursor. */
export const ROWS_MAX = 20_000;
const ROWS_PER_SCAN = 200;
const ROWS_PER_TURN = 1_000;

export async function listAudit(reader: DiskReader, filter: AuditFilter): Promise<AuditPage> {
  const { audit, settings, loggedMs = 0 } = reader.get(keys.meta) ?? {};
  const keptSinceMs = loggedMs - (settings?.keepAuditMs ?? DEFAULT_KEEP_AUDIT_MS);
  const sinceMs = Math.max(filter.sinceMs ?? 0, keptSinceMs);
  const untilMs = filter.untilMs ?? Number.POSITIVE_INFINITY;
  const position = cursorOf((list) => filter.cursor?.[list] ?? firstAfter(reader, list, audit?.[list], untilMs));
  const newest = cursorOf((list) => audit?.[list]?.next ?? 0);
  const heads = new Map<AuditList, Numbered>();
  const lists = AUDIT_LISTS.map((list) => [list, rowsBefore(reader, list, position[list])] as const);
  const advance = async ([list, rows]: (typeof lists)[number]): Promise<void> => {
    const { value } = await rows.next();
    if (value === undefined || value.row.atMs < sinceMs || value.number < (filter.after?.[list] ?? 0))
      heads.delete(list);
    else heads.set(list, value);
  };
  for (const list of lists) await advance(list);
  const versionsOf = rememberVersions(reader);
  const by = filter.by.toLowerCase();
  const items: AuditView[] = [];
  for (let rows = 1; heads.size > 0; rows += 1) {
    const first = lists.reduce((left, right) =>
      indexOf(heads.get(left[0])) >= indexOf(heads.get(right[0])) ? left : right,
    );
    const [list] = first;
    const { number, row } = heads.get(list) as Numbered;
    position[list] = number;
    await advance(first);
    const isBy = by === '' || (row.by !== undefined && formatCaller(row.by).toLowerCase().includes(by));
    if (isBy && filter.isWanted(row, list) && isInScope(reader, filter, row, versionsOf)) {
      const view = viewOf(list, number, row, versionsOf);
      // An earlier version of the job may be outside the scope.
      if ((view.versions ?? []).every(({ job }) => filter.fits?.(job) !== false)) items.push(view);
    }
    if (items.length === filter.limit || rows === ROWS_MAX)
      return { items, next: heads.size === 0 ? null : position, newest };
    if (rows % ROWS_PER_TURN === 0) await pause();
  }
  return { items, next: null, newest };
}

/** Entries refer to jobs by name, and a deleted job of the same name may have belonged to another team. */
function isInScope(
  reader: DiskReader,
  { fits }: JobScope,
  { about: name, index }: AuditRow,
  versionsOf: (job: string) => readonly VersionView[],
): boolean {
  if (fits === undefined) return true;
  const uid = reader.get(keys.name(name))?.uid;
  const current = uid === undefined ? undefined : reader.get(keys.job(uid));
  if (current === undefined || !fits(current.job)) return false;
  if (index >= (parseUid(current.uid)?.index ?? Number.POSITIVE_INFINITY)) return true;
  // An ephemeral job leaves no version, so only a deletion proves for how long a version was in effect.
  const version = versionsOf(name).find((one) => one.index <= index && index <= (one.deleted ?? one).index);
  return fits(version?.job ?? { name, metadata: null, tags: null });
}

function cursorOf(numberOf: (list: AuditList) => number): Record<AuditList, number> {
  return { change: numberOf('change'), run: numberOf('run'), refusal: numberOf('refusal') };
}

interface Numbered {
  readonly number: number;
  readonly row: AuditRow;
}

function indexOf(head: Numbered | undefined): number {
  return head?.row.index ?? -1;
}

/** Binary search: each list is in time order. */
function firstAfter(
  reader: DiskReader,
  list: AuditList,
  ends: { readonly first: number; readonly next: number } | undefined,
  untilMs: number,
): number {
  let [low, high] = [ends?.first ?? 0, ends?.next ?? 0];
  if (untilMs === Number.POSITIVE_INFINITY) return high;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const atMs = reader.get(keys.audit(list, middle))?.atMs ?? 0;
    if (atMs > untilMs) high = middle;
    else low = middle + 1;
  }
  return low;
}

export async function* rowsBefore(
  reader: DiskReader,
  list: AuditList,
  before: number,
): AsyncGenerator<Numbered, undefined> {
  for await (const rows of reader.pages(keys.audit(list, 0), keys.audit(list, before), ROWS_PER_SCAN, true)) {
    for (const { key, value } of rows)
      yield { number: Number(key.slice(key.lastIndexOf('/') + 1)), row: decodeRow<AuditRow>(value) };
  }
  return undefined;
}

/** Memoised, since many entries on a page may concern the same job. */
function rememberVersions(reader: DiskReader): (job: string) => readonly VersionView[] {
  const known = new Map<string, readonly VersionView[]>();
  return (job) => {
    const versions = known.get(job) ?? readVersions(reader, job);
    known.set(job, versions);
    return versions;
  };
}

function viewOf(
  list: AuditList,
  number: number,
  { type: _type, ...row }: AuditRow,
  versionsOf: (job: string) => readonly VersionView[],
): AuditView {
  const view = { ...row, list, id: `${list}-${number}` };
  if (row.fields === undefined) return view;
  const versions = versionsOf(row.about);
  const position = versions.findIndex(({ index }) => index === row.index);
  const [after, before] = position < 0 ? [] : versions.slice(position, position + 2);
  return after === undefined || before === undefined ? view : { ...view, versions: [before, after] };
}
