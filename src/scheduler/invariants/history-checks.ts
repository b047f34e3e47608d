/**
 * Invariants of retention. An ended run is owned by an entry of `history/`, a `failed/` row or an unlisted `failure/` row.
 * Those are in turn reached from the job's status or, while they are being removed, from its `purge/` row.
 */
import { isProblem } from '../../jobs/run.ts';
import { hashRow } from '../state/core/row-hash.ts';
import type { ErrorsRow, FailureRow } from '../state/model/failure-rows.ts';
import { encodeRow } from '../state/model/row-bytes.ts';
import { keys } from '../state/model/row-keys.ts';
import type { FinishedRow } from '../state/model/rows.ts';
import { parseHistoryEntry } from '../state/model/run-history.ts';
import { stateOf } from '../state/model/run-row.ts';
import type { StatusRow } from '../state/model/status-row.ts';
import { timerId } from '../state/model/timer-kinds.ts';
import { type Checks, type Inspection, isInRange } from './inspection.ts';

export const HISTORY_CHECKS = { failed: checkFailed, failure: checkFailure, errors: checkErrors } satisfies Checks;

const LISTS = { finished: 'runs in the history', failed: 'older failed runs' } as const;

export function claimHistory(inspection: Inspection, status: StatusRow, uid: string): void {
  const { oldestFailure, newestFailure, retentionMs } = status;
  inspection.claim(LISTS.finished, status.finishedNext - status.finishedFirst);
  inspection.claim(LISTS.failed, status.failedNext - status.failedFirst);
  inspection.claim('kept failures', status.failedRuns);
  inspection.claim('interrupted runs', status.interruptedRuns);
  if (status.interruptedThrough !== null) inspection.need(keys.failure(uid, status.interruptedThrough));
  inspection.expectTimer(timerId('retention', uid), retentionMs);
  if (oldestFailure === null) return inspection.expect(newestFailure === null, 'has a newest failure, but no oldest');
  inspection.own(keys.failure(uid, oldestFailure));
  inspection.expect(retentionMs !== null, 'has kept failures, but no retention timer');
}

export function checkHistoryEntry(inspection: Inspection, text: string, uid: string): void {
  const { number, run, seal } = parseHistoryEntry(text);
  const key = keys.run(uid, run);
  const row = inspection.own(key);
  inspection.expectEntry(keys.history(uid), text);
  countInList(inspection, uid, 'finished', number);
  if (row !== undefined && seal !== undefined && seal.hash !== hashRow(key, encodeRow(row)))
    inspection.report('does not match its hash in the history', key);
}

function checkFailed(inspection: Inspection, { run }: FinishedRow, uid: string): void {
  inspection.own(keys.run(uid, run));
  countInList(inspection, uid, 'failed', Number(inspection.suffix));
}

function countInList(inspection: Inspection, uid: string, list: keyof typeof LISTS, number: number): void {
  const [first, next] = [`${list}First`, `${list}Next`] as const;
  const status = inspection.get(keys.status(uid));
  if (isInRange(number, status?.[first], status?.[next])) return inspection.count(keys.status(uid), LISTS[list]);
  const purge = inspection.get(keys.purge(uid));
  inspection.expect(
    isInRange(number, purge?.[first], purge?.[next]),
    `has run ${number}, which retention cannot reach`,
  );
}

function checkFailure(inspection: Inspection, row: FailureRow, uid: string): void {
  const number = Number(inspection.suffix);
  const status = inspection.get(keys.status(uid));
  const newer = row.newer === null ? undefined : inspection.own(keys.failure(uid, row.newer));
  const runKey = keys.run(uid, row.run);
  inspection.expectOwner();
  if (row.isUnlisted === true && inspection.own(runKey) === undefined) return;
  // A purge removes the listed runs before their failures.
  if (status === undefined || row.isPurged === true || number < (status.oldestFailure ?? Infinity)) return;
  inspection.count(keys.status(uid), 'kept failures');
  if (row.isInterrupted === true) inspection.count(keys.status(uid), 'interrupted runs');
  inspection.count(keys.errors(uid), `failures in group ${row.group}`);
  if (row.message !== undefined) inspection.count(keys.errors(uid), `messages ${row.message} in group ${row.group}`);
  const isLinked =
    row.newer === null ? status.newestFailure === number : row.newer > number && (!newer || newer.older === number);
  inspection.expect(isLinked && (row.older === null) === (status.oldestFailure === number), 'is out of order');
  const run = inspection.need(runKey);
  if (run === undefined) return;
  const isUnsettled = (run.retriedAs ?? run.supersededBy ?? run.isDiscarded) === undefined;
  inspection.expect(
    run.failure === number && isProblem(stateOf(run)) && isUnsettled,
    'has a run that is no kept failure',
  );
}

function checkErrors(inspection: Inspection, { groups }: ErrorsRow): void {
  inspection.expect(groups.length > 0 && groups.every(({ count }) => count > 0), 'is empty, or has an empty group');
  for (const { id, count, messages = {} } of groups) {
    inspection.claim(`failures in group ${id}`, count);
    for (const [message, runs] of Object.entries(messages))
      inspection.claim(`messages ${message} in group ${id}`, runs);
  }
}
