/** Compares job documents with the stored jobs of the same name, for optimistic concurrency control. */

import type { Job } from '../../../api/job-schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { askIfFound } from '../common/ask-if-found.ts';
import { fetchList } from '../common/pages.ts';
import { cellText, type Document, itemsOf, type Session } from '../common/session.ts';

export function storedJob(session: Pick<Session, 'ask'>, document: Document): Promise<Job | undefined> {
  return askIfFound(session, { operation: 'get', name: cellText(document['name']) });
}

export type StoredJobs = ReadonlyMap<unknown, Job>;

/** Above this many jobs, listing all is cheaper than individual lookups. */
export const LOOKUPS_MAX = 100;

export async function storedJobs(session: Session, documents: readonly Document[]): Promise<StoredJobs> {
  const found =
    documents.length > LOOKUPS_MAX
      ? itemsOf(await fetchList(session, { operation: 'list' }, {}))
      : await Promise.all(documents.map((document) => storedJob(session, document)));
  return new Map(found.flatMap((job) => (job === undefined ? [] : [[job.name, job]])));
}

/**
 * Sets each document's `modified_index` to the version that the stored job must have for the save to succeed. Returns
 * undefined if no document has a version from this cluster (the list is handwritten or from another cluster).
 */
export function withVersions(documents: readonly Document[], stored: StoredJobs): readonly Document[] | undefined {
  const isSeen = (document: Document) => versionOf(document, stored.get(document['name'])) !== undefined;
  if (!documents.some(isSeen)) return undefined;
  return documents.map((document) => {
    const { id, name, modified_index: seen } = document;
    const now = stored.get(name)?.modified_index ?? null;
    // An exported job that no longer exists was deleted since the export.
    const isGone = now === null && id === name && typeof seen === 'number';
    return { ...document, modified_index: isSeen(document) || isGone ? seen : now };
  });
}

export async function matchesStored({ ask }: Session, document: Document): Promise<boolean> {
  // If the comparison fails, the job counts as different.
  const reply = await ask({ operation: 'plan', body: JSON.stringify([document]) }).catch(() => undefined);
  return reply !== undefined && itemsOf(reply)[0]?.outcome === 'unchanged';
}

/**
 * Returns the document's version as an `If-Match` value. Returns undefined if the document is handwritten or describes
 * a different job (renamed, from another cluster, or since deleted).
 */
export function versionOf(document: Document, stored: Document | undefined): string | undefined {
  const index = document['modified_index'];
  const isSame = ['name', 'uid', 'created_at'].every((field) => document[field] === stored?.[field]);
  return typeof index === 'number' && isSame ? `"${index}"` : undefined;
}

export function conflictError(
  { code, message }: CodedError,
  document: Document | undefined,
  where: string,
): CodedError {
  const again = `carillon job get ${cellText(document?.['name'])} --json${where} | … | carillon job put -${where}`;
  const advice = 'To overwrite it anyway, pass a file instead of -. To edit the current version';
  return new CodedError(code, `${message}: nothing was stored. ${advice}: ${again}`);
}
