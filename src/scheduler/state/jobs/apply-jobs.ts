/**
 * Creates, updates, toggles and deletes jobs. A "put" creates or updates one. An update starts a new generation of the
 * job: the command's `closing` accounts for the old schedule up to now, and its `opening` starts the new one.
 */

import { jobSubject, noSuch } from '../../../base/errors.ts';
import { isSameJson } from '../../../base/json/same-json.ts';
import { uidOf } from '../../../jobs/ids.ts';
import { fullJob, type Job, jobOfAllLevels, shortJob } from '../../../jobs/job.ts';
import { exitCodeOptionIn, hasSameExitCodes } from '../../../jobs/options/exit-code-lists.ts';
import { releasesHeldRuns } from '../../../jobs/pause.ts';
import { unknownLimit } from '../../../jobs/placement/concurrency-limit.ts';
import { sizeOfBacklog } from '../../../jobs/runs/queue-purge.ts';
import { scheduleSettingsOf } from '../../../jobs/schedule/schedule-settings.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import { keepDeleted, keepVersion } from '../audit/audit.ts';
import { countCalendars, isOutdated, unknownCalendar } from '../cluster/records.ts';
import {
  type Applied,
  type ApplyContext,
  appliedToJob,
  appliedToJobs,
  jobNamed,
  jobRow,
  type LevelFlags,
  levelFlags,
  markSubjectsChanged,
  moveDue,
  patchStatus,
  refused,
  StaleCommand,
  statusRow,
} from '../core/apply-context.ts';
import { contain, containUnlessSuspended, failedRequest, refusedByQuarantine } from '../core/quarantine.ts';
import type { State } from '../core/state.ts';
import { adoptOrphans, attachToParent, detachFromParent, findDependencyCycle } from '../dependencies/children.ts';
import { lastTriggerMs } from '../history/fires.ts';
import { returnDeletedStatistics } from '../history/kept-statistics.ts';
import { backlogRefusal } from '../limits/backlog-caps.ts';
import { hasReachedMaxRuns } from '../limits/max-runs.ts';
import { capRefusal } from '../limits/waiting-cap.ts';
import type { JobRemains } from '../model/audit-rows.ts';
import type { Closing, Command, JobPut, Opening, Replan } from '../model/command.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { JobResult, Refusal } from '../model/intent.ts';
import { jobContents } from '../model/job-contents.ts';
import { blockedByChild } from '../model/parent-refusal.ts';
import { jobView } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { runCounts } from '../model/run-counts.ts';
import { NEW_STATUS } from '../model/status-row.ts';
import type { JobView } from '../model/views.ts';
import { applyKeyLimits } from '../queue/key-turns.ts';
import { runOnCreate } from '../runs/apply-enqueue.ts';
import { applyFireItem } from '../runs/apply-fires.ts';
import { removeJob } from '../runs/purge.ts';
import { scheduleRetention } from '../runs/retention.ts';
import { noteQueueEdit } from '../stores/queue-edits.ts';
import { tooManyBootJobs } from './boot-jobs.ts';
import { inheritPosition } from './kept-position.ts';

/** Maximum children per job, since its status row lists them all. */
export const CHILDREN_MAX = 1_000;

export function putJob(applying: ApplyContext, command: Extract<Command, { type: 'put-job' }>): Applied {
  const put = putOne(applying, command, { place: 0, skipsUnchanged: false });
  if (put.type === 'refused') return { result: put, answer: put };
  const { uid, job } = put.job;
  const isNew = put.change === 'created';
  return {
    result: { type: 'job', job: put.job, isNew },
    answer: { type: 'job', uid, name: job.name, isNew },
  };
}

/** Each job succeeds or fails independently. */
export function putJobs(applying: ApplyContext, command: Extract<Command, { type: 'put-jobs' }>): Applied {
  /** Names of deferred jobs. Their children, and later puts of the same name, must be deferred too. */
  const later = new Set<string>();
  const jobs = command.puts.map((put, position): JobResult => {
    const { name } = put.job;
    if (![name, ...triggersOf(put.job).parents].some((other) => later.has(other))) {
      const result = putListItem(applying, put, { place: position, skipsUnchanged: true });
      if (result.type !== 'later') return result;
    }
    later.add(name);
    return { type: 'later' };
  });
  return appliedToJobs(jobs);
}

function putListItem(applying: ApplyContext, put: JobPut, context: PutContext): JobResult {
  const known = jobNamed(applying.state, put.job.name);
  let result: JobResult = { type: 'later' };
  const isApplied = contain(applying, known?.uid, () => {
    try {
      result = putOne(applying, put, context);
    } catch (error) {
      // Thrown before anything was changed for this job.
      if (!(error instanceof StaleCommand)) throw error;
    }
  });
  return isApplied ? result : failedRequest(known?.job.name);
}

/** Whether a put would change nothing. A map with reordered keys counts as a change, which is harmless. */
export function isUnchanged(row: JobRow, job: Job, opening: Opening, isByOperator = false): boolean {
  if (row.isByOperator && !isByOperator) return false;
  const { zone, exceptions } = opening;
  const can = levelFlags(job);
  if ((can.isProcessed && !row.isProcessed) || (can.readsSecrets && !row.readsSecrets)) return false;
  // The leader replans jobs itself when time zone data changes.
  if (row.zone !== zone) return false;
  if (!isSameJson(row.exceptions, exceptions)) return false;
  return JSON.stringify(shortJob(row.job)) === JSON.stringify(shortJob(job));
}

interface PutContext {
  /** Position within the entry; part of a new job's uid. */
  readonly place: number;
  /** Leave an unchanged job alone. False for a single put, which always starts a new generation. */
  readonly skipsUnchanged: boolean;
}

function putOne(
  applying: ApplyContext,
  { job: short, closing, opening, firstRun, expectedIndex, remains, isByOperator }: JobPut,
  { place: position, skipsUnchanged }: PutContext,
): Exclude<JobResult, { type: 'later' }> {
  const { state, index } = applying;
  const job = fullJob(short);
  const known = state.get(keys.name(job.name));
  const before = known && jobRow(state, known.uid);
  const movesAnchor = closing !== null && opening.anchorMs !== before?.anchorMs;
  const isNoOp =
    skipsUnchanged && !movesAnchor && before !== undefined && isUnchanged(before, job, opening, isByOperator);
  if (!isNoOp && (known?.uid ?? null) !== (closing?.uid ?? null)) throw new StaleCommand();
  const conflict = versionConflict(job.name, before, expectedIndex);
  if (conflict !== undefined) return conflict;
  const refusal = parentRefusal(state, job, known?.uid);
  if (refusal !== undefined) return { type: 'refused', code: 'invalid', message: refusal };
  const limitError = isNoOp ? undefined : unknownLimit(state.limits, job.limits);
  if (limitError !== undefined) return { type: 'refused', code: 'invalid', message: limitError, field: 'limits' };
  const calendar = isNoOp ? undefined : unknownCalendar(state, job);
  if (calendar !== undefined) return { type: 'refused', code: 'invalid', message: calendar, field: 'calendars' };
  const full = tooManyBootJobs(state, job, known?.uid);
  if (full !== undefined) return { type: 'refused', code: 'overloaded', message: full };
  const quarantined = firstRun === null ? undefined : refusedByQuarantine(state, job.name);
  if (quarantined !== undefined) return quarantined;
  const isDelayed = firstRun !== null && (job.delayMs ?? 0) > 0;
  const backlog =
    firstRun && backlogRefusal(state, { uid: known?.uid, job }, { isDelayed, mustWait: firstRun.length === 0 });
  if (backlog) return backlog;
  const capped = firstRun && capRefusal(applying);
  if (capped) return capped;

  const uid = known?.uid ?? uidOf(position, index);
  if (known === undefined) openJob(applying, uid, job, opening);
  else if (!isNoOp && closing !== null)
    reopenJob(applying, uid, job, closing, opening, savedFlags(applying, job, before));
  if (!isNoOp && hasFeature(state, 'corrected-defaults')) markAuthor(state, uid, before, isByOperator);
  if (job.natsStream !== before?.job.natsStream)
    inheritPosition(state, jobRow(state, uid) as JobRow, remains?.stream?.cursor);
  if (remains !== undefined) returnRemains(state, uid, remains, known === undefined);
  if (!isNoOp && statusRow(state, uid).isSpent) patchStatus(state, uid, { isSpent: false });
  const row = jobRow(state, uid) as JobRow;
  if (remains?.statisticsSinceMs !== undefined) returnDeletedStatistics(applying, row, remains.statisticsSinceMs);
  if (firstRun !== null) runOnCreate(applying, row, firstRun);
  const change = known === undefined ? 'created' : isNoOp ? 'unchanged' : 'changed';
  const view = jobView(state, row);
  const hasReleasedRuns = before !== undefined && releasesHeldRuns(before.job, job, view, applying.loggedMs);
  return { type: 'job', job: hasReleasedRuns ? { ...view, hasReleasedRuns } : view, change };
}

/** An operator who saves a job as it was does not become its author, so the job keeps running where it did. */
function markAuthor(state: State, uid: string, before: JobRow | undefined, isByOperator = false): void {
  const { isByOperator: wasMarked = false, ...row } = jobRow(state, uid) as JobRow;
  if (isByOperator === wasMarked) return;
  if (!isByOperator) state.put(keys.job(uid), row);
  else if (before === undefined || !isSameJson(shortJob(before.job), shortJob(row.job)))
    state.put(keys.job(uid), { ...row, isByOperator });
}

/** A job that has taken the name since keeps its own pause state, and its position if it has read a stream. */
function returnRemains(state: State, uid: string, { pause, typePauses, stream }: JobRemains, isNew: boolean): void {
  if (pause !== undefined && isNew) patchStatus(state, uid, { paused: pause });
  if (typePauses !== undefined && isNew) patchStatus(state, uid, { typePauses });
  if (stream !== undefined && statusRow(state, uid).streamCursor === null)
    patchStatus(state, uid, { streamCursor: stream.cursor, streamLedger: stream.ledger, hasKeptPosition: true });
}

/** Exit code lists stored before level 15 become active only when one changes, so saving the same file changes no outcome. */
function savedFlags({ loggedMs }: ApplyContext, job: Job, before?: JobRow): LevelFlags {
  if (job.executor !== 'shell' || exitCodeOptionIn(job.executorConfig) === undefined) return levelFlags(job);
  const isKept = before?.job.executor === 'shell' && hasSameExitCodes(before.job.executorConfig, job.executorConfig);
  return { ...levelFlags(job), ...(!isKept && { exitCodesSinceMs: before?.exitCodesSinceMs ?? loggedMs }) };
}

/** Optimistic concurrency check; skipped if `expectedIndex` is undefined. */
function versionConflict(
  name: string,
  before: JobRow | undefined,
  expectedIndex: number | null | undefined,
): Refusal | undefined {
  if (expectedIndex === undefined || (before?.modifiedIndex ?? null) === expectedIndex) return undefined;
  const message =
    before === undefined
      ? `job '${name}' has been deleted since it was read`
      : expectedIndex === null
        ? `there is a job '${name}' already`
        : `job '${name}' has been changed since it was read`;
  return { type: 'refused', code: 'changed', message, subject: jobSubject(name) };
}

export function toggleJob(applying: ApplyContext, command: Extract<Command, { type: 'toggle-job' }>): Applied {
  const { state } = applying;
  const name = state.get(keys.name(command.name));
  if (name === undefined) return refused('not-found', noSuch('job', command.name));
  if (name.uid !== command.closing.uid) throw new StaleCommand();
  const row = jobRow(state, name.uid) as JobRow;
  const { job, generation } = row;
  const { disabled, closing, opening } = command;
  if (closing.generation !== generation) throw new StaleCommand();
  const conflict = versionConflict(command.name, row, command.expectedIndex);
  if (conflict !== undefined) return { result: conflict, answer: conflict };
  if (disabled !== job.disabled) reopenJob(applying, name.uid, { ...job, disabled }, closing, opening);
  return appliedToJob(state, jobRow(state, name.uid) as JobRow);
}

export function deleteJob(applying: ApplyContext, command: Extract<Command, { type: 'delete-job' }>): Applied {
  const { state } = applying;
  const name = state.get(keys.name(command.name));
  if (name === undefined) return refused('not-found', noSuch('job', command.name));
  if (name.uid !== command.uid) throw new StaleCommand();
  const row = jobRow(state, name.uid) as JobRow;
  const changed = versionConflict(command.name, row, command.expectedIndex);
  if (changed !== undefined) return { result: changed, answer: changed };
  const { children, openRuns } = statusRow(state, name.uid);
  // Other jobs would wait for units held by runs that are no longer listed anywhere.
  if (row.job.limits !== null && openRuns > 0) {
    return refused(
      'conflict',
      `runs of job '${command.name}' go on, and it has limits that others share: stop them first`,
    );
  }
  if (children.length > 0) {
    const child = jobRow(state, children[0] as string);
    const refusal = blockedByChild(command.name, String(child?.job.name));
    return { result: refusal, answer: refusal };
  }
  const status = statusRow(state, name.uid);
  const { running: _running, ...cancelledRuns } = runCounts(status);
  const hasBacklog = sizeOfBacklog(cancelledRuns) > 0;
  const view = {
    ...deletedView(jobView(state, row)),
    ...(hasBacklog ? { cancelledRuns } : {}),
    ...(status.failedRuns > 0 ? { deletedFailures: status.failedRuns } : {}),
    contents: jobContents(state, row.uid, status),
  };
  keepDeleted(applying, row);
  removeJob(applying, row);
  return {
    result: { type: 'job', job: view, isNew: false },
    answer: { type: 'deleted', job: view },
  };
}

/** The view is stored for repeated requests, so changing its fields takes a new feature level. */
function deletedView({
  parentStatus: _status,
  anchorMs: _anchor,
  paused: _paused,
  hold: _hold,
  quarantine: _quarantine,
  purge: _purge,
  streamLedger: _ledger,
  restores: _restores,
  hasKeptPosition: _hasKeptPosition,
  exceptions: _exceptions,
  ...view
}: JobView): JobView {
  return { ...view, job: jobOfAllLevels(view.job) };
}

/** Records a refusal decided by the leader, provided the job it saw is still current. */
export function refuse({ state }: ApplyContext, command: Extract<Command, { type: 'refuse' }>): Applied {
  const uid = state.get(keys.name(command.name))?.uid ?? null;
  if (uid !== command.uid) throw new StaleCommand();
  return refused('not-found', uid === null && command.name !== '' ? noSuch('job', command.name) : command.message);
}

function openJob(applying: ApplyContext, uid: string, job: Job, opening: Opening): void {
  const { state, index, loggedMs, signature } = applying;
  const { fromMs = loggedMs } = opening;
  if (opening.nextMs !== null && opening.nextMs <= fromMs) throw new StaleCommand();
  if (isOutdated(state, opening.exceptions)) throw new StaleCommand();
  state.put(keys.name(job.name), { type: 'name', uid });
  state.create(keys.job(uid), {
    type: 'job',
    uid,
    job,
    generation: 1,
    ...scheduleSettingsOf(opening),
    createdMs: loggedMs,
    modifiedIndex: index,
    openedMs: loggedMs,
    ...savedFlags(applying, job),
    ...signature,
  });
  const children = adoptOrphans(applying, job.name);
  state.create(keys.status(uid), { ...NEW_STATUS, cursorMs: fromMs, nextMs: opening.nextMs, children });
  state.meta = { ...state.meta, jobs: state.meta.jobs + 1, namesIndex: index };
  moveDue(applying, uid, null, opening.nextMs);
  attachToParent(applying, { uid, job });
  markSubjectsChanged(applying, job);
  countCalendars(state, job, 1);
}

/** Ends a job's generation and starts the next. Throws `StaleCommand` before changing anything. */
function reopenJob(
  applying: ApplyContext,
  uid: string,
  job: Job,
  closing: Closing,
  opening: Opening,
  flags: LevelFlags = {},
): void {
  const { state, index, loggedMs, signature } = applying;
  const before = jobRow(state, uid) as JobRow;
  const { by: _by, made: _made, exceptions: _exceptions, ...row } = before;
  if (closing.generation !== row.generation) throw new StaleCommand();
  // The closing's items must cover every scheduled time of the old generation up to this entry's cluster time.
  if (closing.nextMs !== null && closing.nextMs <= loggedMs) throw new StaleCommand();
  const { fromMs = loggedMs } = opening;
  if (opening.nextMs !== null && opening.nextMs <= fromMs) throw new StaleCommand();
  if (closing.cursorMs !== statusRow(state, uid).cursorMs) throw new StaleCommand();
  if (opening.nextMs !== null && opening.nextMs <= lastTriggerMs(state, uid)) throw new StaleCommand();
  if (isOutdated(state, opening.exceptions)) throw new StaleCommand();
  for (const item of closing.items) applyFireItem(applying, item);

  const { nextMs, fireHead } = statusRow(state, uid);
  const newest = fireHead === null ? undefined : state.get(keys.fire(uid, fireHead));
  if (newest?.generation === row.generation) {
    state.put(keys.generation(uid, row.generation), {
      type: 'generation',
      schedule: row.job.schedule,
      ...scheduleSettingsOf(before),
    });
  }
  detachFromParent(applying, row);
  const generation = row.generation + 1;
  state.put(keys.job(uid), {
    ...row,
    ...flags,
    job,
    generation,
    ...scheduleSettingsOf(opening),
    modifiedIndex: index,
    openedMs: loggedMs,
    ...signature,
    ...keepVersion(applying, before, job),
  });
  // Reset the count without `max_runs`, so that a limit set later starts from 0.
  const startedRuns = job.maxRuns === null ? 0 : statusRow(state, uid).startedRuns;
  // The closing may have started the last allowed run.
  const openingMs = hasReachedMaxRuns(job, { startedRuns }) ? null : opening.nextMs;
  patchStatus(state, uid, { generation, cursorMs: fromMs, nextMs: openingMs, startedRuns, natsProblem: null });
  moveDue(applying, uid, nextMs, openingMs);
  attachToParent(applying, { uid, job });
  markSubjectsChanged(applying, row.job);
  markSubjectsChanged(applying, job);
  countCalendars(state, row.job, -1);
  countCalendars(state, job, 1);
  noteQueueEdit(applying, before, jobRow(state, uid) as JobRow);
  applyKeyLimits(applying, jobRow(state, uid) as JobRow, row.job);
  scheduleRetention(applying, jobRow(state, uid) as JobRow);
}

/** Returns why the job's parents are invalid, phrased to follow the field name `parent_job`, which the API prepends. */
function parentRefusal(state: State, job: Job, uid: string | undefined): string | undefined {
  const { parents } = triggersOf(job);
  for (const name of parents) {
    const parent = state.get(keys.name(name));
    if (parent === undefined) return 'there is no such job';
    const siblings = statusRow(state, parent.uid).children;
    const isOneOfThem = uid !== undefined && siblings.includes(uid);
    if (siblings.length >= CHILDREN_MAX && !isOneOfThem) return `has ${CHILDREN_MAX} children already`;
  }
  return findDependencyCycle(state, job);
}

/** After time zone data or calendars change, each job starts a new generation and is otherwise unchanged. */
export function replanJobs(
  applying: ApplyContext,
  { jobs, version, calendars }: Extract<Command, { type: 'renew-zones' }>,
): void {
  const { state } = applying;
  for (const job of jobs) containUnlessSuspended(applying, job.closing.uid, () => replanJob(applying, job));
  if (version !== undefined) state.meta = { ...state.meta, zoneVersion: version };
  if (calendars !== undefined) state.meta = { ...state.meta, calendarsPlanned: calendars };
}

export function replanJob(applying: ApplyContext, { closing, opening }: Replan): void {
  const { state } = applying;
  const { uid } = closing;
  const before = jobRow(state, uid);
  if (before === undefined) return;
  try {
    reopenJob(applying, uid, before.job, closing, opening);
  } catch (error) {
    // The job has fired or changed since; the leader will find it again.
    if (error instanceof StaleCommand) return;
    throw error;
  }
  // Keep `modifiedIndex` and the author: a conditional put based on an earlier read must still succeed.
  const now = jobRow(state, uid) ?? before;
  const { generation, openedMs, made } = now;
  const since = made === undefined ? {} : { made };
  const { exceptions: _exceptions, ...as } = before;
  state.put(keys.job(uid), { ...as, ...scheduleSettingsOf(now), generation, openedMs, ...since });
}
