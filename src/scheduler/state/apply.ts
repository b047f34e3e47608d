/** Applies one committed entry to the state. Deterministic: it uses no clock, randomness or locale. */

import { CodedError } from '../../base/errors.ts';
import { partsOfRun, uidOfAttempt } from '../../jobs/ids.ts';
import { changeAgents } from './agents/apply-agents.ts';
import {
  closeSession,
  drainNode,
  forgetNodes,
  noteDisk,
  noteStalls,
  openSession,
  updateExecutors,
} from './apply-sessions.ts';
import { endDelays } from './apply-timers.ts';
import { addAuditNotes, audited, dropOldAudit } from './audit/audit.ts';
import { cancelBackfill, resumeBackfill, startBackfill } from './backfills/apply-backfills.ts';
import { idIndex, newLeaderMeta } from './cluster/id-index.ts';
import { setRecord } from './cluster/records.ts';
import { endRestore, isRestoring, RESTORING_MESSAGE, restore } from './cluster/restore.ts';
import { acknowledgeJob, endEmptiedProblems } from './core/acknowledgements.ts';
import { type Applied, type ApplyContext, jobRow, refused, StaleCommand } from './core/apply-context.ts';
import { storedResponse, storeResponse } from './core/idempotency.ts';
import {
  contain,
  containUnlessSuspended,
  failedRequest,
  refusedByQuarantine,
  unquarantineJob,
} from './core/quarantine.ts';
import { expireResponses, recordJumps } from './core/response-expiry.ts';
import { recordGap } from './core/retention-time.ts';
import type { State } from './core/state.ts';
import { commandRules, isKnownWrite } from './core/writes.ts';
import { noteStream, settleRanges } from './events/apply-streams.ts';
import { noteDeliveries } from './events/note-deliveries.ts';
import { discardUpload, stagePayload } from './events/stored-payloads.ts';
import { recordActivity } from './history/activity.ts';
import { beginStatistics } from './history/count-statistics.ts';
import { deleteJob, putJob, putJobs, refuse, replanJobs, toggleJob } from './jobs/apply-jobs.ts';
import { migrateJobs, migrateSchedules } from './jobs/apply-migration.ts';
import { forgetRuns, importResults } from './jobs/job-results.ts';
import { setPayloadShortage, setShortage } from './limits/backpressure.ts';
import { setLimit } from './limits/shared-limits.ts';
import type { AssignItem, ClientCommand, Command } from './model/command.ts';
import type { StateEvent } from './model/event.ts';
import { canApply, checkLevel, isAtLevel, migrationAt, oldLevelError } from './model/feature-level.ts';
import type { RequestKey, Result } from './model/intent.ts';
import type { StatusRow } from './model/status-row.ts';
import { noteAttention } from './notifications/attention-notes.ts';
import { noteProblem } from './notifications/cluster-problems.ts';
import { reportIncidents } from './notifications/incident-reports.ts';
import { settleNotifications } from './notifications/notification-queue.ts';
import { setSubscriptions } from './notifications/subscribers.ts';
import { setPause } from './queue/pauses.ts';
import { promoteRuns } from './queue/promote-runs.ts';
import { actOnRuns } from './runs/act-on-runs.ts';
import { applyChecks } from './runs/apply-checks.ts';
import { stopRun } from './runs/apply-ends.ts';
import { runJob, runJobs } from './runs/apply-enqueue.ts';
import { endRestoredWait, expireWait } from './runs/apply-expiries.ts';
import { applyFinish } from './runs/apply-finishes.ts';
import { applyFireItem } from './runs/apply-fires.ts';
import { continuePurge, purgeQueue } from './runs/apply-queue-purge.ts';
import { assignWaiting } from './runs/apply-runs.ts';
import { saveCheckpoint } from './runs/checkpoints.ts';
import { fillSlots } from './runs/fill-slots.ts';
import { purge } from './runs/purge.ts';
import { restoreRuns } from './runs/restore-runs.ts';
import { settleFailures } from './runs/settle-failures.ts';
import { notifyChildren } from './runs/start-children.ts';
import { stageResult } from './runs/stored-results.ts';
import { putSchedules, removeSchedule } from './schedules/apply-schedules.ts';
import { backfillSchedules } from './schedules/backfill-schedules.ts';
import { replanSchedules } from './schedules/fire-schedules.ts';
import { markStep } from './workflow-repairs/mark-step.ts';
import { retryWorkflow } from './workflow-repairs/retry-workflow.ts';
import { cancelWorkflow } from './workflow-repairs/review-workflow.ts';

export function apply(
  state: State,
  entry: { readonly index: number; readonly term: number },
  command: Command | null,
): readonly StateEvent[] {
  if (entry.index !== state.meta.appliedIndex + 1) {
    throw new Error(`entry ${entry.index} after ${state.meta.appliedIndex}: the log has a hole`);
  }
  if (command !== null && !canApply(state.meta, command)) throw oldLevelError(`log entry ${entry.index}`, state.meta);
  const { index: appliedIndex, term: appliedTerm } = entry;
  const loggedMs = Math.max(state.meta.loggedMs, command?.nowMs ?? 0);
  const led = command === null ? {} : newLeaderMeta(state.meta, { term: appliedTerm, loggedMs });
  if (command?.jumps !== undefined) recordJumps(state, command.jumps);
  if (command?.gapMs !== undefined) recordGap(state, loggedMs, command.gapMs);
  state.meta = { ...state.meta, ...led, appliedIndex, appliedTerm, loggedMs };
  if (command === null) return [];

  const aheadMs = command.pendingJumpMs;
  const applying: ApplyContext = {
    state,
    command: command.type,
    index: idIndex(state.meta),
    loggedMs,
    pendingJump: aheadMs === undefined ? undefined : { sinceMs: loggedMs, aheadMs },
    events: [],
    signature: {},
    cap: undefined,
    work: { children: 0, steps: 0, dropped: 0, linedUp: 0 },
  };
  const statuses = isRestoring(state) ? null : new Map<string, StatusRow>();
  state.statusesBefore = statuses;
  contain(applying, undefined, () => expireResponses(applying));
  if (!isRestoring(state)) contain(applying, undefined, () => dropOldAudit(applying));
  if ('request' in command) applyContainedRequest(applying, command);
  else if (command.type === 'gathered') for (const one of command.commands) applyContainedRequest(applying, one);
  else contain(applying, undefined, () => applyInternal(applying, command));
  notifyChildren(applying);
  if (statuses?.size) contain(applying, undefined, () => recordActivity(applying, statuses, command));
  if (statuses?.size) contain(applying, undefined, () => endEmptiedProblems(state, statuses));
  beginStatistics(state);
  state.statusesBefore = null;
  state.endEntry();
  return applying.events;
}

function applyContainedRequest(entry: ApplyContext, command: ClientCommand): void {
  if (!isKnownWrite(command)) return unknownCommand(command);
  const { state, events } = entry;
  const { request } = command;
  const signature = request.by === undefined ? {} : { by: request.by };
  const applying = { ...entry, command: command.type, signature, cap: request.cap };
  const uid = commandRules(command).jobUid(command, state);
  if (contain(applying, uid, () => answerRequest(applying, command))) return;
  const result = failedRequest(uid === undefined ? undefined : jobRow(state, uid)?.job.name);
  contain(applying, undefined, () => storeResponse(applying, request, result));
  events.push(answered(request, result));
}

function answerRequest(applying: ApplyContext, command: ClientCommand): void {
  const { state, events } = applying;
  const { request } = command;
  const repeated = storedResponse(state, request);
  if (repeated !== undefined) {
    events.push(answered(request, repeated));
    return;
  }
  try {
    const { result, answer } = audited(applying, command, () => applyRequest(applying, command));
    storeResponse(applying, request, answer);
    events.push(answered(request, result));
  } catch (error) {
    // Thrown before anything was changed, identically on every server.
    if (!(error instanceof StaleCommand)) throw error;
    events.push(answered(request, STALE));
  }
}

function answered({ scope, bodyHash, callId }: RequestKey, result: Result): StateEvent {
  return { type: 'answered', scope, bodyHash, callId, result, isStale: result === STALE };
}

const STALE: Result = { type: 'refused', code: 'conflict', message: 'the job changed at the same time: try again' };

function applyRequest(applying: ApplyContext, command: ClientCommand): Applied {
  if (isRestoring(applying.state) && command.type !== 'restore') return refused('conflict', RESTORING_MESSAGE);
  const guarded = commandRules(command).quarantineGuard(command);
  const refusal = guarded === undefined ? undefined : refusedByQuarantine(applying.state, guarded);
  if (refusal !== undefined) return { result: refusal, answer: refusal };
  switch (command.type) {
    case 'put-job':
      return putJob(applying, command);
    case 'put-jobs':
      return putJobs(applying, command);
    case 'toggle-job':
      return toggleJob(applying, command);
    case 'delete-job':
      return deleteJob(applying, command);
    case 'run-job':
      return runJob(applying, command);
    case 'run-jobs':
      return runJobs(applying, command);
    case 'stop-run':
      return stopRun(applying, command);
    case 'start-backfill':
      return startBackfill(applying, command);
    case 'resume-backfill':
      return resumeBackfill(applying, command.backfill);
    case 'cancel-backfill':
      return cancelBackfill(applying, command.backfill);
    case 'put-schedules':
      return putSchedules(applying, command);
    case 'remove-schedule':
      return removeSchedule(applying, command);
    case 'backfill-schedules':
      return backfillSchedules(applying, command);
    case 'drain-node':
      return drainNode(applying, command);
    case 'set-pause':
      return setPause(applying, command);
    case 'take-job':
      return acknowledgeJob(applying, command);
    case 'unquarantine-job':
      return unquarantineJob(applying, command.name);
    case 'set-limit':
      return setLimit(applying, command);
    case 'set-record':
      return setRecord(applying, command);
    case 'change-agents':
      return changeAgents(applying, command);
    case 'note':
      return addAuditNotes(applying, command.notes);
    case 'note-problem':
      return noteProblem(applying, command.note);
    case 'report-incidents':
      return reportIncidents(applying, command);
    case 'note-attention':
      return noteAttention(applying, command.notes);
    case 'note-stream':
      return noteStream(applying, command);
    case 'settle-ranges':
      return settleRanges(applying, command);
    case 'note-deliveries':
      return noteDeliveries(applying, command.jobs);
    case 'stage-payload':
      return stagePayload(applying, command);
    case 'discard-upload':
      return discardUpload(applying, command);
    case 'save-checkpoint':
      return saveCheckpoint(applying, command);
    case 'note-results':
      return importResults(applying, command.results);
    case 'forget-runs':
      return forgetRuns(applying, command.name);
    case 'settle-failures':
      return settleFailures(applying, command);
    case 'promote-runs':
      return promoteRuns(applying, command);
    case 'act-on-runs':
      return actOnRuns(applying, command);
    case 'purge-queue':
      return purgeQueue(applying, command);
    case 'cancel-workflow':
      return cancelWorkflow(applying, command.workflow);
    case 'mark-step':
      return markStep(applying, command);
    case 'retry-workflow':
      return retryWorkflow(applying, command);
    case 'restore-runs':
      return restoreRuns(applying, command);
    case 'restore':
      return restore(applying, command);
    case 'refuse':
      return refuse(applying, command);
    case 'set-settings': {
      const { state } = applying;
      state.meta = { ...state.meta, settings: { ...state.meta.settings, ...command.settings } };
      return { result: { type: 'settings', settings: state.meta.settings }, answer: { type: 'settings' } };
    }
    default:
      return unknownCommand(command);
  }
}

/**
 * Applies one of the leader's own commands. If an item's job is quarantined, the item is skipped and an event tells the
 * leader to stop proposing it.
 */
function applyInternal(applying: ApplyContext, command: Exclude<Command, ClientCommand | { type: 'gathered' }>): void {
  const { state, events } = applying;
  switch (command.type) {
    case 'genesis':
      // Two successive leaders may both propose it; the first wins.
      if (state.meta.cluster !== '') return;
      state.meta = { ...state.meta, cluster: command.cluster, settings: command.settings };
      return;
    case 'fire':
      for (const item of command.items) {
        if (!containUnlessSuspended(applying, item.uid, () => applyFireItem(applying, item)))
          events.push({ type: 'due-moved', uid: item.uid, nextMs: null });
      }
      return;
    case 'assign':
      for (const item of command.items) applyToWait(applying, item, () => assignWaiting(applying, item));
      return fillSlots(applying, command.offers);
    case 'end-delays':
      return endDelays(applying, command);
    case 'expire':
      for (const wait of command.waits)
        applyToWait(applying, wait, () => (command.isRestored ? endRestoredWait : expireWait)(applying, wait));
      return;
    case 'end-restore':
      return endRestore(applying);
    case 'finish':
      for (const finish of command.finishes) {
        const { execution } = finish;
        if (!containUnlessSuspended(applying, uidOfAttempt(execution), () => applyFinish(applying, finish)))
          events.push({ type: 'finish-deferred', execution });
      }
      return fillSlots(applying, command.offers);
    case 'stage-result':
      return void containUnlessSuspended(applying, uidOfAttempt(command.execution), () =>
        stageResult(applying, command),
      );
    case 'open-session':
      return openSession(applying, command);
    case 'close-session':
      return closeSession(applying, command);
    case 'note-executors':
      return updateExecutors(applying, command);
    case 'note-disk':
      return noteDisk(applying, command);
    case 'note-stalls':
      return noteStalls(applying, command);
    case 'forget-nodes':
      return forgetNodes(applying, command);
    case 'raise-level': {
      // A duplicate or outdated proposal: the level never decreases.
      if (isAtLevel(state, command.level)) return;
      const raised = { featureLevel: command.level, featureVersion: command.version };
      checkLevel(raised, state.knownLevel);
      state.meta = { ...state.meta, ...raised, ...migrationAt(state.meta, command.level) };
      return;
    }
    case 'note-shortage':
      return setShortage(state, command.shortage);
    case 'note-payload-shortage':
      return setPayloadShortage(state, command.servers);
    case 'note-wishes':
      return setSubscriptions(state, command.wishes);
    case 'settle-messages':
      return settleNotifications(applying, command);
    case 'check-times':
      return applyChecks(applying, command);
    case 'renew-zones':
      return replanJobs(applying, command);
    case 'replan-schedules':
      return void containUnlessSuspended(applying, command.uid, () => replanSchedules(applying, command));
    case 'migrate-jobs':
      return migrateJobs(applying, command);
    case 'migrate-schedules':
      return void containUnlessSuspended(applying, command.uid, () => migrateSchedules(applying, command));
    case 'continue-purge':
      return continuePurge(applying, command.uid);
    case 'purge':
      purge(applying, command.uid);
      return;
    default:
      return unknownCommand(command);
  }
}

function applyToWait(
  applying: ApplyContext,
  { run, ordinal }: Pick<AssignItem, 'run' | 'ordinal'>,
  step: () => void,
): void {
  if (!containUnlessSuspended(applying, partsOfRun(run)[0], step))
    applying.events.push({ type: 'wait-ended', run, ordinal });
}

/** This error is fatal: the other servers apply the command, so this one must stop rather than skip it. */
function unknownCommand(command: never): never {
  const { type } = command as Command;
  throw new CodedError(
    'newer-directory',
    `the log has a command of the unknown type '${type}': start a newer carillon`,
  );
}
