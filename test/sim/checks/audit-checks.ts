/** Checks that an entry which acts for a client also writes the audit log record. */

import { idIndex } from '../../../src/scheduler/state/cluster/id-index.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { AuditList, AuditRow } from '../../../src/scheduler/state/model/audit-rows.ts';
import type { Result } from '../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { JobView } from '../../../src/scheduler/state/model/views.ts';
import { check } from './violation.ts';

/**
 * `jobs` are the jobs that the entry saved, toggled or deleted. `isNewRun` is set if it created the run in `result`.
 */
export function checkAuditRecord(
  state: State,
  {
    result,
    jobs,
    isNewRun,
  }: { readonly result: Result; readonly jobs: readonly JobView[]; readonly isNewRun: boolean },
): void {
  const index = idIndex(state.meta);
  if (isNewRun && result.type === 'run') {
    const records = auditRecordsOf(state, 'run', index);
    check(
      records.some(({ run }) => run === result.run.id),
      () => `entry ${index} created run ${result.run.id} without an audit record`,
    );
  }
  const changes = jobs.length === 0 ? [] : auditRecordsOf(state, 'change', index);
  for (const { uid, job } of jobs) {
    const row = state.get(keys.job(uid));
    // Saving an unchanged job keeps its original author.
    if (row === undefined || row.made !== undefined) continue;
    const change = changes.find(({ about }) => about === job.name);
    check(change !== undefined, () => `entry ${index} changed job ${job.name} without an audit record`);
    if (change.fields === undefined) continue;
    const { next } = state.get(keys.versions(job.name)) ?? { next: 1 };
    const version = state.get(keys.version(job.name, next - 1));
    check(
      version !== undefined && version.index < index && version.deleted === undefined,
      () => `entry ${index} changed job ${job.name} without saving its previous version`,
    );
  }
}

/** Newest first. */
function auditRecordsOf(state: State, list: AuditList, index: number): readonly AuditRow[] {
  const { first, next } = state.meta.audit?.[list] ?? { first: 0, next: 0 };
  const rows: AuditRow[] = [];
  for (let number = next - 1; number >= first; number -= 1) {
    const row = state.get(keys.audit(list, number));
    if (row?.index !== index) break;
    rows.push(row);
  }
  return rows;
}
