/** Reads undelivered notifications, and the stored receivers with their options still encrypted. */

import type { StoredState } from '../state/stored-state.ts';
import { listNotifications, type NotificationFilter } from './list-notifications.ts';

export function notificationReads({ reader, indexed, records }: StoredState) {
  return {
    list: (filter: NotificationFilter) => indexed(() => listNotifications(reader, filter)),
    receivers: () => records('receiver'),
    dismissedMs: async (): Promise<number> => (await records('dismissal'))[0]?.modifiedMs ?? 0,
  };
}
