/** Attributes a failed or missed run to the loss of an agent, or of a server that ran it. */
import { partsOfRun } from '../../../jobs/ids.ts';
import { lastOfTarget } from '../history/large-run.ts';
import { keys } from '../model/row-keys.ts';
import { attemptOf } from '../model/run-lookup.ts';
import type { RunRow } from '../model/run-row.ts';
import type { RowLookup } from '../model/state-row.ts';

/** The agent with which the run was lost, or for lack of which it was missed. The agent may have returned since. */
export function lostAgentOfRun(rows: RowLookup, run: RunRow | undefined): string | undefined {
  if (run === undefined) return undefined;
  if (run.phase === 'missed' && run.reason === 'no-target' && run.lack?.lostNode !== undefined)
    return run.lack.lostNode;
  const attempt = run.judgedBy === undefined ? lastOfTarget(rows, run, 0) : attemptOf(rows, run, ...run.judgedBy);
  // `node-gone`: the attempt was assigned before the loss was noticed, and never arrived.
  if (attempt?.reasonCode !== 'node-lost' && attempt?.reasonCode !== 'node-gone') return undefined;
  // The node's own row may be gone, as after a restore.
  return rows.get(keys.job(partsOfRun(run.id)[0]))?.job.executor === 'worker' ? undefined : attempt.nodeName;
}
