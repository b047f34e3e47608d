/** Invariants of batches: their counters, parts and timers. */
import { FOLLOW_UP } from '../state/model/payload-rows.ts';
import type { BatchMemberRow, BatchRow, FollowUp } from '../state/model/queue-rows.ts';
import { keys } from '../state/model/row-keys.ts';
import type { RunRow } from '../state/model/run-row.ts';
import { timerOf } from '../state/queue/batches.ts';
import { type Checks, type Inspection, owned } from './inspection.ts';
import { expectPayload } from './payload-checks.ts';
import { countInResponse } from './response-checks.ts';

export const BATCH_CHECKS = { batch: checkBatch, batchPart: owned, member: checkMember } satisfies Checks;

const UNFINISHED = 'unfinished runs';

/** Takes a run that has not ended. */
export function countInBatches(inspection: Inspection, { batch, member }: RunRow): void {
  if (batch !== undefined) inspection.count(keys.batch(batch), UNFINISHED);
  if (member !== undefined) inspection.own(keys.member(member));
}

function checkBatch(inspection: Inspection, row: BatchRow): void {
  const { runs, succeeded, failed, cancelled, missed, isWhole, endedMs, followUp, hold } = row;
  const unfinished = runs - succeeded - failed - cancelled - missed;
  inspection.claim(UNFINISHED, unfinished);
  inspection.expect((endedMs !== null) === (isWhole && unfinished === 0), 'must end with its last run');
  inspection.expectTimer(inspection.suffix, timerOf(row));
  if (endedMs === null) countInResponse(inspection, row.request);
  for (const neighbour of [hold?.older, hold?.newer]) if (neighbour) inspection.need(keys.batch(neighbour));
  if (followUp !== undefined) checkFollowUp(inspection, followUp);
}

function checkFollowUp(inspection: Inspection, { uid, parts, run, refusal }: FollowUp): void {
  for (let number = 0; number < parts; number += 1) {
    const part = inspection.own(keys.batchPart(inspection.suffix, number));
    if (part === undefined) return;
    if ((run ?? refusal) === undefined) expectPayload(inspection, uid, FOLLOW_UP, part.change);
  }
}

function checkMember(inspection: Inspection, { batch, request, older, ended }: BatchMemberRow): void {
  countInResponse(inspection, request);
  if (batch !== undefined) inspection.count(keys.batch(batch), UNFINISHED);
  if (older !== undefined) inspection.own(keys.member(older));
  if (ended === undefined) inspection.expectOwner();
  else inspection.expectTimer(inspection.suffix, ended.atMs);
}
