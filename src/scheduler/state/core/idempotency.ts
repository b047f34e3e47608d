/**
 * Idempotency. The response to each mutating request is kept for ten minutes under its "scope", a hash of the
 * operation, job and request id. A retry by the client or a forwarding server gets that response and has no second
 * effect. If the request created runs, `response-expiry.ts` keeps it for longer. A refusal is kept only under the call
 * id, which a server's resends share: a delete that found no job must not succeed a second later, but the client may
 * try again. Requests with sequenced keys share one row per producer, which holds the newest response.
 */

import type { Writable } from '../../../base/defined-fields.ts';
import { sha256Hex } from '../../../base/hash.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { jobAtLevel } from '../../../jobs/job.ts';
import { deletedRunMessage, removedRun } from '../../../jobs/runs/removed-run.ts';
import { readSequencedKey } from '../../../jobs/runs/sequenced-key.ts';
import { hasFeature } from '../model/feature-level.ts';
import type {
  DesiredJob,
  Intent,
  JobResult,
  Refusal,
  RequestKey,
  Result,
  RunOutcome,
  Submission,
  WriteCall,
} from '../model/intent.ts';
import { jobView, runView } from '../model/reader.ts';
import type { RequestRow, StoredJob } from '../model/request-row.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { findUndeletedRun } from '../model/run-lookup.ts';
import { hasEnded } from '../model/run-row.ts';
import { type ApplyContext, jobRow } from './apply-context.ts';
import { hasDeletedItself, putHeldResponse, putResponse, unexpiredRow } from './response-expiry.ts';
import type { State } from './state.ts';

export const REUSED_ID: Refusal = {
  type: 'refused',
  code: 'request-id-reused',
  message: 'this request id was used with another body lately: use a new id for a new request',
};

const SUPERSEDED: Refusal = {
  type: 'refused',
  code: 'request-id-reused',
  message: 'this producer has already sent a request id with a higher number: use a new id for a new request',
};

export function callOf(submission: Submission, callId: string, awaitsEnd = false): WriteCall {
  const { requestId, bodyHash, intent, by, again, cap, callerKey } = submission;
  const request: Writable<RequestKey> = {
    scope: scopeOf(submission),
    bodyHash: bodyHash.slice(0, 32),
    callId,
  };
  if (again !== undefined) request.again = again;
  if (cap !== undefined) request.cap = cap;
  if (by !== undefined) request.by = by;
  const sequenced = operationOf(intent) === 'enqueue' ? readSequencedKey(callerKey ?? requestId) : undefined;
  const isFirstPart = (callerKey ?? requestId) === requestId;
  if (sequenced === undefined && callerKey !== undefined)
    request.holder = isFirstPart ? '' : scopeOf({ intent, requestId: callerKey });
  if (sequenced !== undefined && isFirstPart) {
    request.producer = sha256Hex(sequenced.producer + nameOf(intent)).slice(0, 32);
    request.sequence = sequenced.sequence;
  }
  return awaitsEnd ? { requestId, request, intent, awaitsEnd } : { requestId, request, intent };
}

/**
 * Strips the fields that the cluster's feature level does not support. Servers of the previous release would omit them
 * from the job's row but keep them in the response to a deletion.
 */
export function limitToFeatureLevel(state: State, submission: Submission): Submission {
  const { intent } = submission;
  const known = <Wanted extends DesiredJob>(wanted: Wanted): Wanted => ({
    ...wanted,
    job: jobAtLevel(wanted.job, state.meta.featureLevel),
  });
  if (intent.type === 'put-job') return { ...submission, intent: known(intent) };
  if (intent.type === 'put-jobs') return { ...submission, intent: { ...intent, jobs: intent.jobs.map(known) } };
  return submission;
}

/** Stored responses are keyed by this hash, so the empty string must stay part of it. */
export function scopeOf({ intent, requestId }: Pick<Submission, 'intent' | 'requestId'>): string {
  return sha256Hex(JSON.stringify(['', operationOf(intent), nameOf(intent), requestId])).slice(0, 40);
}

/** Enable and disable share an intent type but are distinct operations, as are pause and resume. */
function operationOf(intent: Intent): string {
  if (intent.type === 'set-pause') return intent.pause === null ? 'resume' : 'pause';
  if (intent.type === 'run-jobs' && intent.isUnbatched === true) return 'enqueue';
  if (intent.type !== 'toggle-job' || intent.disabled === undefined) return intent.type;
  return intent.disabled ? 'disable-job' : 'enable-job';
}

/** Returns the stored response to this request, or a refusal if the id was used with another body. */
export function storedResponse(state: State, request: RequestKey, nowMs = state.meta.loggedMs): Result | undefined {
  const { scope, callId, producer, sequence = 0 } = request;
  // Refusals are rare, and checking their count first saves a disk read for each new request.
  const refusal = () => (state.meta.refusals === 0 ? undefined : unexpiredRow(state, callId, nowMs));
  const newest = producer === undefined ? undefined : unexpiredRow(state, producer, nowMs);
  if ((newest?.sequence ?? 0) > sequence) return SUPERSEDED;
  // A producer without a row may be repeating a request whose response was stored under its scope, before level 12.
  const own =
    newest === undefined ? unexpiredRow(state, scope, nowMs) : newest.sequence === sequence ? newest : undefined;
  const isAnother = own?.bodyHash === request.bodyHash && isRerunRequest(state, request, own);
  const row = isAnother ? refusal() : (own ?? refusal());
  if (row === undefined) return undefined;
  return row.bodyHash === request.bodyHash ? rebuild(state, row, request) : REUSED_ID;
}

/** Whether the request asks to repeat its unsuccessful run. The run id in it makes duplicates harmless. */
function isRerunRequest(state: State, { again }: RequestKey, { answer }: RequestRow): boolean {
  if (answer.type !== 'run' || answer.run !== again) return false;
  const run = state.get(keys.run(...partsOfRun(answer.run)));
  return run === undefined || (hasEnded(run) && run.phase !== 'succeeded');
}

export function storeResponse(applying: ApplyContext, request: RequestKey, given: RequestRow['answer']): void {
  const { state, loggedMs } = applying;
  const { bodyHash, callId, holder, producer, sequence = 0 } = request;
  const answer = given.type === 'run' ? { callId, ...given } : storable(state, given);
  const isSequenced = producer !== undefined && answer.type !== 'refused';
  const scope = isSequenced ? producer : answer.type === 'refused' ? callId : request.scope;
  const row = { type: 'request', bodyHash, atMs: loggedMs, newer: null, answer } as const;
  if (isSequenced) putResponse(state, scope, Object.assign(row, { sequence }));
  else if (holder !== undefined && answer.type !== 'refused') putHeldResponse(applying, scope, holder || scope, row);
  else putResponse(state, scope, row);
}

/** Servers of the previous release store a refusal without its facts. */
function storable(state: State, answer: RequestRow['answer']): RequestRow['answer'] {
  if (hasFeature(state, 'recorded-reasons')) return answer;
  if (answer.type === 'refused') return withoutFacts(answer);
  if (answer.type !== 'runs') return answer;
  return { ...answer, runs: answer.runs.map((kept) => (kept.type === 'run' ? kept : withoutFacts(kept))) };
}

function withoutFacts({ reason: _reason, subject: _subject, ...refusal }: Refusal): Refusal {
  return refusal;
}

/** Rebuilds a response from the ids stored in the row and the current state. */
function rebuild(state: State, row: RequestRow, { callId }: RequestKey): Result {
  const { answer } = row;
  if (answer.type === 'refused' || answer.type === 'node' || answer.type === 'record' || answer.type === 'noted')
    return answer;
  if (answer.type === 'restore' || answer.type === 'settled' || answer.type === 'workflow') return answer;
  if (answer.type === 'promoted' || answer.type === 'acted' || answer.type === 'schedules') return answer;
  if (answer.type === 'deleted') return { type: 'job', job: answer.job, isNew: false };
  if (answer.type === 'backfill') return answer;
  if (answer.type === 'settings') return { type: 'settings', settings: state.meta.settings };
  if (answer.type === 'pauses') return { type: 'pauses', pauses: state.pauses };
  if (answer.type === 'limits') return { type: 'limits', limits: state.limits };
  if (answer.type === 'job') {
    const job = jobRow(state, answer.uid);
    return job === undefined ? deletedSince(answer) : { type: 'job', job: jobView(state, job), isNew: answer.isNew };
  }
  if (answer.type === 'jobs') return { type: 'jobs', jobs: answer.jobs.map((stored) => rebuildJob(state, stored)) };
  if (answer.type === 'runs')
    return { ...answer, runs: answer.runs.map((kept) => (kept.type === 'run' ? rebuildRun(state, kept) : kept)) };
  const [uid] = partsOfRun(answer.run);
  const run = findUndeletedRun(state, answer.run);
  const job = jobRow(state, uid) as JobRow | undefined;
  if (job === undefined && !hasDeletedItself(state, uid)) return notFound(deletedRunMessage(answer.run));
  if (job === undefined || run === undefined) return { type: 'refused', code: 'not-found', ...removedRun(answer.run) };
  const isCopy = answer.callId === callId;
  return { type: 'run', job: jobView(state, job), run: runView(run), ...(isCopy ? {} : { isRepeated: true }) };
}

function rebuildRun(state: State, kept: { readonly run: string; readonly isRepeated?: true }): RunOutcome {
  const [uid] = partsOfRun(kept.run);
  // A deleted job's runs are removed gradually, so the row may still exist.
  if (!state.has(keys.job(uid)) && !hasDeletedItself(state, uid)) return notFound(deletedRunMessage(kept.run));
  const run = findUndeletedRun(state, kept.run);
  if (run === undefined) return { type: 'refused', code: 'not-found', ...removedRun(kept.run), removedRun: kept.run };
  return { ...kept, type: 'run', run: runView(run) };
}

function notFound(message: string): Refusal {
  return { type: 'refused', code: 'not-found', message };
}

/** A job that was not saved may be submitted again, like a refused request. */
function rebuildJob(state: State, stored: StoredJob | null): JobResult {
  if (stored === null) return { type: 'later' };
  const job = jobRow(state, stored.uid);
  return job === undefined ? deletedSince(stored) : { type: 'job', job: jobView(state, job), change: stored.change };
}

function deletedSince({ name }: Pick<StoredJob, 'name'>): Refusal {
  return notFound(`done, and job '${name}' has been deleted since`);
}

function nameOf(intent: Intent): string {
  if (intent.type === 'put-job') return intent.job.name;
  if (intent.type === 'stop-run') return intent.run;
  if ('workflow' in intent) return intent.workflow;
  if (intent.type === 'set-pause') return JSON.stringify(intent.of);
  if ('backfill' in intent) return intent.backfill;
  if (intent.type === 'restore') return intent.backup;
  if (intent.type === 'set-record') return `${intent.kind}/${intent.name}`;
  if (intent.type === 'change-agents') return intent.action;
  return 'name' in intent ? intent.name : '';
}
