/** A notification needs attention from its first failed attempt until it is delivered, dismissed or dropped from the list. */
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { Backend } from '../backend.ts';
import type { NotificationFilter, NotificationView } from './list-notifications.ts';
import type { UndeliveredSummary } from './schemas.ts';

/** Of each kind, since the web UI polls the summary. */
const COUNTED_MAX = 100;

export async function summarizeUndelivered(backend: Backend): Promise<UndeliveredSummary | undefined> {
  const kinds = await Promise.all(
    [true, false].map((isGivenUp) => undismissed(backend, { isGivenUp, limit: COUNTED_MAX })),
  );
  const items = kinds.flat().sort((left, right) => left.sinceMs - right.sinceMs);
  if (items[0] === undefined) return undefined;
  const { receiver = '', error = '' } = items.at(-1)?.undelivered[0] ?? {};
  return {
    count: items.length,
    since: writeInstant(items[0].sinceMs),
    cause: receiver ? `${receiver}: ${error}` : error,
  };
}

export async function undismissed(
  { notifications }: Backend,
  filter: NotificationFilter,
): Promise<readonly NotificationView[]> {
  const { items } = await notifications.list(filter);
  const dismissedMs = items.length === 0 ? 0 : await notifications.dismissedMs();
  return items.filter(({ sinceMs, tries }) => (filter.isGivenUp || tries > 0) && sinceMs > dismissedMs);
}
