/**
 * Gives a run between attempts another payload or inputs, or deletes its checkpoint, and ends its backoff. It keeps its
 * ID and the turn of its key.
 */
import { type ApplyContext, runRow } from '../core/apply-context.ts';
import { isPurged } from '../core/purged-runs.ts';
import { admitPayload } from '../events/stored-payloads.ts';
import type { SettleFailures, SettleOutcome } from '../model/intent.ts';
import type { JobRow } from '../model/rows.ts';
import type { RunRow } from '../model/run-row.ts';
import { promoteRuns } from '../queue/promote-runs.ts';
import { dropCheckpoint } from './checkpoints.ts';
import { updateRun } from './deduplicate.ts';

export function editRetrying(
  applying: ApplyContext,
  row: JobRow,
  run: RunRow,
  { edit, isFromStart }: Pick<SettleFailures, 'edit' | 'isFromStart'>,
): SettleOutcome {
  const { id, phase, wait, attempts } = run;
  const refuse = (message: string): SettleOutcome => ({ type: 'refused', code: 'conflict', message });
  if (phase === 'succeeded') return refuse(`run ${id} has succeeded`);
  if (row.job.approveWithinMs !== null) return refuse(`run ${id} cannot be edited: its job requires an approval`);
  if (isPurged(applying.state, run)) return refuse(`run ${id} is being cancelled by a purge`);
  if (wait === undefined || attempts === 0) return refuse(`run ${id} is ${phase}: to edit it, cancel it first`);
  const updated =
    admitPayload(applying, row, edit) ??
    updateRun(applying, row, run, { onSameKey: 'update', beginsMs: 0, ...(edit && { change: edit }) });
  if (typeof updated === 'string') return refuse(`run ${id} cannot be retried with this edit: ${updated}`);
  if ('type' in updated) return updated;
  if (isFromStart) dropCheckpoint(applying.state, runRow(applying.state, id));
  promoteRuns(applying, { name: row.job.name, run: id });
  return { type: 'retried', run: id, state: updated.state };
}
