/**
 * Writes the rows of stored payloads. A payload's entry is in one of two places:
 *
 *   payloads/<uid>             one bounded list: uploads, finished runs, and payloads stored before level 17
 *   pinned-payload/<uid>/<id>  a row of its own, while unfinished work needs the payload
 */

import { joinParts } from '../../../jobs/runs/stored-payload.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { PayloadEntry, PayloadPartRow, PayloadsRow } from '../model/payload-rows.ts';
import { keys } from '../model/row-keys.ts';

/** Gathered payloads share a part up to this length, so that a long list has few rows. */
const JOINED_LENGTH_MAX = 64 * 1024;
/** Reading and deleting a part costs about as much as deleting this many ordinary rows. */
export const ROWS_PER_PART = 20;
/** The entry, and the pages of the index. */
const ROWS_PER_ENTRY = 3;

type Source = Pick<State, 'get'>;

export function entryOf(state: Source, uid: string, id: string): PayloadEntry | undefined {
  return pinnedEntry(state, uid, id) ?? listedEntries(state, uid).findLast((entry) => entry.id === id);
}

export function listedEntries(state: Source, uid: string): readonly PayloadEntry[] {
  return state.get(keys.payloads(uid))?.payloads ?? [];
}

/** Returns no parts if the payload has been deleted. */
export function payloadParts(state: Source, uid: string, id: string): readonly string[] {
  const length = entryOf(state, uid, id)?.parts ?? 0;
  return Array.from({ length }, (_, index) => (state.get(keys.payload(uid, id, index)) as PayloadPartRow).data);
}

export function addPart({ state, loggedMs }: ApplyContext, uid: string, id: string, data: string): void {
  const entry = entryOf(state, uid, id) ?? { id, parts: 0, storedBytes: 0, createdMs: loggedMs, runs: [] };
  const { parts, storedBytes, hashes = [] } = entry;
  const key = keys.payload(uid, id, parts);
  state.put(key, { type: 'payload', data });
  const seal = hashes.length === parts && { hashes: [...hashes, state.seal(key)] };
  putEntry(state, uid, { ...entry, parts: parts + 1, storedBytes: storedBytes + data.length, ...seal });
}

export function appendPart(applying: ApplyContext, uid: string, id: string, data: string): void {
  const { state } = applying;
  const { hashes: _outdated, ...entry } = entryOf(state, uid, id) as PayloadEntry;
  const key = keys.payload(uid, id, entry.parts - 1);
  const last = (state.get(key) as PayloadPartRow).data;
  if (last.length + data.length > JOINED_LENGTH_MAX) return addPart(applying, uid, id, data);
  const joined = joinParts(last, data);
  state.put(key, { type: 'payload', data: joined });
  putEntry(state, uid, { ...entry, storedBytes: entry.storedBytes - last.length + joined.length });
}

/** Returns the work in rows. */
export function deletePayload({ state, work }: ApplyContext, uid: string, id: string): number {
  const entry = entryOf(state, uid, id);
  if (entry === undefined) return 0;
  const { parts, hashes } = entry;
  for (let index = 0; index < parts; index += 1) {
    const [key, hash] = [keys.payload(uid, id, index), hashes?.[index]];
    if (hash === undefined) state.delete(key);
    else state.removeUnread(key, hash);
  }
  const rows = hashes === undefined ? parts * ROWS_PER_PART : parts + ROWS_PER_ENTRY;
  work.retentionRows = (work.retentionRows ?? 0) + rows;
  if (isPinned(state, uid, id)) setPinned(state, uid, id, undefined);
  else setListed(state, uid, id, undefined);
  return rows;
}

/** Deletes one payload of a deleted job. Returns the work in rows, or 0 if none is left. */
export function purgePayload(applying: ApplyContext, uid: string): number {
  const row = applying.state.get(keys.payloads(uid));
  const id = row && (row.payloads[0]?.id ?? applying.state.index(keys.pinnedPayloads(uid)).first());
  return id === undefined ? 0 : deletePayload(applying, uid, id);
}

/** A new entry joins the list. An existing one stays where it is, unless `shouldPin` differs. */
export function putEntry(state: State, uid: string, entry: PayloadEntry, shouldPin?: boolean): void {
  const wasPinned = isPinned(state, uid, entry.id);
  const pins = shouldPin ?? wasPinned;
  if (pins || wasPinned) setPinned(state, uid, entry.id, pins ? entry : undefined);
  if (!pins || !wasPinned) setListed(state, uid, entry.id, pins ? undefined : entry);
}

export function isPinned(state: Source, uid: string, id: string): boolean {
  return pinnedEntry(state, uid, id) !== undefined;
}

function pinnedEntry(state: Source, uid: string, id: string): PayloadEntry | undefined {
  return state.get(keys.pinnedPayload(uid, id))?.entry;
}

function setListed(state: State, uid: string, id: string, entry: PayloadEntry | undefined): void {
  const { payloads = [], pinned } = state.get(keys.payloads(uid)) ?? {};
  const index = payloads.findIndex((listed) => listed.id === id);
  const added = entry === undefined ? [] : [entry];
  putList(state, uid, index === -1 ? [...payloads, ...added] : payloads.toSpliced(index, 1, ...added), pinned);
}

function setPinned(state: State, uid: string, id: string, entry: PayloadEntry | undefined): void {
  const row = entry === undefined ? null : ({ type: 'pinned-payload', entry } as const);
  const before = state.replace(keys.pinnedPayload(uid, id), row)?.entry;
  if (before === undefined) state.index(keys.pinnedPayloads(uid)).add(id);
  if (entry === undefined) state.index(keys.pinnedPayloads(uid)).delete(id);
  const addedBytes = (entry?.storedBytes ?? 0) - (before?.storedBytes ?? 0);
  if (before !== undefined && entry !== undefined && addedBytes === 0) return;
  const { payloads = [], pinned = { count: 0, bytes: 0 } } = state.get(keys.payloads(uid)) ?? {};
  const count = pinned.count + Number(before === undefined) - Number(entry === undefined);
  putList(state, uid, payloads, count === 0 ? undefined : { count, bytes: pinned.bytes + addedBytes });
  state.setMeta('pinnedPayloadBytes', (state.meta.pinnedPayloadBytes ?? 0) + addedBytes);
}

function putList(state: State, uid: string, payloads: readonly PayloadEntry[], pinned: PayloadsRow['pinned']): void {
  if (payloads.length === 0 && pinned === undefined) state.delete(keys.payloads(uid));
  else state.put(keys.payloads(uid), { type: 'payloads', payloads, ...(pinned && { pinned }) });
}
