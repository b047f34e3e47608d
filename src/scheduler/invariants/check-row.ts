/**
 * Checks the invariants of the state, which hold after every log entry. Each row is checked once, in any order, and reads
 * other rows only by key. What no single row can decide is added to counters, which must balance at the end.
 *
 *   checkRow, for each row ──► Inspection ──► violations
 *                                  └──► counters ──► Inspection.settle, for each counter ──► violations
 */
import { CodedError, messageOf } from '../../base/errors.ts';
import { keys } from '../state/model/row-keys.ts';
import { jobOfKey, type KindName, kindOfKey, ROW_KINDS } from '../state/model/row-kinds.ts';
import type { StateRow } from '../state/model/state-row.ts';
import { BACKFILL_CHECKS } from './backfill-checks.ts';
import { BATCH_CHECKS } from './batch-checks.ts';
import { CLUSTER_CHECKS } from './cluster-checks.ts';
import { HISTORY_CHECKS } from './history-checks.ts';
import { INDEX_CHECKS } from './index-checks.ts';
import type { Check, Checks, Inspection } from './inspection.ts';
import { JOB_CHECKS } from './job-checks.ts';
import { PAYLOAD_CHECKS } from './payload-checks.ts';
import { RESPONSE_CHECKS } from './response-checks.ts';
import { RUN_CHECKS } from './run-checks.ts';
import { SCHEDULE_CHECKS } from './schedule-checks.ts';
import { WORKFLOW_CHECKS } from './workflow-checks.ts';

export function checkRow(inspection: Inspection, key: string): void {
  const kind = kindOfKey(key);
  inspection.key = key;
  if (kind === undefined) return inspection.report('is of an unknown kind');
  try {
    const row = inspection.get(key);
    if (row?.type !== ROW_KINDS[kind].type) return inspection.report('has the wrong type for its key');
    const uid = jobOfKey(key);
    if (uid !== undefined) inspection.expect(!isOrphan(inspection, kind, uid), 'belongs to a job that does not exist');
    (CHECKS[kind] as Check<StateRow> | null)?.(inspection, row, uid ?? '');
  } catch (error) {
    if (error instanceof CodedError && error.code === 'storage-failed') throw error;
    inspection.report(`is malformed, or refers to a malformed row (${messageOf(error)})`);
  }
}

/** A new kind of row does not compile until it has an entry. */
const CHECKS: Required<Checks> = {
  ...JOB_CHECKS,
  ...SCHEDULE_CHECKS,
  ...RUN_CHECKS,
  ...PAYLOAD_CHECKS,
  ...HISTORY_CHECKS,
  ...INDEX_CHECKS,
  ...BATCH_CHECKS,
  ...BACKFILL_CHECKS,
  ...WORKFLOW_CHECKS,
  ...RESPONSE_CHECKS,
  ...CLUSTER_CHECKS,
};

function isOrphan(inspection: Inspection, kind: KindName, uid: string): boolean {
  const { onJobDeletion } = ROW_KINDS[kind];
  if (onJobDeletion === 'kept' || onJobDeletion === 'expires' || inspection.hasJob(uid)) return false;
  return onJobDeletion === 'removed' || inspection.get(keys.purge(uid)) === undefined;
}
