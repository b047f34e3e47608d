/**
 * Stores payloads that do not fit in a run's row (`jobs/runs/stored-payload.ts`).
 *
 *   stage-payload … ──► run-job, with the last part ──► used by the run and its retries ──► deleted with the last one
 *
 * A job's payloads have a quota. To stay within it, those of the oldest ended runs are deleted early, failures last,
 * and such a run cannot be retried. If active runs, and those that a restore has interrupted, use the whole quota, new
 * payloads are refused.
 * Only an accepted payload evicts others, so uploads in progress can take up to the same space again.
 */

import { noSuch } from '../../../base/errors.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { isProblem, type RunOverrides, type StoredPayload } from '../../../jobs/run.ts';
import { EVENT_BYTES_MAX, joinParts } from '../../../jobs/runs/stored-payload.ts';
import { type Applied, type ApplyContext, jobNamed, patchStatus, refused, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { keptFailure } from '../failures/kept-failures.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { Refusal, StagedPart } from '../model/intent.ts';
import type { PayloadEntry, PayloadPartRow } from '../model/payload-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { hasEnded, type RunRow } from '../model/run-row.ts';

const STORED_BYTES_MAX = 128 * 1024 * 1024;
export const STORED_PAYLOADS_MAX = 1_000;
/** An upload that no run has claimed after this long was abandoned: its server could not discard it. */
const ABANDONED_MS = 300_000;
const ABANDONED_PER_ENTRY = 2;
/** Gathered payloads share a part up to this length, so that a long list has few rows. */
const JOINED_LENGTH_MAX = 64 * 1024;
/** Evicting a smaller payload would hardly shrink its run's row. */
const SPARED_BYTES_MAX = 256;
/** The ID of every payload that a purge has deleted. */
const PURGED_ID = 'evicted';
/** Deleting a part costs about as much as deleting this many ordinary rows. */
export const ROWS_PER_PART = 20;

/** Takes the place of a run in `PayloadEntry.runs` until a batch's follow-up is started or refused. */
export const FOLLOW_UP = 'follow-up';

type Owner = Pick<RunRow, 'id' | 'change'>;

export function stagePayload(applying: ApplyContext, { name, id, index, data }: StagedPart): Applied {
  const { state } = applying;
  const row = jobNamed(state, name);
  if (row === undefined) return refused('not-found', noSuch('job', name));
  const refusal = admitPart(applying, row, { id, index, data });
  if (refusal !== undefined) return { result: refusal, answer: refusal };
  addPart(applying, row.uid, id, data);
  return { result: { type: 'noted' }, answer: { type: 'noted' } };
}

export function discardUpload(applying: ApplyContext, { name, id }: Pick<StagedPart, 'name' | 'id'>): Applied {
  const { state } = applying;
  const uid = jobNamed(state, name)?.uid;
  if (uid !== undefined && entryOf(state, uid, id)?.runs.length === 0) deletePayload(applying, uid, id);
  return { result: { type: 'noted' }, answer: { type: 'noted' } };
}

/** Frees a request's upload, unless a run has taken it. */
export function discardUploadOf(applying: ApplyContext, { job }: JobRow, change?: RunOverrides): void {
  if (change?.storedPayload?.upload !== undefined && hasFeature(applying.state, 'late-eviction'))
    discardUpload(applying, { name: job.name, id: change.storedPayload.id });
}

/** Returns why a requested run is refused, if its payload is gone or cannot be given room. */
export function admitPayload(applying: ApplyContext, row: JobRow, change?: RunOverrides): Refusal | undefined {
  if (change?.storedPayload === undefined) return undefined;
  const { id, upload } = change.storedPayload;
  if (upload !== undefined) {
    const isStaged = (entryOf(applying.state, row.uid, id)?.parts ?? 0) === upload.staged;
    // Parts are missing if there was no room for them.
    const refusal = isStaged
      ? admitPart(applying, row, { id, index: upload.staged, data: upload.last })
      : noRoom(applying.state, row);
    if (refusal !== undefined && entryOf(applying.state, row.uid, id)?.runs.length === 0)
      deletePayload(applying, row.uid, id);
    return refusal;
  }
  if (entryOf(applying.state, row.uid, id) !== undefined) return undefined;
  const why = id === PURGED_ID ? 'by a purge' : 'to make room for newer ones';
  const message = `the payload of the run was deleted ${why}: send it again`;
  return { type: 'refused', code: 'conflict', message };
}

/** Stores the last part of an admitted payload, and returns the overrides as a run keeps them. */
export function completePayload(applying: ApplyContext, uid: string, change: RunOverrides): RunOverrides {
  if (change.storedPayload?.upload === undefined) return change;
  const { upload, ...storedPayload } = change.storedPayload;
  addPart(applying, uid, storedPayload.id, upload.last);
  evictFor(applying, uid, storedPayload.id);
  return { ...change, storedPayload };
}

/** Whether an event can share a waiting run, without losing a payload that is to be kept. */
export function canGather(state: State, { id, change: own }: Owner, change: RunOverrides | undefined): boolean {
  const [list, added] = [own?.storedPayload, change?.storedPayload];
  if (list?.count === undefined || added?.count === undefined) return list?.count === added?.count;
  const isShared = entryOf(state, partsOfRun(id)[0], list.id)?.runs.length !== 1;
  return !isShared && list.bytes + added.bytes <= EVENT_BYTES_MAX;
}

/** Appends an admitted payload to the run's list, or replaces the run's. Returns the payload that the run then has. */
export function gatherPayload(applying: ApplyContext, run: Owner, change: RunOverrides): StoredPayload | undefined {
  const { state } = applying;
  const [uid] = partsOfRun(run.id);
  const [list, added] = [run.change?.storedPayload, change.storedPayload];
  if (list?.count !== undefined && added?.count !== undefined && added.upload !== undefined) {
    const parts = [...payloadParts(state, uid, added.id), added.upload.last];
    deletePayload(applying, uid, added.id);
    for (const part of parts) appendPart(applying, uid, list.id, part);
    evictFor(applying, uid, list.id);
    return { id: list.id, bytes: list.bytes + added.bytes, count: list.count + 1 };
  }
  if (list?.id !== added?.id) releasePayload(applying, run);
  const completed = completePayload(applying, uid, change);
  holdPayload(state, { id: run.id, change: completed });
  return completed.storedPayload;
}

export function holdPayload(state: State, { id, change }: Owner): void {
  if (change?.storedPayload !== undefined) hold(state, ...partsOfRun(id), change.storedPayload);
}

export function releasePayload(applying: ApplyContext, { id, change }: Owner): void {
  if (change?.storedPayload !== undefined) release(applying, ...partsOfRun(id), change.storedPayload);
}

/** For a run that is about to end: releases its payload, and returns the run with a reference to one that is gone. */
export function evictPayload(applying: ApplyContext, run: RunRow): RunRow {
  const { payload = '', hasReferences: _flag, ...others } = run.change ?? {};
  const bytes = others.storedPayload?.bytes ?? Buffer.byteLength(payload);
  if (bytes <= SPARED_BYTES_MAX || run.phase === 'running') return run;
  releasePayload(applying, run);
  return { ...run, change: { ...others, storedPayload: { id: PURGED_ID, bytes } } };
}

/** Like `completePayload`, for a follow-up of the job `uid`, whose run does not exist yet. */
export function holdForFollowUp(applying: ApplyContext, uid: string, admitted: RunOverrides): RunOverrides {
  const change = completePayload(applying, uid, admitted);
  if (change.storedPayload !== undefined) hold(applying.state, uid, FOLLOW_UP, change.storedPayload);
  return change;
}

export function releaseForFollowUp(applying: ApplyContext, uid: string, change: RunOverrides | undefined): void {
  if (change?.storedPayload !== undefined) release(applying, uid, FOLLOW_UP, change.storedPayload);
}

function hold(state: State, uid: string, key: string, { id }: StoredPayload): void {
  const entry = entryOf(state, uid, id);
  if (entry !== undefined && !entry.runs.includes(key)) putEntry(state, uid, { ...entry, runs: [...entry.runs, key] });
}

function release(applying: ApplyContext, uid: string, key: string, { id }: StoredPayload): void {
  const entry = entryOf(applying.state, uid, id);
  if (entry === undefined) return;
  const runs = entry.runs.filter((run) => run !== key);
  if (runs.length === 0) deletePayload(applying, uid, entry.id);
  else putEntry(applying.state, uid, { ...entry, runs });
}

/** Deletes one payload of a deleted job. Returns the work in rows, or 0 if none is left. */
export function purgePayload(applying: ApplyContext, uid: string): number {
  const [entry] = entriesOf(applying.state, uid);
  if (entry === undefined) return 0;
  deletePayload(applying, uid, entry.id);
  return entry.parts * ROWS_PER_PART;
}

/** Returns no parts if the payload has been deleted. */
export function payloadParts(state: Pick<State, 'get'>, uid: string, id: string): readonly string[] {
  const length = entryOf(state, uid, id)?.parts ?? 0;
  return Array.from({ length }, (_, index) => (state.get(keys.payload(uid, id, index)) as PayloadPartRow).data);
}

function admitPart(
  applying: ApplyContext,
  row: JobRow,
  { id, index, data }: Omit<StagedPart, 'name'>,
): Refusal | undefined {
  const { state, loggedMs } = applying;
  const { uid } = row;
  const isAbandoned = ({ runs, createdMs }: PayloadEntry): boolean =>
    runs.length === 0 && createdMs + ABANDONED_MS <= loggedMs;
  for (const entry of entriesOf(state, uid).filter(isAbandoned).slice(0, ABANDONED_PER_ENTRY))
    deletePayload(applying, uid, entry.id);
  if ((entryOf(state, uid, id)?.parts ?? 0) !== index)
    return { type: 'refused', code: 'conflict', message: 'the upload of the payload was interrupted: send it again' };
  const isLate = hasFeature(state, 'late-eviction');
  const excess = excessOf(entriesOf(state, uid), data.length, index === 0 ? 1 : 0);
  // An upload takes its place in the count with its first part.
  if (index > 0) excess.count = 0;
  for (const entry of evictionOrder(state, uid, excess, isAbandoned))
    if (!isLate || entry.runs.length === 0) deletePayload(applying, uid, entry.id);
  return isOver(excess) ? noRoom(state, row) : undefined;
}

/** Brings the payloads of runs back within the quota, now that the payload `id` is among them. */
function evictFor(applying: ApplyContext, uid: string, id: string): void {
  const { state, events } = applying;
  if (!hasFeature(state, 'late-eviction')) return;
  const excess = excessOf(entriesOf(state, uid).filter((entry) => entry.runs.length > 0 || entry.id === id));
  for (const entry of evictionOrder(state, uid, excess, () => false)) {
    const key = entry.runs.at(-1) as string;
    const last = state.get(keys.run(uid, key));
    const isFailed = last !== undefined && hasEnded(last) && isProblem(last.phase);
    const counter = isFailed ? 'evictedFailedPayloads' : 'evictedOtherPayloads';
    deletePayload(applying, uid, entry.id);
    patchStatus(state, uid, { [counter]: statusRow(state, uid)[counter] + 1 });
    if (isFailed) events.push({ type: 'payload-evicted', job: last.job, run: last.id });
  }
}

/** How far a job is above its quota. */
interface Excess {
  bytes: number;
  count: number;
}

function excessOf(entries: readonly PayloadEntry[], addedBytes = 0, addedCount = 0): Excess {
  const bytes = entries.reduce((sum, { storedBytes }) => sum + storedBytes, addedBytes);
  return { bytes: bytes - STORED_BYTES_MAX, count: entries.length + addedCount - STORED_PAYLOADS_MAX };
}

function isOver({ bytes, count }: Excess): boolean {
  return bytes > 0 || count > 0;
}

/** Returns the payloads to delete, oldest first and failures last, and subtracts them from `excess`. */
function evictionOrder(
  state: State,
  uid: string,
  excess: Excess,
  isAbandoned: (upload: PayloadEntry) => boolean,
): ReadonlySet<PayloadEntry> {
  const chosen = new Set<PayloadEntry>();
  for (const sparesFailures of [true, false]) {
    const isEvictable = (key: string): boolean => {
      const run = state.get(keys.run(uid, key));
      if (run === undefined) return key !== FOLLOW_UP;
      return hasEnded(run) && !(sparesFailures ? isProblem(run.phase) : isInterrupted(state, uid, run));
    };
    for (const entry of entriesOf(state, uid)) {
      if (!isOver(excess)) return chosen;
      if (chosen.has(entry) || !(entry.runs.length === 0 ? isAbandoned(entry) : entry.runs.every(isEvictable)))
        continue;
      chosen.add(entry);
      excess.bytes -= entry.storedBytes;
      excess.count -= 1;
    }
  }
  return chosen;
}

function isInterrupted(state: State, uid: string, { failure }: RunRow): boolean {
  return keptFailure(state, uid, statusRow(state, uid), failure)?.isInterrupted === true;
}

function noRoom(state: State, { uid, job }: JobRow): Refusal {
  const hasInterrupted = statusRow(state, uid).interruptedRuns > 0;
  const hint = hasInterrupted ? ', or retry or discard the runs that a restore has interrupted' : '';
  return { type: 'refused', code: 'overloaded', message: noRoomMessage(job.name) + hint };
}

/** After this refusal, the payload must be uploaded again. */
export function isNoRoom(name: string, message: string): boolean {
  return message.startsWith(noRoomMessage(name));
}

function noRoomMessage(name: string): string {
  const quota = `${STORED_PAYLOADS_MAX} payloads or ${STORED_BYTES_MAX / 1024 / 1024} MiB compressed`;
  return `the active runs of job '${name}' use all its room for large payloads (${quota}): try again when some have ended`;
}

function addPart({ state, loggedMs }: ApplyContext, uid: string, id: string, data: string): void {
  const entry = entryOf(state, uid, id) ?? { id, parts: 0, storedBytes: 0, createdMs: loggedMs, runs: [] };
  state.put(keys.payload(uid, id, entry.parts), { type: 'payload', data });
  putEntry(state, uid, { ...entry, parts: entry.parts + 1, storedBytes: entry.storedBytes + data.length });
}

function appendPart(applying: ApplyContext, uid: string, id: string, data: string): void {
  const { state } = applying;
  const entry = entryOf(state, uid, id) as PayloadEntry;
  const key = keys.payload(uid, id, entry.parts - 1);
  const last = (state.get(key) as PayloadPartRow).data;
  if (last.length + data.length > JOINED_LENGTH_MAX) return addPart(applying, uid, id, data);
  const joined = joinParts(last, data);
  state.put(key, { type: 'payload', data: joined });
  putEntry(state, uid, { ...entry, storedBytes: entry.storedBytes - last.length + joined.length });
}

function deletePayload({ state, work }: ApplyContext, uid: string, id: string): void {
  const parts = entryOf(state, uid, id)?.parts;
  if (parts === undefined) return;
  for (let index = 0; index < parts; index += 1) state.delete(keys.payload(uid, id, index));
  work.retentionRows = (work.retentionRows ?? 0) + parts * ROWS_PER_PART;
  const payloads = entriesOf(state, uid).filter((entry) => entry.id !== id);
  if (payloads.length === 0) state.delete(keys.payloads(uid));
  else state.put(keys.payloads(uid), { type: 'payloads', payloads });
}

function putEntry(state: State, uid: string, entry: PayloadEntry): void {
  const entries = entriesOf(state, uid);
  const index = entries.findIndex(({ id }) => id === entry.id);
  const payloads = index === -1 ? [...entries, entry] : entries.with(index, entry);
  state.put(keys.payloads(uid), { type: 'payloads', payloads });
}

function entryOf(state: Pick<State, 'get'>, uid: string, id: string): PayloadEntry | undefined {
  return entriesOf(state, uid).findLast((entry) => entry.id === id);
}

function entriesOf(state: Pick<State, 'get'>, uid: string): readonly PayloadEntry[] {
  return state.get(keys.payloads(uid))?.payloads ?? [];
}
