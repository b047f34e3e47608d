/**
 * Stores payloads that do not fit in a run's row (`jobs/runs/stored-payload.ts`).
 *
 *   stage-payload … ──► run-job, with the last part ──► used by the run and its retries ──► deleted with the last one
 *
 * `payload-quota.ts` decides which payloads a job keeps, and `payload-store.ts` writes their rows.
 */

import { noSuch } from '../../../base/errors.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { shellQuote } from '../../../jobs/options/split-words.ts';
import type { RunOverrides, StoredPayload } from '../../../jobs/run.ts';
import { EVENT_BYTES_MAX } from '../../../jobs/runs/stored-payload.ts';
import { type Applied, type ApplyContext, findStatus, jobNamed, refused } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { noteRefusal } from '../limits/backlog-caps.ts';
import { lacksPayloadSpace } from '../limits/backpressure.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { Refusal, StagedPart } from '../model/intent.ts';
import { FOLLOW_UP, PAYLOAD_QUOTA } from '../model/payload-rows.ts';
import type { JobRow } from '../model/rows.ts';
import type { RunRow } from '../model/run-row.ts';
import { isAbandoned, makeRoomForUpload, reviewPayload } from './payload-quota.ts';
import { addPart, appendPart, deletePayload, entryOf, listedEntries, payloadParts, putEntry } from './payload-store.ts';

const ABANDONED_PER_ENTRY = 2;
/** Evicting a smaller payload would hardly shrink its run's row. */
const SPARED_BYTES_MAX = 256;
/** The ID of every payload that a purge has deleted. */
const PURGED_ID = 'evicted';
const QUOTA_TEXT = `${PAYLOAD_QUOTA.count} payloads or ${PAYLOAD_QUOTA.bytes / 1024 / 1024} MiB compressed`;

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
export function discardUploadOf(applying: ApplyContext, { job }: JobRow, overrides?: RunOverrides): void {
  if (overrides?.storedPayload?.upload !== undefined)
    discardUpload(applying, { name: job.name, id: overrides.storedPayload.id });
}

/** Returns why a requested run is refused, if its payload is gone or cannot be given room. */
export function admitPayload(applying: ApplyContext, row: JobRow, overrides?: RunOverrides): Refusal | undefined {
  if (overrides?.storedPayload === undefined) return undefined;
  const { id, upload } = overrides.storedPayload;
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
  if (entryOf(applying.state, row.uid, id) !== undefined) {
    applying.work.admittedPayload = id;
    return undefined;
  }
  const why = id === PURGED_ID ? 'by a purge' : 'to make room for newer ones';
  const message = `the payload of the run was deleted ${why}: send it again`;
  return { type: 'refused', code: 'conflict', message };
}

/** Stores the last part of an admitted payload, and returns the overrides as a run keeps them. */
export function completePayload(applying: ApplyContext, uid: string, overrides: RunOverrides): RunOverrides {
  if (overrides.storedPayload?.upload === undefined) return overrides;
  const { upload, ...storedPayload } = overrides.storedPayload;
  addPart(applying, uid, storedPayload.id, upload.last);
  return { ...overrides, storedPayload };
}

/** Whether an event can share a waiting run, without losing a payload that is to be kept. */
export function canGather(state: State, { id, change: own }: Owner, overrides: RunOverrides | undefined): boolean {
  const [list, added] = [own?.storedPayload, overrides?.storedPayload];
  if (list?.count === undefined || added?.count === undefined) return list?.count === added?.count;
  const isShared = entryOf(state, partsOfRun(id)[0], list.id)?.runs.length !== 1;
  return !isShared && list.bytes + added.bytes <= EVENT_BYTES_MAX;
}

/** Appends an admitted payload to the run's list, or replaces the run's. Returns the payload that the run then has. */
export function gatherPayload(applying: ApplyContext, run: Owner, overrides: RunOverrides): StoredPayload | undefined {
  const { state } = applying;
  const [uid] = partsOfRun(run.id);
  const [list, added] = [run.change?.storedPayload, overrides.storedPayload];
  if (list?.count !== undefined && added?.count !== undefined && added.upload !== undefined) {
    const parts = [...payloadParts(state, uid, added.id), added.upload.last];
    deletePayload(applying, uid, added.id);
    for (const part of parts) appendPart(applying, uid, list.id, part);
    return { id: list.id, bytes: list.bytes + added.bytes, count: list.count + 1 };
  }
  if (list?.id !== added?.id) releasePayload(applying, run);
  const completed = completePayload(applying, uid, overrides);
  holdPayload(state, { id: run.id, change: completed });
  return completed.storedPayload;
}

export function holdPayload(state: State, { id, change: overrides }: Owner): void {
  if (overrides?.storedPayload !== undefined) hold(state, ...partsOfRun(id), overrides.storedPayload);
}

export function releasePayload(applying: ApplyContext, { id, change: overrides }: Owner): void {
  if (overrides?.storedPayload !== undefined) release(applying, ...partsOfRun(id), overrides.storedPayload);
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
  const overrides = completePayload(applying, uid, admitted);
  if (overrides.storedPayload !== undefined) hold(applying.state, uid, FOLLOW_UP, overrides.storedPayload);
  return overrides;
}

export function releaseForFollowUp(applying: ApplyContext, uid: string, overrides: RunOverrides | undefined): void {
  if (overrides?.storedPayload !== undefined) release(applying, uid, FOLLOW_UP, overrides.storedPayload);
}

function hold(state: State, uid: string, key: string, { id }: StoredPayload): void {
  const entry = entryOf(state, uid, id);
  if (entry === undefined || entry.runs.includes(key)) return;
  const { isOfFailure: _outdated, ...others } = entry;
  putEntry(state, uid, { ...others, runs: [...entry.runs, key] }, true);
}

function release(applying: ApplyContext, uid: string, key: string, { id }: StoredPayload): void {
  const entry = entryOf(applying.state, uid, id);
  if (entry === undefined) return;
  const runs = entry.runs.filter((run) => run !== key);
  if (runs.length === 0) deletePayload(applying, uid, entry.id);
  else putEntry(applying.state, uid, { ...entry, runs });
  reviewPayload(applying, uid, id);
}

function admitPart(
  applying: ApplyContext,
  row: JobRow,
  { id, index, data }: Omit<StagedPart, 'name'>,
): Refusal | undefined {
  const { state } = applying;
  const { uid } = row;
  const abandoned = listedEntries(state, uid).filter((entry) => isAbandoned(applying, entry));
  for (const entry of abandoned.slice(0, ABANDONED_PER_ENTRY)) deletePayload(applying, uid, entry.id);
  if ((entryOf(state, uid, id)?.parts ?? 0) !== index)
    return { type: 'refused', code: 'conflict', message: 'the upload of the payload was interrupted: send it again' };
  if (lacksPayloadSpace(state, uid)) {
    noteRefusal(applying, row);
    return noRoom(state, row);
  }
  return makeRoomForUpload(applying, uid, index, data.length) ? undefined : noRoom(state, row);
}

function noRoom(state: State, row: JobRow): Refusal {
  return { type: 'refused', code: 'overloaded', message: noRoomMessage(state, row) };
}

function noRoomMessage(state: State, { uid, job: { name } }: JobRow): string {
  const purged =
    findStatus(state, uid)?.purge && hasFeature(state, 'purged-payloads')
      ? `. Purged runs keep their payloads until you run \`carillon queue purge ${shellQuote(name)} --delete-payloads\`, which also cancels the current backlog`
      : '';
  if (lacksPayloadSpace(state, uid))
    return (
      `job '${name}' has no room for large payloads: it holds at least ${QUOTA_TEXT}, and the remaining disk space of ` +
      `${state.meta.payloadShortage?.join(', ')} is reserved for other work. Add disk space or workers, or retry or ` +
      `discard its failed runs; \`carillon cluster disk\` lists the largest jobs${purged}`
    );
  return `job '${name}' has no room for large payloads: uploads in progress are limited to ${QUOTA_TEXT}. Try again later`;
}
