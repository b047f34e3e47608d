/**
 * The notification queue. `apply` writes a notification in the entry that causes it, so a failover cannot lose it. The
 * leader's notification dispatcher reports which receivers still lack it, and which it has given up on.
 *
 *   message/<ms>/<n> ─┬─ delivered to all ─► removed
 *                     ├─ still pending ────► message/<next attempt>/<n>
 *                     └─ abandoned ────────► undelivered/<n'>   the newest 1,000, for a week
 */

import { MINUTE_MS } from '../../../base/time-units.ts';
import { unsentEnd } from '../../../messages/incidents/unsent-end.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { retentionTimeMs } from '../core/retention-time.ts';
import type { State } from '../core/state.ts';
import type { Command } from '../model/command.ts';
import { hasFeature } from '../model/feature-level.ts';
import { type MessageCounts, type MessageRow, NO_MESSAGES, withoutOutput } from '../model/notification-rows.ts';
import { keys } from '../model/row-keys.ts';

type Settle = Extract<Command, { type: 'settle-messages' }>;

const BACKOFF_MS_MAX = 60 * MINUTE_MS;
/** Retry delay for a notification that was not attempted because its channel was busy. */
const BUSY_RETRY_MS = 5_000;
export const RETRY_WINDOW_MS = 24 * BACKOFF_MS_MAX;
export const UNDELIVERED_KEPT_MS = 7 * RETRY_WINDOW_MS;
const UNDELIVERED_MAX = 1_000;
/** Queue length at which each kind is dropped. Retries cannot crowd out job events, nor these the cluster's problems. */
export const DUE_MAX = { retry: 10_000, output: 15_000, news: 20_000, incident: 21_000, cluster: 21_000 };
/** Maximum old undelivered rows dropped per new one. */
const DROPPED_MAX = 3;

/** Without a `receiver`, the rules select the recipients. */
export function queueNotification(applying: ApplyContext, about: MessageRow['about'], receiver?: string): void {
  const { state, loggedMs } = applying;
  const undelivered = receiver === undefined ? null : [{ receiver, error: 'not confirmed yet' }];
  const row = { type: 'message', about, sinceMs: loggedMs, triedMs: null, tries: 0, undelivered } as const;
  if (hasCapacity(state, about.type))
    return void applying.events.push({ type: 'message-due', key: enqueue(state, loggedMs, row) });
  abandon(applying, { ...row, undelivered: [{ receiver: '', error: `${DUE_MAX[about.type]} others were waiting` }] });
}

/** Records delivery results. A notification that another leader has already settled has no row and is ignored. */
export function settleNotifications(applying: ApplyContext, { settled }: Pick<Settle, 'settled'>): void {
  const { state, events } = applying;
  for (const result of settled) {
    const { key } = result;
    const row = state.get(key);
    if (row?.type !== 'message') continue;
    state.delete(key);
    count(state, { due: -1 });
    events.push({ type: 'message-settled', key, nextKey: settle(applying, row, result) });
  }
}

export function numberOfMessage(key: string): number {
  return Number(key.slice(key.lastIndexOf('/') + 1));
}

/** Returns the row's new key, or null if it has left the queue. */
function settle(applying: ApplyContext, row: MessageRow, result: Settle['settled'][number]): string | null {
  const { state, loggedMs } = applying;
  const { key, undelivered: unreached, retryMs } = result;
  const refused = (unreached ?? []).filter(({ isFinal }) => isFinal);
  if (refused.length > 0) abandon(applying, { ...row, tries: row.tries + 1, undelivered: refused });
  for (const { receiver } of refused) keepUnsentEnds(applying, row, receiver);
  const undelivered = unreached?.filter((failure) => !refused.includes(failure));
  if (undelivered?.length === 0) return null;
  const isTried = undelivered?.every(({ isUntried }) => isUntried) !== true;
  const tries = row.tries + (isTried ? 1 : 0);
  const tried = { ...row, triedMs: loggedMs, tries, undelivered: undelivered ?? markUncertain(row.undelivered) };
  if (retryMs !== undefined) return enqueue(state, loggedMs + retryMs, tried, numberOfMessage(key));
  // Without `retryMs`, all receivers share one backoff.
  const backoffMs = isTried ? Math.min(BACKOFF_MS_MAX, MINUTE_MS * 2 ** (tries - 1)) : BUSY_RETRY_MS;
  if (loggedMs - row.sinceMs < RETRY_WINDOW_MS && hasCapacity(state, isTried ? 'retry' : row.about.type))
    return enqueue(state, loggedMs + backoffMs, tried);
  abandon(applying, tried);
  return null;
}

/**
 * Open incidents are repeated daily, but an end is sent only once, so the ends in an abandoned report become due again.
 * If the incident still has a row, it has come back, or the refusal was immediate and permanent.
 */
function keepUnsentEnds({ state, index, loggedMs }: ApplyContext, { about }: MessageRow, recipient: string): void {
  if (about.type !== 'incident') return;
  for (const { change, endedMs = loggedMs, ...incident } of about.report.changes) {
    const key = keys.incident(recipient, incident.key);
    if (change === 'resolved' && !state.has(key))
      state.put(key, { type: 'incident', recipient, revision: index, tracked: unsentEnd(incident, endedMs, loggedMs) });
  }
}

/** Marks the channels as possibly reached, after an attempt with an unknown result. */
function markUncertain(undelivered: MessageRow['undelivered']): MessageRow['undelivered'] {
  return undelivered?.map((failure) => ({ ...failure, mayHaveIt: true })) ?? null;
}

function hasCapacity({ meta }: State, kind: keyof typeof DUE_MAX): boolean {
  return (meta.messages?.due ?? 0) < DUE_MAX[kind];
}

function enqueue(state: State, dueMs: number, row: Omit<MessageRow, 'term'>, number?: number): string {
  const key = keys.message(dueMs, number ?? state.meta.messages?.next ?? 0);
  state.create(key, { ...row, term: state.meta.appliedTerm });
  count(state, { next: number === undefined ? 1 : 0, due: 1 });
  return key;
}

function abandon({ state, loggedMs }: ApplyContext, row: Omit<MessageRow, 'term'>): void {
  const { undeliveredFirst, undeliveredNext } = state.meta.messages ?? NO_MESSAGES;
  // It is never sent again, and must not keep the output of a run that is deleted later.
  const about = hasFeature(state, 'run-deletion') ? withoutOutput(row.about) : row.about;
  state.create(keys.undelivered(undeliveredNext), { ...row, about, triedMs: loggedMs, term: state.meta.appliedTerm });
  let dropped = 0;
  for (; dropped < DROPPED_MAX; dropped += 1) {
    const key = keys.undelivered(undeliveredFirst + dropped);
    const isExcess = undeliveredNext + 1 - undeliveredFirst - dropped > UNDELIVERED_MAX;
    if (!isExcess && !isOld(state.get(key), retentionTimeMs({ state, loggedMs }))) break;
    state.delete(key);
  }
  count(state, { undeliveredFirst: dropped, undeliveredNext: 1 });
}

function isOld(row: MessageRow | undefined, loggedMs: number): boolean {
  return row?.triedMs != null && loggedMs - row.triedMs > UNDELIVERED_KEPT_MS;
}

function count(state: State, more: Partial<MessageCounts>): void {
  const before = state.meta.messages ?? NO_MESSAGES;
  const messages = {
    next: before.next + (more.next ?? 0),
    due: before.due + (more.due ?? 0),
    undeliveredFirst: before.undeliveredFirst + (more.undeliveredFirst ?? 0),
    undeliveredNext: before.undeliveredNext + (more.undeliveredNext ?? 0),
  };
  state.meta = { ...state.meta, messages };
}
