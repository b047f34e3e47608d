/** A notification needs attention from its first failed attempt until it is delivered, dismissed or dropped from the list. */
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import type { Backend } from '../backend.ts';
import type { NotificationFilter, NotificationView } from './list-notifications.ts';
import type { UndeliveredSummary } from './schemas.ts';

/** Of each kind, since the web UI polls the summary. */
export const COUNTED_MAX = 100;
const PAGE = 500;
/** Enough for the 10,000 retries that the queue holds. */
const PAGES_MAX = 21;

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

/** With a `receiver`, it returns only the notifications that this receiver lacks. */
export async function undismissed(
  { notifications }: Pick<Backend, 'notifications'>,
  { isGivenUp, limit }: NotificationFilter,
  receiver?: string,
): Promise<readonly NotificationView[]> {
  const found: NotificationView[] = [];
  let filter: NotificationFilter = { isGivenUp, limit };
  for (let pages = 0; pages < PAGES_MAX && found.length < limit; pages += 1) {
    const { items } = await notifications.list(filter);
    const last = items.at(-1);
    if (last === undefined) break;
    const dismissedMs = await notifications.dismissedMs();
    const failed = items.filter(({ sinceMs, tries }) => (isGivenUp || tries > 0) && sinceMs > dismissedMs);
    found.push(
      ...failed.filter(({ undelivered }) => !receiver || undelivered.some((one) => one.receiver === receiver)),
    );
    if (items.length < filter.limit) break;
    filter = { isGivenUp, limit: PAGE, after: last.key };
  }
  return found.slice(0, limit);
}
