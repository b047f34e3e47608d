/**
 * Batches: tracks the runs that one request enqueued or matched by key, how many of them have ended, and what became of
 * the job that follows them (`follow-ups.ts`).
 */

import { definedFields } from '../../../base/defined-fields.ts';
import { noSuch } from '../../../base/errors.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { isProblem, type RunState } from '../../../jobs/run.ts';
import { type ApplyContext, jobNamed } from '../core/apply-context.ts';
import { releaseResponse } from '../core/response-expiry.ts';
import { retentionTimeMs } from '../core/retention-time.ts';
import { patchRun } from '../core/run-store.ts';
import { addTimer, removeTimer } from '../core/timers.ts';
import { admitPayload, holdForFollowUp, releaseForFollowUp } from '../events/stored-payloads.ts';
import type { FollowUpRequest, Refusal, RunOutcome } from '../model/intent.ts';
import { RESTORED } from '../model/meta-fields.ts';
import { type BatchMemberRow, type BatchRow, type FollowUp, MEMBER_PREFIX } from '../model/queue-rows.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { hasEnded, type RunRow, stateOf } from '../model/run-row.ts';
import { holdResults, releaseResults } from './batch-holds.ts';
import { followUpRefusal } from './follow-up-refusal.ts';

const RETENTION_MS = 7 * 86_400_000;
/** A large request is applied in parts. After this long, the missing ones are assumed never to arrive. */
const PARTS_TIMEOUT_MS = 3_600_000;
const ID_PREFIX = 'm';
/** Per log entry. Any number of batches can wait for one run, so a timer counts it in the rest. */
const MEMBERS_MAX = 200;
/** An unfinished run is counted when it is deleted with its job. */
const COUNTERS: Readonly<Record<RunState, 'succeeded' | 'failed' | 'cancelled' | 'missed'>> = {
  ...{ delayed: 'cancelled', pending: 'cancelled', running: 'cancelled', cancelled: 'cancelled' },
  ...{ succeeded: 'succeeded', 'partially-failed': 'failed', failed: 'failed', missed: 'missed' },
};

/** Creates a batch. Its id comes from the entry's index, so an entry can create only one. */
export function newBatch(applying: ApplyContext, { uid, job }: JobRow, wanted?: FollowUpRequest): string | Refusal {
  const { state, index, loggedMs } = applying;
  const id = `${ID_PREFIX}${index.toString(36)}`;
  const followUp = wanted && newFollowUp(applying, wanted);
  if (followUp !== undefined && 'type' in followUp) return followUp;
  state.create(keys.batch(id), {
    ...{ type: 'batch', job: job.name, createdMs: loggedMs, runs: 0, succeeded: 0, failed: 0, cancelled: 0, missed: 0 },
    ...{ isWhole: false, endedMs: null },
    ...(followUp === undefined ? {} : { followUp, hold: holdResults(applying, uid, id) }),
  });
  return id;
}

function newFollowUp(
  applying: ApplyContext,
  { name, change: overrides, invalidRuns, offsetMs = 0, needsSuccess }: FollowUpRequest,
): FollowUp | Refusal {
  const { state } = applying;
  const row = jobNamed(state, name);
  if (row === undefined) return { type: 'refused', code: 'not-found', ...noSuch('job', name) };
  const refusal = followUpRefusal(state, row) ?? admitPayload(applying, row, overrides);
  return (
    refusal ?? {
      job: name,
      uid: row.uid,
      offsetMs,
      parts: 0,
      refusedRuns: invalidRuns,
      ...definedFields({ needsSuccess }),
    }
  );
}

export interface BatchPart {
  /** The runs that the batch now waits for, in addition to those of earlier parts. */
  readonly added: readonly string[];
  readonly refusedRuns: number;
  readonly failedDuplicates: number;
  readonly isLast: boolean;
  /** In the first part. */
  readonly followUp?: Pick<FollowUpRequest, 'change' | 'terms'> | undefined;
}

/** Adds one part of the request. */
export function addToBatch(applying: ApplyContext, id: string, part: BatchPart): void {
  const { state, loggedMs } = applying;
  const { added, isLast } = part;
  const row = state.get(keys.batch(id));
  if (row === undefined) return;
  const untilMs = row.createdMs + PARTS_TIMEOUT_MS;
  if (isLast) removeTimer(applying, id, untilMs);
  else if (untilMs > loggedMs) addTimer(applying, id, untilMs);
  const listed = row.followUp && { followUp: listPart(applying, id, row.followUp, part) };
  storeBatch(applying, id, { ...row, runs: row.runs + added.length, isWhole: row.isWhole || isLast, ...listed });
}

function listPart(applying: ApplyContext, id: string, followUp: FollowUp, part: BatchPart): FollowUp {
  const { state, signature } = applying;
  const { added: runs } = part;
  const { change: given, terms } = part.followUp ?? {};
  const overrides = given && holdForFollowUp(applying, followUp.uid, given);
  const first = followUp.parts === 0 ? { ...signature, ...definedFields({ change: overrides, terms }) } : {};
  state.create(keys.batchPart(id, followUp.parts), { type: 'batch-part', runs, ...first });
  const failedDuplicates = followUp.needsSuccess ? (followUp.failedDuplicates ?? 0) + part.failedDuplicates : 0;
  return {
    ...followUp,
    parts: followUp.parts + 1,
    refusedRuns: followUp.refusedRuns + part.refusedRuns,
    ...(failedDuplicates > 0 && { failedDuplicates }),
  };
}

/** Makes the batch wait for an active run that the request at `place` matched. False if it does so already. */
export function joinBatch({ state, index }: ApplyContext, batch: string, run: RunRow, place: number): boolean {
  const older = run.member;
  const newest = older === undefined ? undefined : state.get(keys.member(older));
  if (run.batch === batch || newest?.batch === batch) return false;
  const member = `${MEMBER_PREFIX}${index}x${place}`;
  state.create(keys.member(member), { type: 'member', batch, ...(older === undefined ? {} : { older }) });
  patchRun(state, ...partsOfRun(run.id), { member });
  return true;
}

/** Counts a run that has ended or is deleted with its job. */
export function countInBatch(applying: ApplyContext, run: RunRow): void {
  const { batch, member, afterBatch } = run;
  const end = stateOf(run);
  if (batch !== undefined) countEnd(applying, batch, end, hasEnded(run) && run.reason === RESTORED);
  if (member !== undefined) countForMembers(applying, member, end);
  if (afterBatch !== undefined) endFollowUp(applying, afterBatch.id, end);
}

function countForMembers(applying: ApplyContext, newest: string, end: RunState): void {
  const { state, loggedMs, work } = applying;
  for (let id: string | undefined = newest; id !== undefined; work.linedUp += 1) {
    const row = state.get(keys.member(id)) as BatchMemberRow;
    if (id !== newest && work.linedUp >= MEMBERS_MAX) {
      state.put(keys.member(id), { ...row, ended: { state: end, atMs: loggedMs } });
      return addTimer(applying, id, loggedMs);
    }
    state.delete(keys.member(id));
    if (row.batch !== undefined) countEnd(applying, row.batch, end);
    if (row.request !== undefined) releaseResponse(applying, row.request);
    id = row.older;
  }
}

function onMemberTimer(applying: ApplyContext, id: string): void {
  const ended = applying.state.get(keys.member(id))?.ended;
  if (ended === undefined) return void applying.events.push({ type: 'later', id, atMs: null });
  removeTimer(applying, id, ended.atMs);
  countForMembers(applying, id, ended.state);
}

function countEnd(applying: ApplyContext, batch: string, end: RunState, isRestored = false): void {
  const row = applying.state.get(keys.batch(batch));
  if (row === undefined) return;
  const counted = { ...row, [COUNTERS[end]]: row[COUNTERS[end]] + 1 };
  storeBatch(applying, batch, isRestored && isComplete(counted) ? withFollowUp(counted, { isRestored }) : counted);
}

export function isFollowUpDue({ endedMs, followUp }: BatchRow): boolean {
  return endedMs !== null && followUp !== undefined && followUp.run === undefined && followUp.refusal === undefined;
}

/** Undefined unless `only_if` keeps the follow-up of a batch that has ended from starting. */
export function unmetCondition({ failed, cancelled, missed, followUp }: BatchRow): string | undefined {
  if (followUp?.needsSuccess !== true) return undefined;
  const { refusedRuns: refused, failedDuplicates = 0 } = followUp;
  const counts = Object.entries({
    failed,
    cancelled,
    missed,
    refused,
    'with the key of an unsuccessful run': failedDuplicates,
  }).filter(([, count]) => count > 0);
  if (counts.length === 0) return undefined;
  const total = counts.reduce((sum, [, count]) => sum + count, 0);
  const details = counts.map(([outcome, count]) => `${count} ${outcome}`).join(', ');
  return `only_if requires that all runs succeed, but ${total} did not (${details})`;
}

/** Records the outcome of starting a due follow-up. After a refusal, the results stay for as long as the batch. */
export function recordFollowUp(applying: ApplyContext, id: string, outcome: RunOutcome): void {
  const { state, loggedMs, events } = applying;
  const row = state.get(keys.batch(id)) as BatchRow;
  const { job, uid } = row.followUp as FollowUp;
  releaseForFollowUp(applying, uid, state.get(keys.batchPart(id, 0))?.change);
  removeTimer(applying, id, row.endedMs as number);
  if (outcome.type === 'run') {
    state.put(keys.batch(id), withFollowUp(row, { run: outcome.run.id }));
    return;
  }
  const { code, message } = outcome;
  const skipped = unmetCondition(row) === message && ({ isSkipped: true } as const);
  state.put(keys.batch(id), withFollowUp(row, { refusal: { code, message }, endedMs: loggedMs, ...skipped }));
  addTimer(applying, id, loggedMs + RETENTION_MS);
  events.push({ type: 'follow-up-refused', batch: id, job, message });
}

/** Called for the follow-up run and its retries. After a failure, the results stay so that it can be retried. */
function endFollowUp(applying: ApplyContext, id: string, end: RunState): void {
  const { state, loggedMs } = applying;
  const row = state.get(keys.batch(id));
  if (row?.followUp === undefined) return;
  if (row.followUp.endedMs === undefined) {
    state.put(keys.batch(id), withFollowUp(row, { endedMs: loggedMs }));
    addTimer(applying, id, loggedMs + RETENTION_MS);
  }
  if (!isProblem(end)) releaseResults(applying, id);
}

function withFollowUp(row: BatchRow, change: Partial<FollowUp>): BatchRow {
  return row.followUp === undefined ? row : { ...row, followUp: { ...row.followUp, ...change } };
}

/** Handles a batch's timer: deletes an ended batch, or stops waiting for further parts. */
export function onBatchTimer(applying: ApplyContext, id: string): void {
  if (id.startsWith(MEMBER_PREFIX)) return onMemberTimer(applying, id);
  const { state, loggedMs, events, work } = applying;
  const row = state.get(keys.batch(id));
  const untilMs = row === undefined ? null : timerOf(row);
  const parts = row?.followUp?.parts ?? 0;
  const nowMs = row?.isWhole === true ? retentionTimeMs(applying) : loggedMs;
  // If the entry's budget is spent, the timer fires again.
  if (row === undefined || untilMs === null || untilMs > nowMs || (parts > 0 && work.linedUp >= MEMBERS_MAX))
    return void events.push({ type: 'later', id, atMs: untilMs });
  removeTimer(applying, id, untilMs);
  if (!row.isWhole) return storeBatch(applying, id, withFollowUp({ ...row, isWhole: true }, { isIncomplete: true }));
  releaseResults(applying, id);
  for (let number = 0; number < parts; number += 1) state.delete(keys.batchPart(id, number));
  work.linedUp += parts;
  state.delete(keys.batch(id));
}

/** Returns the time of the batch's timer, or null if it has none. */
export function timerOf(row: BatchRow): number | null {
  const { isWhole, createdMs, endedMs, followUp } = row;
  if (!isWhole) return createdMs + PARTS_TIMEOUT_MS;
  if (isFollowUpDue(row)) return endedMs;
  const sinceMs = followUp === undefined ? endedMs : (followUp.endedMs ?? null);
  return sinceMs === null ? null : sinceMs + RETENTION_MS;
}

function isComplete({ runs, succeeded, failed, cancelled, missed, isWhole }: BatchRow): boolean {
  return isWhole && succeeded + failed + cancelled + missed === runs;
}

function storeBatch(applying: ApplyContext, id: string, row: BatchRow): void {
  const { state, loggedMs } = applying;
  const ended = row.endedMs === null && isComplete(row) ? { ...row, endedMs: loggedMs } : undefined;
  state.put(keys.batch(id), ended ?? row);
  if (ended !== undefined) addTimer(applying, id, timerOf(ended) as number);
  if (ended?.request !== undefined) releaseResponse(applying, ended.request);
}
