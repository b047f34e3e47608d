/** `carillon job list --deleted`. */
import { relativeTime, table } from '../common/output.ts';
import { fetchPages } from '../common/pages.ts';
import { cellText, definedFields, noteMore, type Session, wholeNumber } from '../common/session.ts';

interface DeletedFlags {
  readonly search?: string;
  readonly limit?: string;
}

export async function listDeleted(session: Session, { search, limit }: DeletedFlags): Promise<number> {
  const { items, next } = await fetchPages(
    session,
    { operation: 'deleted-jobs', query: definedFields({ find: search }) },
    limit === undefined ? Number.POSITIVE_INFINITY : wholeNumber('--limit', limit),
  );
  if (session.isJson) {
    session.print(`${JSON.stringify(items)}\n`);
    return 0;
  }
  const rows = items.map((job) => [
    cellText(job.name),
    cellText(job.version),
    relativeTime(job.deleted_at, Date.now()),
    cellText(job.deleted_by),
  ]);
  session.print(table(['NAME', 'VERSION', 'DELETED', 'BY'], rows, 'no deleted jobs'));
  if (next !== null) noteMore(session, 'there may be more; omit --limit to show all', limit);
  if (rows.length > 0)
    session.note(`to restore a definition: carillon job restore-version NAME VERSION${session.where}`);
  return 0;
}
