/**
 * How long a stored response (`idempotency.ts`) is kept: until ten minutes after its request, or after its runs end.
 *
 *   oldest ──► … ──► newest     at the old end, a row that is still valid is appended again,
 *      └──► aside ─────┘        or set aside until its runs end: millions of them may wait for months
 *
 * The row of a caller's own key counts what it waits for (`open`), so its expiry reads no run and does not depend on
 * their retention. Other rows cost their runs nothing: that of a single run looks it up, and that of a list expires.
 */
import { partsOfRun } from '../../../jobs/ids.ts';
import { type ClockJump, isPartial, JUMPS_MAX } from '../model/meta-fields.ts';
import { MEMBER_PREFIX } from '../model/queue-rows.ts';
import type { RequestRow } from '../model/request-row.ts';
import { keys } from '../model/row-keys.ts';
import { findRun } from '../model/run-lookup.ts';
import { hasEnded, type RunRow, stateOf } from '../model/run-row.ts';
import type { ApplyContext } from './apply-context.ts';
import { patchRun } from './run-store.ts';
import type { State } from './state.ts';

export const RESPONSE_RETENTION_MS = 600_000;
/** An entry stops after dropping this many expired responses. */
const DROPPED_PER_ENTRY = 100;
/** The row of a run this short is not appended again: it delays the list if it has `open`, and expires early if not. */
const SHORT_RUN_MS = 60_000;

/** Requests and ends of runs up to this cluster time are forgotten. Clock jumps add nothing to their age. */
function expiredUntilMs({ meta }: State, nowMs: number): number {
  const untilMs = nowMs - RESPONSE_RETENTION_MS;
  return meta.jumps?.reduceRight((ms, [fromMs, toMs]) => (ms < toMs ? ms - (toMs - fromMs) : ms), untilMs) ?? untilMs;
}

/** Call before logged time advances. Several commands may carry the same jump, so only what is still ahead counts. */
export function recordJumps(state: State, jumps: readonly ClockJump[]): void {
  const { loggedMs, jumps: known = [] } = state.meta;
  const added = jumps.flatMap(([fromMs, toMs]): ClockJump[] =>
    toMs > loggedMs ? [[Math.max(fromMs, loggedMs), toMs]] : [],
  );
  if (added.length > 0) state.meta = { ...state.meta, jumps: [...known, ...added].slice(-JUMPS_MAX) };
}

export function unexpiredRow(state: State, scope: string, nowMs: number): RequestRow | undefined {
  const row = state.get(keys.request(scope));
  if (row === undefined || row.isPart === true || isOpen(row)) return row;
  const oldMs = expiredUntilMs(state, nowMs);
  return (row.calledMs ?? row.atMs) > oldMs || hasRunSince(state, row, oldMs) ? row : undefined;
}

/** Overwrites any expired or confirmed response, keeping that row's position in the list. */
export function putResponse(state: State, scope: string, row: RequestRow): void {
  const known = state.get(keys.request(scope));
  if (known === undefined) return append(state, scope, row);
  const { open = 0, parts = [], ...kept } = known;
  const { atMs: calledMs, newer: _newer, ...response } = row;
  for (const part of parts) state.delete(keys.request(part));
  state.put(keys.request(scope), { ...kept, ...response, calledMs, ...(open > 0 && { open: open + (row.open ?? 0) }) });
}

/** Like `putResponse`, for a caller's own key. A list's parts expire together, or a repeat would enqueue some again. */
export function putHeldResponse(applying: ApplyContext, scope: string, holder: string, row: RequestRow): void {
  const { state } = applying;
  const first = state.has(keys.request(scope)) ? undefined : state.get(keys.request(holder));
  if (first?.open === undefined) return putResponse(state, scope, { ...row, open: awaitEnds(applying, scope, row) });
  const open = first.open + awaitEnds(applying, holder, row, scope);
  state.put(keys.request(holder), { ...first, open, calledMs: row.atMs, parts: [...(first.parts ?? []), scope] });
  state.put(keys.request(scope), { ...row, isAside: true, isPart: true });
}

/** Makes the response's backfill, batch or active runs call `releaseResponse` when they end. Returns how many will. */
function awaitEnds({ state, index }: ApplyContext, request: string, { answer }: RequestRow, part = request): number {
  if (answer.type === 'backfill') {
    const backfill = state.get(keys.backfill(answer.backfill));
    if (backfill?.endedMs !== null) return 0;
    state.put(keys.backfill(answer.backfill), { ...backfill, request });
    return 1;
  }
  if (answer.type === 'runs' && answer.batch !== '') {
    const batch = state.get(keys.batch(answer.batch));
    if (batch?.endedMs !== null || batch.request !== undefined) return 0;
    state.put(keys.batch(answer.batch), { ...batch, request });
    return 1;
  }
  let open = 0;
  for (const id of new Set(runsOf(answer))) {
    const run = findRun(state, id);
    if (run === undefined || hasEnded(run)) continue;
    open += 1;
    if (run.request === undefined) patchRun(state, ...partsOfRun(id), { request });
    else if (run.request !== part) {
      // Any number of requests can match one run by its deduplication key.
      const member = `${MEMBER_PREFIX}${index}x${open}x${part}`;
      state.create(keys.member(member), { type: 'member', request, ...(run.member && { older: run.member }) });
      patchRun(state, ...partsOfRun(id), { member });
    }
  }
  return open;
}

/** Called when a run, batch or backfill that the response waits for has ended. */
export function releaseResponse({ state, loggedMs }: ApplyContext, scope: string): void {
  const row = state.get(keys.request(scope));
  if (row === undefined) return;
  if ((row.open ?? 0) > 1) return state.put(keys.request(scope), { ...row, open: (row.open as number) - 1 });
  if (row.isAside !== true && !isOpen(row)) return;
  const { isAside, ...listed } = row;
  if (isOpen(row)) listed.open = 0;
  // Runs that are deleted with their job must not block the key for a new job of that name.
  if (!isOfDeletedJob(state, row)) listed.calledMs = loggedMs;
  if (isAside === true) append(state, scope, { ...listed, atMs: loggedMs });
  else state.put(keys.request(scope), listed);
}

/** Like `releaseResponse`, for an unfinished run that was removed. */
export function abandonResponse(applying: ApplyContext, scope: string): void {
  const row = applying.state.get(keys.request(scope));
  if (row?.open !== undefined) releaseResponse(applying, scope);
  else if (row?.isAside === true) applying.state.delete(keys.request(scope));
}

/**
 * Records that an ephemeral job has deleted itself, so its accepted runs have all ended. The row expires like a response,
 * and so no earlier than the responses of those runs.
 */
export function recordSelfDeletion({ state, loggedMs }: ApplyContext, uid: string): void {
  const row = { type: 'request', bodyHash: '', atMs: loggedMs, newer: null, answer: { type: 'noted' } } as const;
  putResponse(state, selfDeletionScope(uid), row);
}

export function hasDeletedItself(state: State, uid: string): boolean {
  return state.has(keys.request(selfDeletionScope(uid)));
}

function selfDeletionScope(uid: string): string {
  return `ephemeral-${uid}`;
}

/** Takes over a backup's response if it refers to runs or a backfill, since those are restored too. */
export function restoreResponse({ state, loggedMs }: ApplyContext, key: string, row: RequestRow): void {
  if (!isRestorable(row) || state.has(key)) return;
  if (row.isAside === true) return state.put(key, row);
  const calledMs = row.calledMs ?? row.atMs;
  append(state, key.slice(keys.request('').length), { ...row, atMs: loggedMs, calledMs, newer: null });
}

/** Expires responses by cluster time. Called for every entry. */
export function expireResponses({ state, loggedMs }: ApplyContext): void {
  const oldMs = expiredUntilMs(state, loggedMs);
  for (let dropped = 0; dropped < DROPPED_PER_ENTRY; dropped += 1) {
    const { requests, refusals, requestOldest, requestNewest } = state.meta;
    if (requestOldest === null) return;
    const row = state.get(keys.request(requestOldest)) as RequestRow;
    const { atMs, calledMs = atMs } = row;
    if (atMs > oldMs || (row.open === 0 && calledMs > oldMs && calledMs <= atMs + SHORT_RUN_MS)) return;
    state.delete(keys.request(requestOldest));
    state.meta = {
      ...state.meta,
      requests: requests - 1,
      refusals: refusals - (row.answer.type === 'refused' ? 1 : 0),
      requestOldest: row.newer,
      requestNewest: row.newer === null ? null : requestNewest,
    };
    const delayed = waitingRun(state, row, requestOldest);
    // A restore may not have reached the row's runs and parts yet.
    const isKept = calledMs > oldMs || (isPartial(state.meta) && isRestorable(row));
    if (isOpen(row) || delayed?.request === requestOldest)
      state.put(keys.request(requestOldest), { ...row, calledMs, newer: null, isAside: true });
    // A row that points to another request's delayed run may go: the run's key finds it.
    else if (isKept || (delayed === undefined && hasRunSince(state, row, oldMs + SHORT_RUN_MS)))
      append(state, requestOldest, { ...row, atMs: loggedMs, calledMs, newer: null });
    else if (row.parts !== undefined) {
      for (const part of row.parts) state.delete(keys.request(part));
      dropped += row.parts.length;
    }
  }
}

function append(state: State, scope: string, row: RequestRow): void {
  const { requests, refusals, requestOldest, requestNewest } = state.meta;
  if (requestNewest !== null) {
    const key = keys.request(requestNewest);
    state.put(key, { ...(state.get(key) as RequestRow), newer: scope });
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

/** Returns the response's run if it has not started. A pending run adopts the response. */
function waitingRun(state: State, row: RequestRow, scope: string): RunRow | undefined {
  const run = uncountedRun(state, row);
  if (run === undefined || stateOf(run) === 'delayed') return run;
  if (stateOf(run) !== 'pending') return undefined;
  if (run.request === undefined) return patchRun(state, ...partsOfRun(run.id), { request: scope });
  return run.request === scope ? run : undefined;
}

function hasRunSince(state: State, row: RequestRow, sinceMs: number): boolean {
  const run = uncountedRun(state, row);
  return run !== undefined && (run.finishedMs ?? Number.POSITIVE_INFINITY) > sinceMs;
}

function uncountedRun(state: State, { answer, open }: RequestRow): RunRow | undefined {
  return answer.type === 'run' && open === undefined ? findRun(state, answer.run) : undefined;
}

function isOpen({ open = 0 }: RequestRow): boolean {
  return open > 0;
}

function isRestorable({ answer }: RequestRow): boolean {
  return ['run', 'runs', 'backfill'].includes(answer.type);
}

function isOfDeletedJob(state: State, { answer }: RequestRow): boolean {
  const id = answer.type === 'backfill' ? answer.backfill : runsOf(answer)[0];
  return id !== undefined && !state.has(keys.job(partsOfRun(id)[0]));
}

function runsOf(answer: RequestRow['answer']): readonly string[] {
  return (answer.type === 'runs' ? answer.runs : [answer]).flatMap((one) => (one.type === 'run' ? one.run : []));
}
