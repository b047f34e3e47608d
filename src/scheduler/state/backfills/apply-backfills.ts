/**
 * Starts, advances, cancels and resumes backfills. The entry that creates a time's run also counts it as started, so no leader
 * can repeat or skip a time.
 *
 *   start-backfill ──► timer ──► the leader locates the next time ──► end-delays creates its run
 *                        ▲                                                  │
 *                        └───── below `parallel`, or a time has its result ─┘
 */

import { definedFields } from '../../../base/defined-fields.ts';
import { noSuch } from '../../../base/errors.ts';
import { backfillIdOf, partsOfRun } from '../../../jobs/ids.ts';
import { ACTIVE_BACKFILLS_MAX, KEPT_BACKFILLS_MAX } from '../../../jobs/runs/backfill.ts';
import { backfillRefusal } from '../../../jobs/runs/backfill-rules.ts';
import { isClaimed } from '../../../jobs/runs/work-state.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import { type Applied, type ApplyContext, jobRow, nextRunOrder, refused } from '../core/apply-context.ts';
import { refusedByQuarantine } from '../core/quarantine.ts';
import { isRangeUnchanged } from '../history/fires.ts';
import { capRefusal, countAdmitted } from '../limits/waiting-cap.ts';
import { backfillsOf, findBackfill, keyOfPart, timesLeft } from '../model/backfill-lookup.ts';
import { type BackfillRow, hasTimesLeft, mayStartNext, TIMES_PER_PART } from '../model/backfill-rows.ts';
import type { BackfillStep, Command } from '../model/command.ts';
import { workOfTime } from '../model/owed-work.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { unitOfTime } from '../model/unit-index.ts';
import { activePauses } from '../queue/pauses.ts';
import { jobToRun, submitRun } from '../runs/apply-enqueue.ts';
import { dropBackfill, storeBackfill, withWorkflowResult } from '../stores/backfill-store.ts';

export function startBackfill(applying: ApplyContext, command: Extract<Command, { type: 'start-backfill' }>): Applied {
  const { state, loggedMs, signature } = applying;
  const { name, uid, times, parallel, waitsForWorkflows, change: overrides } = command;
  const refusal = admitBackfill(applying, { name, uid }, Math.min(parallel, times.length), overrides);
  if (refusal !== undefined) return refusal;

  const { active, ended } = backfillsOf(state, uid);
  if (active.length + ended.length >= KEPT_BACKFILLS_MAX) dropBackfill(applying, uid);
  const id = backfillIdOf(uid, nextRunOrder(applying, uid));
  state.put(keys.backfills(uid), { ...backfillsOf(state, uid), active: [...active, id] });
  const done = new Set(command.doneTimes);
  for (let at = 0; at < times.length; at += TIMES_PER_PART) {
    const part = { type: 'backfill-part', times: times.slice(at, at + TIMES_PER_PART), results: [] } as const;
    const doneTimes = part.times.filter((atMs) => done.has(atMs));
    state.put(keyOfPart(id, at), doneTimes.length === 0 ? part : { ...part, doneTimes });
  }
  const row: BackfillRow = {
    type: 'backfill',
    id,
    job: name,
    createdMs: loggedMs,
    endedMs: null,
    firstMs: times[0] as number,
    lastMs: times.at(-1) as number,
    total: times.length,
    parallel,
    waitsForWorkflows,
    started: 0,
    active: [],
    counts: { succeeded: 0, failed: 0, waiting: 0 },
    blocker: null,
    timerMs: null,
    ...signature,
    ...definedFields({ change: overrides }),
    ...(command.isMissingOnly && { isMissingOnly: true }),
  };
  storeBackfill(applying, row);
  return backfillChanged(row, row.total);
}

function admitBackfill(
  applying: ApplyContext,
  job: { readonly name: string; readonly uid: string },
  runsAtOnce: number,
  overrides: BackfillRow['change'],
  resumedId?: string,
): Applied | undefined {
  const found = jobToRun(applying, job);
  if ('result' in found) return found;
  const refusal = backfillRefusal(found.job, overrides);
  if (refusal !== undefined) return refused(refusal.code, refusal.message);
  const others = backfillsOf(applying.state, job.uid).active.filter((id) => id !== resumedId);
  if (others.length >= ACTIVE_BACKFILLS_MAX)
    return refused('conflict', `job '${job.name}' has ${others.length} active backfills: wait for one, or cancel it`);
  const capped = capRefusal(applying, runsAtOnce);
  if (capped !== undefined) return { result: capped, answer: capped };
  countAdmitted(applying, runsAtOnce);
  return undefined;
}

/** Continues a cancelled backfill with the times that it has not started. */
export function resumeBackfill(applying: ApplyContext, id: string): Applied {
  const { state, loggedMs } = applying;
  const [stored, [uid]] = [findBackfill(state, id), partsOfRun(id)];
  if (stored === undefined || jobRow(state, uid) === undefined) return refused('not-found', noSuch('backfill', id));
  const { cancelled, request, hasRerun: _earlier, ...row } = stored;
  if (cancelled === undefined) return backfillChanged(row, 0);
  const quarantined = refusedByQuarantine(state, row.job);
  if (quarantined !== undefined) return { result: quarantined, answer: quarantined };
  const left = row.total - row.started;
  const runsAtOnce = Math.min(row.parallel - row.active.length, left);
  const refusal = admitBackfill(applying, { name: row.job, uid }, runsAtOnce, row.change, id);
  if (refusal !== undefined) return refusal;

  const list = backfillsOf(state, uid);
  const [active, ended] = [[...new Set(list.active).add(id)], list.ended.filter((one) => one !== id)];
  state.put(keys.backfills(uid), { ...list, active, ended });
  // Its end has already released the stored response.
  storeBackfill(applying, { ...row, ...(row.endedMs === null && definedFields({ request })), resumedMs: loggedMs });
  return backfillChanged(row, left);
}

/** Drops the times that have not started. Active runs continue, and their results are recorded. */
export function cancelBackfill(applying: ApplyContext, id: string): Applied {
  const row = findBackfill(applying.state, id);
  if (row === undefined) return refused('not-found', noSuch('backfill', id));
  if (!hasTimesLeft(row)) return backfillChanged(row, 0);
  storeBackfill(applying, { ...row, blocker: null, cancelled: applying.signature });
  return backfillChanged(row, row.total - row.started);
}

function backfillChanged({ id, job }: BackfillRow, times: number): Applied {
  const result = { type: 'backfill', backfill: id, job, times } as const;
  return { result, answer: result };
}

/** Without a `step` that is still valid, the timer fires again at once. */
export function onBackfillTimer(applying: ApplyContext, id: string, step: BackfillStep | undefined): void {
  const { state, loggedMs, events } = applying;
  const [stored, job] = [findBackfill(state, id), jobRow(state, partsOfRun(id)[0])];
  if (stored === undefined || job === undefined) return;
  const { timerMs: atMs } = stored;
  if (atMs === null || atMs > loggedMs) return void events.push({ type: 'later', id, atMs });
  const row = stored.active.reduce((changed, time) => withWorkflowResult(state, changed, time), stored);
  storeBackfill(applying, mayStartNext(row) ? withNextRun(applying, job, { ...row, blocker: null }, step) : row);
}

function withNextRun(applying: ApplyContext, job: JobRow, row: BackfillRow, step?: BackfillStep): BackfillRow {
  const { state, loggedMs } = applying;
  const { change: overrides, resumedMs: acceptedMs = row.createdMs } = row;
  // The cluster that made the backup may have run the remaining times.
  if (state.meta.restoring !== undefined || acceptedMs <= (state.meta.restored?.untilMs ?? 0))
    return { ...row, cancelled: { isRestored: true } };
  if (job.job.disabled && triggersOf(job.job).isScheduled)
    return { ...row, blocker: { code: 'not-found', message: `job '${row.job}' is disabled: enable it first` } };
  // Like a manual run, a backfill passes a pause that was already in effect.
  if (
    activePauses(state, job.uid, loggedMs).some(({ sinceMs, runType }) => runType === undefined && sinceMs > acceptedMs)
  )
    return { ...row, blocker: 'paused' };
  // The job may have been edited since the backfill was accepted.
  const blocker = backfillRefusal(job.job, overrides);
  if (blocker !== undefined) return { ...row, blocker };
  const [atMs] = timesLeft(state, row);
  if (step === undefined || step.scheduledAtMs !== atMs) return row;
  if (step.place !== undefined && !isRangeUnchanged(state, job.uid, step.place)) return row;
  const fire = step.place && state.get(keys.fire(job.uid, step.place.firstMs));
  const work = workOfTime(state, job.uid, unitOfTime(state, job.uid, atMs, row), fire);
  const isTaken = isClaimed(work) && work.backfill !== row.id;
  if (row.isMissingOnly && (isTaken || state.get(keyOfPart(row.id, row.started))?.doneTimes?.includes(atMs)))
    return { ...row, started: row.started + 1, skipped: (row.skipped ?? 0) + 1 };
  const outcome = submitRun({ ...applying, signature: definedFields({ by: row.by }) }, job, {
    ...step,
    ...definedFields({ change: overrides }),
    targets: [],
  });
  if (outcome.type === 'refused') return { ...row, blocker: { code: outcome.code, message: outcome.message } };
  const time = { atMs, run: outcome.run.id, ...definedFields({ workflow: outcome.run.workflow?.id }) };
  return { ...row, started: row.started + 1, active: [...row.active, time], ...(isTaken && { hasRerun: true }) };
}
