/** Lists undelivered notifications (stored as "messages"): those still being retried, or those given up on. */

import type { Happening } from '../../jobs/happening.ts';
import type { ProblemKind } from '../../jobs/problems/cluster-events.ts';
import type { Undelivered } from '../../messages/notification.ts';
import type { MessageRow } from '../../scheduler/state/model/notification-rows.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys, rangeOf } from '../../scheduler/state/model/row-keys.ts';
import { UNDELIVERED_KEPT_MS } from '../../scheduler/state/notifications/notification-queue.ts';
import type { DiskReader } from '../state/disk-reader.ts';

export interface NotificationFilter {
  readonly isGivenUp: boolean;
  readonly limit: number;
  /** The `key` of the previous page's last item. */
  readonly after?: string;
}

export interface NotificationView {
  readonly key: string;
  /** `output` is an attempt's output, sent to the job's processors. */
  readonly what: Happening | 'output';
  readonly problem?: ProblemKind;
  /** '' for the cluster's own problems, which are thus in no token's scope. */
  readonly job: string;
  readonly run: string | null;
  readonly sinceMs: number;
  /** Null until the first delivery attempt has finished. */
  readonly triedMs: number | null;
  readonly tries: number;
  /** Time of the next attempt; null if abandoned. */
  readonly nextMs: number | null;
  readonly undelivered: readonly Pick<Undelivered, 'receiver' | 'error'>[];
}

export interface NotificationsPage {
  readonly items: readonly NotificationView[];
  readonly total: number;
}

export async function listNotifications(reader: DiskReader, filter: NotificationFilter): Promise<NotificationsPage> {
  const { isGivenUp, limit, after } = filter;
  const { messages, loggedMs = 0 } = reader.get(keys.meta) ?? {};
  if (messages === undefined) return { items: [], total: 0 };
  const [from, to] = rangeOf(isGivenUp ? 'undelivered' : 'message');
  const rows = isGivenUp
    ? await reader.page(from, after ?? to, limit, true)
    : await reader.page(after === undefined ? from : `${after}\0`, to, limit);
  const items = rows.map(({ key, value }) => viewOf(key, decodeRow<MessageRow>(value), isGivenUp));
  const isKept = ({ triedMs }: NotificationView): boolean => (triedMs ?? loggedMs) >= loggedMs - UNDELIVERED_KEPT_MS;
  const total = isGivenUp ? messages.undeliveredNext - messages.undeliveredFirst : messages.due;
  return { items: isGivenUp ? items.filter(isKept) : items, total };
}

function subjectOf(about: MessageRow['about']): Pick<NotificationView, 'what' | 'problem' | 'job' | 'run'> {
  if (about.type === 'cluster') {
    const what = about.happening === 'cluster-problem' ? 'failed' : 'recovered';
    return { what, problem: about.problem.kind, job: '', run: null };
  }
  if (about.type === 'incident') {
    const [first, ...others] = about.report.changes;
    const own = first?.jobs === 1 && others.length === 0 ? first : undefined;
    return { what: 'incident', job: own?.names[0] ?? '', run: own?.run ?? null };
  }
  if (about.type === 'output') return { what: 'output', job: about.job.name, run: about.run };
  return { what: about.happening, job: about.job.name, run: about.run?.id ?? null };
}

function viewOf(
  key: string,
  { about, sinceMs, triedMs, tries, undelivered }: MessageRow,
  isGivenUp: boolean,
): NotificationView {
  return {
    key,
    ...subjectOf(about),
    sinceMs,
    triedMs,
    tries,
    nextMs: isGivenUp ? null : Number(key.split('/')[1]),
    undelivered: undelivered?.map(({ receiver, error }) => ({ receiver, error })) ?? [],
  };
}
