/** Emits notifications when runs start, end or are missed. */
import type { FireReason } from '../../jobs/fire.ts';
import { type Applying, runRow } from './applying.ts';
import { addCheck, takeChecks } from './checks.ts';
import { saysStatus } from './job-status.ts';
import type { Check, News } from './message-rows.ts';
import type { JobRow, RunRow } from './rows.ts';
import type { State } from './state.ts';
import { isWanted, mayBeTold, patchTold, tell, toldOf } from './told.ts';
import { endOfRun, toldRun } from './told-run.ts';
import { ledgerTimeOf } from './triggers.ts';

export function tellStart(applying: Applying, row: JobRow, run: string): void {
  const { state, loggedMs } = applying;
  const begun = runRow(state, run);
  keepPromises(state, row.uid, 'not-started', begun.createdMs, () => loggedMs);
  if (!isWanted(state, row.job, 'started')) return;
  tell(applying, row, { happening: 'started', nominalMs: begun.scheduledAtMs, run: toldRun(state, begun) });
}

/** Notifies about missed scheduled times, or a missed trigger, for which no run was created. */
export function tellMiss(
  applying: Applying,
  row: JobRow,
  { lastMs, count, reason }: { readonly lastMs: number; readonly count: number; readonly reason: FireReason },
): void {
  const { state } = applying;
  if (!mayBeTold(state, row.job)) return;
  patchTold(state, row.uid, { isTroubled: true });
  tell(applying, row, { happening: 'missed', nominalMs: lastMs, reason, count });
}

/** Runs that do not affect the job's status (cancelled, or with an overridden command) cause no notification. */
export function tellEnd(applying: Applying, row: JobRow, run: RunRow): void {
  const { state } = applying;
  const { uid, job } = row;
  if (run.state === 'succeeded' && saysStatus(state, run))
    keepPromises(state, uid, 'not-succeeded', run.createdMs, () => endOfRun(state, run));
  if (!mayBeTold(state, job)) return;
  const about = {
    nominalMs: run.scheduledAtMs,
    run: toldRun(state, run),
    reason: run.reason,
  };
  if (run.state === 'missed') {
    const nominalMs = ledgerTimeOf(run);
    if (nominalMs === null) return;
    // Assignment cleared the start deadline, but the nodes refused the run, so restore the check.
    if (run.attempts > 0 && job.mustStartWithinMs !== null && isWanted(state, job, 'not-started'))
      addCheck(state, uid, { what: 'not-started', nominalMs, atMs: nominalMs + job.mustStartWithinMs });
    patchTold(state, uid, { isTroubled: true });
    return tell(applying, row, { happening: 'missed', ...about, ...lackOf(row, run) });
  }
  if (!saysStatus(state, run)) return;
  const { failures: before, isTroubled } = toldOf(state, uid);
  if (run.state !== 'succeeded') {
    const failures = before + 1;
    const isEarly = failures < (job.notify?.after ?? 1);
    patchTold(state, uid, { failures, isTroubled: isTroubled || !isEarly });
    return tell(applying, row, { happening: 'failed', ...about, failures }, isEarly);
  }
  if (before > 0 || isTroubled) patchTold(state, uid, { failures: 0, isTroubled: false });
  // People are notified of a recovery only if they were notified of the problem.
  if (before > 0 || isTroubled)
    tell(applying, row, { happening: 'recovered', ...about, failures: before }, !isTroubled);
  else if (run.isSlow === true) tell(applying, row, { happening: 'recovered', endOf: 'slow', ...about });
  tell(applying, row, { happening: 'succeeded', ...about });
}

/** A run meets the unexpired deadlines of all scheduled times up to its creation. */
function keepPromises(state: State, uid: string, what: Check['what'], createdMs: number, keptMs: () => number): void {
  takeChecks(state, uid, (check) => check.what === what && check.nominalMs <= createdMs && keptMs() <= check.atMs);
}

/** Returns why the run found no node, if that was recorded. */
export function lackOf({ job }: JobRow, { lack, change }: RunRow): Pick<News, 'lack' | 'tags'> {
  return lack === undefined ? {} : { lack, tags: change?.tags ?? job.tags };
}
