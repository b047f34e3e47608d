/** Reads a job's symptoms from its counters and a few rows, however many runs it has. */

import { causeOfRun, runIdOf } from '../../jobs/ids.ts';
import { CAUSE } from '../../jobs/run.ts';
import { visibleRanges } from '../../jobs/runs/stream-ledger.ts';
import { stepKindOf } from '../../jobs/workflows/workflow.ts';
import { jobRow } from '../../scheduler/state/core/apply-context.ts';
import { lostAgentOfRun } from '../../scheduler/state/failures/lost-agent.ts';
import { isBacklogFull } from '../../scheduler/state/limits/backlog-caps.ts';
import { workOfRun, workOfStep } from '../../scheduler/state/model/owed-work.ts';
import { newestMiss } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { runCounts } from '../../scheduler/state/model/run-counts.ts';
import { idsIn, SECTION } from '../../scheduler/state/model/run-index.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import type { RunRow } from '../../scheduler/state/model/run-row.ts';
import { scheduleMisses } from '../../scheduler/state/model/schedule-lookup.ts';
import { hasUnresolvedFailure, type StatusRow } from '../../scheduler/state/model/status-row.ts';
import type { MissView } from '../../scheduler/state/model/views.ts';
import type { StepRow, WorkflowRow } from '../../scheduler/state/model/workflow-rows.ts';
import { findWorkflow, ownStateOf, stepsOf } from '../../scheduler/state/model/workflow-views.ts';
import { hasDeadline } from '../../scheduler/state/notifications/sla-deadlines.ts';
import { claimsAmong } from '../../scheduler/state/workflow-repairs/spare-steps.ts';
import { finishedRuns } from '../runs/job-runs.ts';
import { readWaiting } from '../runs/waiting-runs.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { longestRun } from './longest-run.ts';
import type { Symptoms } from './rule.ts';
import { snoozedRuns } from './snoozed-runs.ts';

/** A larger workflow run needs attention until it is retried, or its failed steps are marked. */
const STEPS_MAX = 100;
const RECENT_RUNS_MAX = 20;

export async function readSymptoms(reader: DiskReader, uid: string, status: StatusRow): Promise<Symptoms> {
  const { quarantine, natsProblem, natsProblemMs, approvals } = status;
  const miss = newestMiss(reader, uid, status.fireHead) ?? undefined;
  return {
    quarantine: quarantine === null ? undefined : { count: 1, sinceMs: quarantine.sinceMs },
    source: natsProblem === null ? undefined : { count: 1, sinceMs: natsProblemMs },
    ranges: visibleRanges(status.streamLedger),
    missed:
      miss && !(await areTriggersSettled(reader, uid, status, miss))
        ? await missedTimes(reader, uid, status, miss)
        : undefined,
    scheduleMisses: scheduleMisses(reader, uid),
    attempts: failedAttempts(reader, uid, status),
    refusals: refusedRuns(reader, uid, status),
    snoozes: snoozedRuns(reader, uid, status),
    running: longestRun(reader, uid, status),
    deadline: missedDeadline(reader, uid, status),
    kept: keptFailures(reader, uid, status),
    workflow: status.children.length === 0 ? undefined : (failedWorkflow(reader, uid) ?? owedJoin(reader, status)),
    backfill: status.children.length === 0 ? undefined : reader.get(keys.backfills(uid))?.incomplete,
    approvals:
      approvals === null
        ? undefined
        : { count: approvals.count, sinceMs: approvals.sinceMs, workflow: approvals.workflows[0] },
    lastRun: await failedRun(reader, uid, status),
    ...(await backlogs(reader, uid, status)),
  };
}

async function missedTimes(
  reader: DiskReader,
  uid: string,
  status: StatusRow,
  miss: MissView,
): Promise<Symptoms['missed']> {
  const symptom = { count: miss.count, sinceMs: miss.firstMs };
  if (miss.reason !== 'no-target') return symptom;
  const run = await missedRun(reader, uid, status, miss.lastMs);
  return { ...symptom, mayLackNode: true, lostNode: lostAgentOfRun(reader, run) };
}

/** The run records what it lacked. A dependent job's run has no ID that follows from its time. */
export async function missedRun(
  reader: DiskReader,
  uid: string,
  status: StatusRow,
  atMs: number,
): Promise<RunRow | undefined> {
  const scheduled = findRun(reader, runIdOf(uid, CAUSE.schedule, atMs));
  if (scheduled !== undefined) return scheduled;
  let left = RECENT_RUNS_MAX;
  for await (const { run } of finishedRuns(reader, uid, status, status.finishedNext)) {
    if (run.triggeredMs === atMs) return run;
    if (--left === 0) break;
  }
  return undefined;
}

function refusedRuns(reader: DiskReader, uid: string, status: StatusRow): Symptoms['refusals'] {
  const { refusals, groupMs, waitingRuns, backoffRuns, delayedRuns } = status;
  const row = refusals && jobRow(reader, uid);
  const meta = row && reader.get(keys.meta);
  if (!row || !meta) return undefined;
  const isStillFull = groupMs <= refusals.lastMs && isBacklogFull({ ...reader.asSource(), meta }, row);
  return { ...refusals, count: waitingRuns + backoffRuns + delayedRuns, isStillFull };
}

/** Retrying or discarding the missed runs of a dependent job leaves the outcomes of their triggers unchanged. */
async function areTriggersSettled(
  reader: DiskReader,
  uid: string,
  status: StatusRow,
  miss: MissView,
): Promise<boolean> {
  if (reader.get(keys.fire(uid, miss.firstMs))?.isTrigger !== true) return false;
  let [examined, settled] = [0, 0];
  for await (const { run } of finishedRuns(reader, uid, status, status.finishedNext)) {
    const isInRange = run.phase === 'missed' && (run.triggeredMs ?? 0) >= miss.firstMs;
    if (isInRange && ['done', 'dismissed'].includes(workOfRun(reader, run).state)) settled += 1;
    if (settled === miss.count || ++examined === RECENT_RUNS_MAX) break;
  }
  return settled === miss.count;
}

function failedAttempts(reader: DiskReader, uid: string, { trend }: StatusRow): Symptoms['attempts'] {
  if (trend === null) return undefined;
  const [between] = idsIn(reader, uid, { prefix: SECTION.started, isReversed: true });
  const [running] = idsIn(reader, uid, { prefix: SECTION.running });
  const oldest = running && findRun(reader, running.run);
  // A run on several nodes stays in the phase `running` between attempts.
  const run = between?.run ?? (oldest !== undefined && oldest.attempts > 1 ? oldest.id : undefined);
  if (run === undefined) return undefined;
  const lostNode = lostAgentOfRun(reader, findRun(reader, run));
  return { count: trend.failed, sinceMs: trend.sinceMs, excess: trend.excess, run, lostNode };
}

/** Removing the deadline from the job ends the problem. */
function missedDeadline(reader: DiskReader, uid: string, { missedDeadline: miss }: StatusRow): Symptoms['deadline'] {
  const job = miss && jobRow(reader, uid)?.job;
  return job && hasDeadline(job, miss.what) ? { count: 1, sinceMs: miss.sinceMs, mayLackNode: true } : undefined;
}

function keptFailures(reader: DiskReader, uid: string, status: StatusRow): Symptoms['kept'] {
  const [oldest, newest] = [status.oldestFailure, status.newestFailure].map((number) =>
    number === null ? undefined : reader.get(keys.failure(uid, number)),
  );
  if (oldest === undefined || newest === undefined) return undefined;
  const run = `${uid}-${newest.run}`;
  const row = findRun(reader, run);
  const lostNode = lostAgentOfRun(reader, row);
  return { count: status.failedRuns, sinceMs: oldest.atMs, run, workflow: row?.workflow?.id, lostNode };
}

function failedWorkflow(reader: DiskReader, uid: string): Symptoms['workflow'] {
  const { latest } = reader.get(keys.workflows(uid)) ?? {};
  const row = latest && findWorkflow(reader, latest.id);
  if (row === undefined || ownStateOf(row) !== 'failed' || isSettled(reader, row)) return undefined;
  return { count: 1, sinceMs: row.endedMs ?? row.createdMs, workflow: row.id };
}

function owedJoin(reader: DiskReader, { owedJoins }: StatusRow): Symptoms['workflow'] {
  for (const { workflow, job, branch } of owedJoins?.toReversed() ?? []) {
    const [row, step] = [findWorkflow(reader, workflow), reader.get(keys.step(workflow, job, branch))];
    // The overlaps of a backfill are the problem `incomplete-backfill`.
    if (row === undefined || step === undefined || row.isCancelled || row.overlaps !== undefined) continue;
    if (step.completedIn !== undefined || jobRow(reader, step.uid) === undefined) continue;
    if (workOfStep(reader, row, step).state !== 'done') return { count: 1, sinceMs: step.sinceMs, workflow };
  }
  return undefined;
}

/** Whether every failed step has been discarded, or repaired outside the workflow run. */
function isSettled(reader: DiskReader, row: WorkflowRow): boolean {
  const steps: StepRow[] = [];
  for (const step of stepsOf(reader, row)) if (steps.push(step) > STEPS_MAX) return false;
  const failed = steps.filter((step) => stepKindOf(step) === 'failed');
  const causes = failed.filter(({ state }) => state !== 'upstream-failed');
  let isRestDone: boolean | undefined;
  for (const step of causes) {
    const work = workOfStep(reader, row, step);
    if (work.state === 'dismissed') continue;
    if (work.state !== 'done') return false;
    isRestDone ??= areHeldBackDone(reader, row, failed);
    if (!isRestDone && !isInSuccessOf(reader, row.job, work.run)) return false;
  }
  return causes.length > 0;
}

/** Whether backfills have run all steps that the failures held back. */
function areHeldBackDone(reader: DiskReader, row: WorkflowRow, failed: readonly StepRow[]): boolean {
  const claims = claimsAmong(reader, row, failed);
  return failed.every((step) => step.state !== 'upstream-failed' || claims.get(step)?.state === 'done');
}

/** Whether the run belongs to a successful workflow run of the job `root`. */
function isInSuccessOf(reader: DiskReader, root: string, run: string | undefined): boolean {
  const workflow = run === undefined ? undefined : findRun(reader, run)?.workflow;
  const row = workflow && findWorkflow(reader, workflow.id);
  return row?.job === root && ownStateOf(row) === 'succeeded';
}

async function failedRun(reader: DiskReader, uid: string, status: StatusRow): Promise<Symptoms['lastRun']> {
  if (!hasUnresolvedFailure(status)) return undefined;
  const { lastFailure, lastErrorMs } = status;
  // A kept failure is reported as such, until it is retried or discarded.
  if (lastFailure?.isKept === true) return undefined;
  const run = lastFailure === null ? await newestFailure(reader, uid, status) : findRun(reader, lastFailure.run);
  if (run !== undefined && (run.failure !== undefined || isStepRepaired(reader, run))) return undefined;
  const work = run && workOfRun(reader, run);
  if (work?.state === 'done' || (work?.run !== undefined && findRun(reader, work.run)?.isDiscarded)) return undefined;
  const sinceMs = lastFailure?.sinceMs ?? run?.finishedMs ?? lastErrorMs ?? status.cursorMs;
  return { count: 1, sinceMs, run: run?.id, workflow: run?.workflow?.id, lostNode: lostAgentOfRun(reader, run) };
}

/** For a status without `lastFailure`, which is absent in rows stored before level 12. */
async function newestFailure(reader: DiskReader, uid: string, status: StatusRow): Promise<RunRow | undefined> {
  for await (const { run } of finishedRuns(reader, uid, status, status.finishedNext))
    return run.phase === 'succeeded' ? undefined : run;
  return undefined;
}

function isStepRepaired(reader: DiskReader, { workflow, job }: RunRow): boolean {
  const step = workflow && reader.get(keys.step(workflow.id, job, workflow.branch));
  return step !== undefined && stepKindOf(step) !== 'failed';
}

/** Backfills have the lowest priority, and are expected to wait. */
async function backlogs(
  reader: DiskReader,
  uid: string,
  status: StatusRow,
): Promise<Pick<Symptoms, 'backlog' | 'pausedType'>> {
  const { waiting } = runCounts(status);
  if (waiting === 0) return {};
  const { oldest, types, paused } = await readWaiting(reader, uid);
  const pausedType = paused?.types.flatMap(({ type, run, sinceMs }) => {
    const pause = status.typePauses?.find(({ runType, untilMs }) => runType === type && untilMs === null);
    return pause === undefined ? [] : { count: paused.count, sinceMs: Math.max(sinceMs, pause.sinceMs), run };
  })[0];
  if (!oldest?.waitingSinceMs) return { pausedType };
  if (causeOfRun(oldest.id) === CAUSE.backfill && waiting <= status.backfills) return { pausedType };
  const { lastExpiredMs, lastSuccessMs } = status;
  const count = types.length > 0 ? waiting - (paused?.count ?? 0) : waiting;
  return {
    pausedType,
    backlog: { count, sinceMs: oldest.waitingSinceMs, run: oldest.id, types, lastExpiredMs, lastSuccessMs },
  };
}
