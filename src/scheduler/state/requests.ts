/**
 * Request ids: the answer to each mutating call is kept for ten minutes of logged time, so that a repeat, by a client or by a server
 * that forwarded the call, gets the first answer instead of a second effect. If the call began a run, the ten minutes begin when the
 * run ends. A refusal is kept for the copies of its call only: if a job was not there, the same call must not delete it a second
 * later, but the client may ask again.
 *
 *   oldest ──► … ──► newest     a row that still counts when it is the oldest after ten minutes goes to the other end
 */
import { sha256Hex } from '../../base/hash.ts';
import { partsOfRun } from '../../jobs/ids.ts';
import { jobAtLevel } from '../../jobs/job.ts';
import { isFinished, type RunChange, withoutSupplied } from '../../jobs/run.ts';
import { type Applying, jobRow } from './applying.ts';
import { isAtLevel } from './feature-level.ts';
import type {
  Intent,
  JobResult,
  Refusal,
  RequestKey,
  Result,
  RunOutcome,
  Submission,
  WantedJob,
  WriteCall,
} from './intent.ts';
import { jobView, runView } from './reader.ts';
import type { RequestRow, StoredJob } from './request-row.ts';
import { keys } from './row-keys.ts';
import type { JobRow, RunRow } from './rows.ts';
import type { State } from './state.ts';

export const ANSWER_KEPT_MS = 600_000;
/**
 * Old answers dropped by one entry at most. After many calls at once and a silence those that are left still count, so that an id
 * that is used again would get the answer of then.
 */
const DROPPED_PER_ENTRY = 100;
const DROPPED_BELOW_LEVEL_6 = 4;
/** An answer goes so much early: most runs are short, and their rows need no second place in the list. */
const EARLY_MS = 60_000;

export function callOf(submission: Submission, callId: string, awaitsEnd = false): WriteCall {
  const { requestId, bodyHash, intent, by, again } = submission;
  const key = {
    scope: scopeOf(submission),
    bodyHash: bodyHash.slice(0, 32),
    callId,
    ...(again === undefined ? {} : { again }),
  };
  const request = by === undefined ? key : { ...key, by };
  return { requestId, request, intent, ...(awaitsEnd ? { awaitsEnd } : {}) };
}

/**
 * What all servers understand of it. A job leaves without the fields that some do not know yet: they would leave them out of the
 * job's row, and yet keep them in the answer to a deletion.
 */
export function knownToAll(state: State, given: Submission): Submission {
  const { by: _by, ...unsigned } = given;
  const submission = isAtLevel(state, 7) ? given : unsigned;
  const { intent } = submission;
  const known = <Wanted extends WantedJob>(wanted: Wanted): Wanted => ({
    ...wanted,
    job: jobAtLevel(wanted.job, state.meta.featureLevel),
  });
  if (intent.type === 'put-job') return { ...submission, intent: known(intent) };
  if (intent.type === 'put-jobs') return { ...submission, intent: { ...intent, jobs: intent.jobs.map(known) } };
  if (isAtLevel(state, 10)) return submission;
  if (intent.type === 'run-job') return { ...submission, intent: belowLevel10(intent) };
  if (intent.type === 'run-jobs') return { ...submission, intent: { ...intent, runs: intent.runs.map(belowLevel10) } };
  return submission;
}

function belowLevel10<Run extends { readonly change?: RunChange }>(run: Run): Run {
  return run.change === undefined ? run : { ...run, change: withoutSupplied(run.change) };
}

/** The empty text is part of what released builds hash: their answers count after an upgrade. */
export function scopeOf({ intent, requestId }: Pick<Submission, 'intent' | 'requestId'>): string {
  return sha256Hex(JSON.stringify(['', operationOf(intent), nameOf(intent), requestId])).slice(0, 40);
}

/** To enable and to disable are two requests, though one intent; so are to pause and to resume. */
function operationOf(intent: Intent): string {
  if (intent.type === 'set-pause') return intent.pause === null ? 'resume' : 'pause';
  if (intent.type !== 'toggle-job' || intent.disabled === undefined) return intent.type;
  return intent.disabled ? 'disable-job' : 'enable-job';
}

/**
 * The first answer to this request, if that still counts; a refusal if the id came with another body then. `sinceMs`: ten minutes
 * ago. A row may be there for longer, and below level 7 it counts for as long in `apply`.
 */
export function repeatedAnswer(state: State, request: RequestKey, sinceMs = keptSinceMs(state)): Result | undefined {
  const { scope, callId } = request;
  // There are seldom refusals, and the count saves each new call a look at the disk.
  const refusal = () => (state.meta.refusals === 0 ? undefined : countedRow(state, callId, sinceMs));
  const own = countedRow(state, scope, sinceMs);
  const isAnother = own?.bodyHash === request.bodyHash && isWantedAgain(state, request, own);
  const row = isAnother ? refusal() : (own ?? refusal());
  if (row === undefined) return undefined;
  if (row.bodyHash !== request.bodyHash) {
    return {
      type: 'refused',
      code: 'request-id-reused',
      message: 'this request id was used with another body lately: use a new id for a new request',
    };
  }
  return rebuild(state, row, request);
}

/** The run is named, so that a call that is sent twice runs the job once more only. */
function isWantedAgain(state: State, { again }: RequestKey, { answer }: RequestRow): boolean {
  if (answer.type !== 'run' || answer.run !== again || !isAtLevel(state, 9)) return false;
  const run = state.get<RunRow>(keys.run(...partsOfRun(answer.run)));
  return run === undefined || (isFinished(run.state) && run.state !== 'succeeded');
}

function keptSinceMs(state: State): number {
  return isAtLevel(state, 7) ? state.meta.loggedMs - ANSWER_KEPT_MS : 0;
}

/** Undefined also if the call came before, and so did the end of its run. */
function countedRow(state: State, key: string, sinceMs: number): RequestRow | undefined {
  const row = state.get<RequestRow>(keys.request(key));
  if (row === undefined) return undefined;
  return (row.calledMs ?? row.atMs) > sinceMs || hasRunSince(state, row, sinceMs) ? row : undefined;
}

function hasRunSince(state: State, { answer }: RequestRow, sinceMs: number): boolean {
  if (answer.type !== 'run' || !isAtLevel(state, 7)) return false;
  const run = state.get<RunRow>(keys.run(...partsOfRun(answer.run)));
  return run !== undefined && (run.finishedMs ?? Number.POSITIVE_INFINITY) > sinceMs;
}

export function keepAnswer(applying: Applying, request: RequestKey, given: RequestRow['answer']): void {
  const { state, loggedMs } = applying;
  const { bodyHash, callId } = request;
  const answer = given.type === 'run' && isAtLevel(state, 9) ? { callId, ...given } : given;
  const scope = answer.type === 'refused' ? request.callId : request.scope;
  const known = isAtLevel(state, 7) ? state.get<RequestRow>(keys.request(scope)) : undefined;
  // The answer of then counts no longer. Its row keeps its place in the list.
  if (known !== undefined) state.put(keys.request(scope), { ...known, bodyHash, calledMs: loggedMs, answer });
  else append(state, scope, { type: 'request', bodyHash, atMs: loggedMs, newer: null, answer });
}

/** Behind all others, in the order of time. */
function append(state: State, scope: string, row: RequestRow): void {
  const { requests, refusals, requestOldest, requestNewest } = state.meta;
  if (requestNewest !== null) {
    const key = keys.request(requestNewest);
    state.put(key, { ...(state.get<RequestRow>(key) as RequestRow), newer: scope });
  }
  state.put(keys.request(scope), row);
  state.meta = {
    ...state.meta,
    requests: requests + 1,
    refusals: refusals + (row.answer.type === 'refused' ? 1 : 0),
    requestOldest: requestOldest ?? scope,
    requestNewest: scope,
  };
}

/** Called with every entry; time passes by logged time only. */
export function dropOldAnswers({ state, loggedMs }: Applying): void {
  const most = isAtLevel(state, 6) ? DROPPED_PER_ENTRY : DROPPED_BELOW_LEVEL_6;
  const oldMs = loggedMs - ANSWER_KEPT_MS;
  for (let dropped = 0; dropped < most; dropped += 1) {
    const { requests, refusals, requestOldest, requestNewest } = state.meta;
    if (requestOldest === null) return;
    const row = state.get<RequestRow>(keys.request(requestOldest)) as RequestRow;
    if (row.atMs > oldMs) return;
    state.delete(keys.request(requestOldest));
    state.meta = {
      ...state.meta,
      requests: requests - 1,
      refusals: refusals - (row.answer.type === 'refused' ? 1 : 0),
      requestOldest: row.newer,
      requestNewest: row.newer === null ? null : requestNewest,
    };
    const calledMs = row.calledMs ?? row.atMs;
    const delayed = delayedRun(state, row);
    // A million of these may wait for months.
    if (delayed?.request === requestOldest)
      state.put(keys.request(requestOldest), { ...row, calledMs, newer: null, isAside: true });
    // A call that came to the delayed run of an earlier one needs no answer for longer: its key finds the run.
    else if (calledMs > oldMs || (delayed === undefined && hasRunSince(state, row, oldMs + EARLY_MS)))
      append(state, requestOldest, { ...row, atMs: loggedMs, calledMs, newer: null });
  }
}

function delayedRun(state: State, { answer }: RequestRow): RunRow | undefined {
  const run = answer.type === 'run' ? state.get<RunRow>(keys.run(...partsOfRun(answer.run))) : undefined;
  return run?.state === 'delayed' ? run : undefined;
}

/** The run begins: from now on the answer is one of the others. */
export function listAside({ state, loggedMs }: Applying, scope: string): void {
  const row = state.get<RequestRow>(keys.request(scope));
  if (row?.isAside !== true) return;
  const { isAside: _aside, ...answer } = row;
  append(state, scope, { ...answer, atMs: loggedMs });
}

/** The run is gone. */
export function forgetAside({ state }: Applying, scope: string): void {
  const key = keys.request(scope);
  if (state.get<RequestRow>(key)?.isAside === true) state.delete(key);
}

/** The row keeps what the answer was about; the rest is read from the rows as they are now. */
function rebuild(state: State, row: RequestRow, { callId }: RequestKey): Result {
  const { answer } = row;
  if (answer.type === 'refused' || answer.type === 'node' || answer.type === 'record' || answer.type === 'noted')
    return answer;
  if (answer.type === 'restore') return answer;
  if (answer.type === 'deleted') return { type: 'job', job: answer.job, isNew: false };
  if (answer.type === 'settings') return { type: 'settings', settings: state.meta.settings };
  if (answer.type === 'pauses') return { type: 'pauses', pauses: state.pauses };
  if (answer.type === 'limits') return { type: 'limits', limits: state.limits };
  if (answer.type === 'job') {
    const job = jobRow(state, answer.uid);
    return job === undefined ? goneSince(answer) : { type: 'job', job: jobView(state, job), isNew: answer.isNew };
  }
  if (answer.type === 'jobs') return { type: 'jobs', jobs: answer.jobs.map((stored) => rebuildJob(state, stored)) };
  if (answer.type === 'runs')
    return { ...answer, runs: answer.runs.map((kept) => (kept.type === 'run' ? rebuildRun(state, kept) : kept)) };
  const [uid, key] = partsOfRun(answer.run);
  const run = state.get<RunRow>(keys.run(uid, key));
  const job = jobRow(state, uid) as JobRow | undefined;
  if (run === undefined || job === undefined) return noLongerKept(answer.run);
  const isCopy = answer.callId === callId || !isAtLevel(state, 9);
  return { type: 'run', job: jobView(state, job), run: runView(run), ...(isCopy ? {} : { isRepeated: true }) };
}

function rebuildRun(state: State, kept: { readonly run: string; readonly isRepeated?: true }): RunOutcome {
  const run = state.get<RunRow>(keys.run(...partsOfRun(kept.run)));
  return run === undefined ? noLongerKept(kept.run) : { ...kept, type: 'run', run: runView(run) };
}

function noLongerKept(run: string): Refusal {
  return { type: 'refused', code: 'not-found', message: `run ${run} was made, and is no longer kept` };
}

/** What was not done may be asked for again, as a call that was refused. */
function rebuildJob(state: State, stored: StoredJob | null): JobResult {
  if (stored === null) return { type: 'later' };
  const job = jobRow(state, stored.uid);
  return job === undefined ? goneSince(stored) : { type: 'job', job: jobView(state, job), change: stored.change };
}

function goneSince({ name }: Pick<StoredJob, 'name'>): Extract<Result, { type: 'refused' }> {
  return { type: 'refused', code: 'not-found', message: `done, and job '${name}' has been deleted since` };
}

function nameOf(intent: Intent): string {
  if (intent.type === 'put-job') return intent.job.name;
  if (intent.type === 'stop-run') return intent.run;
  if (intent.type === 'set-pause') return JSON.stringify(intent.of);
  if (intent.type === 'restore') return intent.backup;
  if (intent.type === 'set-record') return `${intent.kind}/${intent.name}`;
  return 'name' in intent ? intent.name : '';
}
