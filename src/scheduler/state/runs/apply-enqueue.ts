/** Enqueues requested runs: manual runs, event runs and backfills. */

import { definedFields } from '../../../base/defined-fields.ts';
import { noSuch } from '../../../base/errors.ts';
import type { Job } from '../../../jobs/job.ts';
import { CAUSE, isFinished, type RunOverrides } from '../../../jobs/run.ts';
import {
  type EnqueueOptions,
  hasExpiry,
  runOptionsOf,
  startsLater,
  withEnqueueDefaults,
} from '../../../jobs/runs/enqueue-options.ts';
import { storedKey } from '../../../jobs/runs/repeat-key.ts';
import { acceptMessage } from '../../../jobs/runs/stream-cursor.ts';
import { advanceRanges } from '../../../jobs/runs/stream-ledger.ts';
import { describeRepair, isClaimed, NOT_MISSING } from '../../../jobs/runs/work-state.ts';
import { isRestorePlaceholder } from '../../../jobs/stored-wording.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import { requiredInputs } from '../../../jobs/values/inputs.ts';
import {
  type Applied,
  type ApplyContext,
  jobRow,
  patchStatus,
  refused,
  runRow,
  StaleCommand,
  statusRow,
} from '../core/apply-context.ts';
import { expireResponses, unexpiredRow } from '../core/response-expiry.ts';
import type { Mutable } from '../core/state.ts';
import { isNextInStream } from '../events/apply-streams.ts';
import { deduplicateEvent } from '../events/deduplicate-event.ts';
import { admitPayload, completePayload, discardUploadOf } from '../events/stored-payloads.ts';
import { isRangeUnchanged, splitForBackfill } from '../history/fires.ts';
import { capRefusal, countAdmitted } from '../limits/waiting-cap.ts';
import type { Command, UtcOffset } from '../model/command.ts';
import type { EventRun, RunOutcome, StreamRun } from '../model/intent.ts';
import { hasUnknownRetry, isRerun, workOfRun, workOfTime } from '../model/owed-work.ts';
import { jobView, runView } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { withExpiryJump } from '../model/run-expiry.ts';
import { findRun } from '../model/run-lookup.ts';
import type { RunNotes, RunRequest, RunRow } from '../model/run-row.ts';
import type { ParentRunEnd } from '../model/status-row.ts';
import { unitOfTime } from '../model/unit-index.ts';
import type { RunView } from '../model/views.ts';
import { addToBatch, joinBatch, newBatch } from '../queue/batches.ts';
import { regainPlace } from '../queue/key-turns.ts';
import { WAITING_TYPES_MAX } from '../queue/lanes.ts';
import { acquireKey, runWithKey } from '../queue/run-keys.ts';
import { approvalRefusal } from '../workflows/approvals.ts';
import type { Lineage } from '../workflows/membership.ts';
import { type Admission, admit, isDeferred } from './admission.ts';
import { expireIfStale } from './apply-ends.ts';
import { cancelIfPurged } from './apply-queue-purge.ts';
import { createRun, requestOf } from './apply-runs.ts';
import { hasSameInput, inheritCheckpoint } from './checkpoints.ts';
import { deduplicate } from './deduplicate.ts';
import { ListOrder } from './list-order.ts';
import { countPurgedRetry, isOpenFailure, markRetried } from './record-repairs.ts';
import { scheduleRetention } from './retention.ts';

type RunJob = Extract<Command, { type: 'run-job' }>;
type RunJobs = Extract<Command, { type: 'run-jobs' }>;

/** Each event stores up to two responses, so expired responses are removed after every this many events. */
const EVENTS_PER_SWEEP = 50;

interface Enqueued
  extends Pick<
    RunJob,
    'targets' | 'change' | 'terms' | 'scheduledAtMs' | 'place' | 'isEvent' | 'offsetMs' | 'headers'
  > {
  /** The request's idempotency key, if the request contains only this run. */
  readonly scope?: string;
  readonly batch?: string | undefined;
  readonly isBehindRefusal?: true;
  readonly isRerun?: boolean;
  readonly refusedTypes?: readonly string[] | undefined;
  /** The key of a queue schedule. The run then has a scheduled time without being a backfill. */
  readonly schedule?: string | undefined;
  /** For a retry: what it keeps of the earlier run. */
  readonly lineage?: Lineage;
  readonly parents?: readonly ParentRunEnd[];
  readonly afterBatch?: RunRow['afterBatch'];
  readonly linedUpMs?: number | undefined;
  /** When the run fell due, for a queue schedule that enqueues late, and for a retry that keeps the original expiry. */
  readonly dueMs?: number | undefined;
}

export function runJob(applying: ApplyContext, command: RunJob): Applied {
  const found = jobToRun(applying, command);
  if ('result' in found) return found;
  const isRepair = (command.request.again ?? command.scheduledAtMs) !== undefined;
  const outcome = isRepair
    ? submitRepair(applying, found, command)
    : submitRun(applying, found, { ...command, scope: command.request.scope });
  if (outcome.type === 'refused') return { result: outcome, answer: outcome };
  const { run, isRepeated } = outcome;
  // Only the failure still proves the success of a removed repair.
  const failure = isRepair && findRun(applying.state, run.id) === undefined ? command.request.again : undefined;
  return {
    result: { type: 'run', job: jobView(applying.state, found), run, ...(isRepeated === true ? { isRepeated } : {}) },
    // With an empty `callId`, a server that resends this request gets `isRepeated` too.
    answer: { type: 'run', run: failure ?? run.id, ...(isRepeated === true ? { callId: '' } : {}) },
  };
}

/** Submits a backfill of one time, or repeats a request whose run did not succeed. */
function submitRepair(applying: ApplyContext, row: JobRow, command: RunJob): RunOutcome {
  const { state, loggedMs } = applying;
  const { again, scope } = command.request;
  const answer = again === undefined ? undefined : unexpiredRow(state, scope, loggedMs)?.answer;
  const failed = answer?.type === 'run' && answer.run === again ? findRun(state, answer.run) : undefined;
  const work = failed && workOfRun(state, failed);
  if (failed !== undefined && work !== undefined && isClaimed(work)) {
    if (work.run !== undefined) return { type: 'run', run: viewOfRepair(applying, failed, work.run), isRepeated: true };
    return { type: 'refused', code: 'conflict', message: `run ${again} is already ${describeRepair(work)}` };
  }
  const repeats = repeatsTime(applying, command);
  if (repeats === 'yes' && command.isMissingOnly) return { type: 'refused', code: 'conflict', ...NOT_MISSING };
  const isGone = answer?.type === 'run' && answer.run === again && (work === undefined || hasUnknownRetry(state, work));
  const outcome = submitRun(applying, row, { ...command, scope, isRerun: repeats !== 'no' || isGone });
  const latest = failed && (findRun(state, work?.run ?? failed.id) ?? failed);
  if (outcome.type === 'run' && !outcome.isRepeated && latest && hasSameInput(latest.change, outcome.run.change))
    inheritCheckpoint(applying, latest, outcome.run.id);
  if (outcome.type === 'run' && !outcome.isRepeated && isGone) countPurgedRetry(state, row.uid);
  if (outcome.type === 'run' && !outcome.isRepeated && work?.run !== undefined && isOpenFailure(state, work.run)) {
    markRetried(applying, work.run, outcome.run.id, 'supersededBy');
    scheduleRetention(applying, row);
  }
  return outcome;
}

/** If retention has removed the repair, only its ID and success are known, so this uses the failure's times. */
function viewOfRepair({ state }: ApplyContext, failed: RunRow, id: string): RunView {
  const repair = findRun(state, id);
  if (repair !== undefined) return runView(repair);
  const { job, cause, scheduledAtMs, createdMs, finishedMs, group, targets } = runView(failed);
  const end = { phase: 'succeeded', state: 'succeeded', reason: '' } as const;
  return { id, job, cause, scheduledAtMs, createdMs, finishedMs, group, targets, ...end };
}

function repeatsTime(
  { state }: ApplyContext,
  { uid, scheduledAtMs, place, change, terms: options }: RunJob,
): 'yes' | 'probably' | 'no' {
  if (scheduledAtMs === undefined) return 'no';
  if (place !== undefined && !isRangeUnchanged(state, uid, place)) throw new StaleCommand();
  const unit = unitOfTime(state, uid, scheduledAtMs, { change, ...runOptionsOf(options) });
  const fire = place && state.get(keys.fire(uid, place.firstMs));
  const work = workOfTime(state, uid, unit, fire);
  if (isClaimed(work)) return 'yes';
  return isRerun(work) ? 'probably' : 'no';
}

/** Each run succeeds or fails independently. */
export function runJobs(applying: ApplyContext, command: RunJobs): Applied {
  if (command.events !== undefined) return runEvents(applying, command, command.events);
  const found = jobToRun(applying, command);
  if ('result' in found) return found;
  const order = new ListOrder();
  const submit = (run: RunJobs['runs'][number], place: number, batch?: string): RunOutcome => {
    const outcome = submitRun(applying, found, {
      batch,
      targets: command.targets?.[place] ?? [],
      refusedTypes: command.refusedTypes,
      ...order.mark(run),
      ...offsetOf(command),
    });
    order.record(run, outcome);
    return outcome;
  };
  if (command.isUnbatched === true) {
    const { unplaceable, nowMs } = command;
    const outcomes = command.runs.map(
      (run, place): RunOutcome =>
        unplaceable === undefined || startsLater(withEnqueueDefaults(found.job, run.terms), nowMs)
          ? submit(run, place)
          : { type: 'refused', code: 'not-found', message: unplaceable },
    );
    return appliedRuns('', outcomes);
  }
  // The follow-up would start even if all runs were refused.
  const capped = command.followUp !== undefined && command.batch === undefined ? capRefusal(applying) : undefined;
  if (capped !== undefined) return { result: capped, answer: capped };
  const { followUp, batch = newBatch(applying, found, followUp), isLast } = command;
  if (typeof batch !== 'string') return { result: batch, answer: batch };
  // A retried part would have got its stored response, so this part is from a longer list with the same request id.
  if (applying.state.get(keys.batch(batch))?.isWhole === true)
    return refused('request-id-reused', 'this request id was used for a shorter list: use a new id for a new request');
  const added: string[] = [];
  let failedDuplicates = 0;
  const runs = command.runs.map((run, place) => {
    const outcome = submit(run, place, batch);
    if (outcome.type !== 'run') return outcome;
    const isAwaited = !isFinished(outcome.run.state);
    const { id } = outcome.run;
    if (outcome.isRepeated !== true || (isAwaited && joinBatch(applying, batch, runRow(applying.state, id), place)))
      added.push(id);
    else if (!isAwaited && outcome.run.state !== 'succeeded') failedDuplicates += 1;
    return outcome;
  });
  const refusedRuns = runs.filter(({ type }) => type === 'refused').length;
  addToBatch(applying, batch, { added, refusedRuns, failedDuplicates, isLast, followUp });
  return appliedRuns(batch, runs);
}

/** Stops after the first event that is refused and will be submitted again, so that no later event overtakes it. */
function runEvents(applying: ApplyContext, command: RunJobs, events: readonly (EventRun | StreamRun)[]): Applied {
  const found = jobToRun(applying, { ...command, isEvent: true });
  if ('result' in found) return found;
  const { afterCursor } = command;
  const [first] = events;
  const revision = first !== undefined && 'sequence' in first ? first.revision : undefined;
  if (afterCursor !== undefined && !isNextInStream(statusRow(applying.state, found.uid), afterCursor, revision))
    return refused('conflict', `job '${command.name}' has consumed other messages of its stream meanwhile`);
  const runs: RunOutcome[] = [];
  for (const [place, event] of events.entries()) {
    if (place % EVENTS_PER_SWEEP === EVENTS_PER_SWEEP - 1) expireResponses(applying);
    const outcome =
      'sequence' in event
        ? runStreamMessage(applying, found, { ...event, ...offsetOf(command) })
        : runEvent(applying, found, { ...event, ...offsetOf(command) }, `${command.request.callId} ${place}`);
    runs.push(outcome);
    if (outcome.type === 'refused' && (outcome.code === 'overloaded' || 'sequence' in event)) break;
  }
  return appliedRuns('', runs);
}

function runEvent(applying: ApplyContext, row: JobRow, event: EventRun & UtcOffset, callId: string): RunOutcome {
  const signed = { ...applying, signature: definedFields({ by: event.by }) };
  return deduplicateEvent(applying, event, { name: row.job.name, callId }, (scope) =>
    submitRun(signed, row, { ...event, targets: [], isEvent: true, scope }),
  );
}

function runStreamMessage(applying: ApplyContext, row: JobRow, message: StreamRun & UtcOffset): RunOutcome {
  const { state } = applying;
  const signed = { ...applying, signature: definedFields({ by: message.by }) };
  const outcome = submitRun(signed, row, { ...message, targets: [], isEvent: true });
  if (outcome.type === 'refused') return outcome;
  const { streamCursor, streamLedger } = statusRow(state, row.uid);
  if (message.revision === undefined || streamLedger === null)
    patchStatus(state, row.uid, { streamCursor: acceptMessage(streamCursor, row.job.natsStream, message) });
  else patchStatus(state, row.uid, { streamLedger: advanceRanges(streamLedger, message.sequence) });
  return outcome;
}

function offsetOf({ offsetMs }: UtcOffset): UtcOffset {
  return offsetMs === undefined ? {} : { offsetMs };
}

function appliedRuns(batch: string, runs: readonly RunOutcome[]): Applied {
  const kept = runs.map((outcome) => (outcome.type === 'run' ? { ...outcome, run: outcome.run.id } : outcome));
  return { result: { type: 'runs', batch, runs }, answer: { type: 'runs', batch, runs: kept } };
}

export function jobToRun(
  { state }: ApplyContext,
  command: Pick<RunJob, 'name' | 'uid' | 'isEvent' | 'checkedIndex'>,
): JobRow | Applied {
  const name = state.get(keys.name(command.name));
  if (name === undefined) return refused('not-found', noSuch('job', command.name));
  if (name.uid !== command.uid) throw new StaleCommand();
  const row = jobRow(state, name.uid) as JobRow;
  if (command.checkedIndex !== undefined && command.checkedIndex !== row.modifiedIndex)
    return refused('conflict', `job '${command.name}' has changed since the request was validated`);
  if (!row.job.disabled || !(command.isEvent === true || triggersOf(row.job).isScheduled)) return row;
  if (isRestorePlaceholder(row.job.displayName))
    return refused('overloaded', `job '${command.name}' is being restored: try again when that is done`);
  return refused('not-found', `job '${command.name}' is disabled: enable it first`);
}

export function submitRun(applying: ApplyContext, row: JobRow, given: Enqueued): RunOutcome {
  if (row.job.approveWithinMs !== null)
    return approvalRefusal(row, given.lineage?.type === 'step' ? given.lineage.workflow : undefined);
  const requested = withEventHeaders(row.job, given);
  const { isEvent = false, change: overrides, targets, scheduledAtMs } = requested;
  const options = isEvent
    ? (requested.terms ?? optionsForEvent(row.job, overrides))
    : scheduledAtMs === undefined
      ? optionsForJob(row.job, requested.terms)
      : (requested.terms ?? {});
  const [missing] = overrides === undefined && !isEvent ? requiredInputs(row.job.inputs) : [];
  if (missing !== undefined) {
    const message = `job '${row.job.name}' needs a value for its input ${missing}`;
    return { type: 'refused', code: 'invalid', message };
  }
  if (options.type !== undefined && requested.refusedTypes?.includes(options.type))
    return typeRefusal(row.job, options.type);
  const noRoom = admitPayload(applying, row, overrides);
  if (noRoom !== undefined) return noRoom;
  const beginsMs = startTimeOf(applying, options);
  const known =
    options.key === undefined ? undefined : unpurgedRunWithKey(applying, row.uid, options.key, options.type);
  const { onSameKey } = options;
  const shared =
    known &&
    deduplicate(applying, row, known, { ...requested, onSameKey, beginsMs, ...delayStartOf(applying, options) });
  if (shared !== undefined && 'type' in shared) return shared;
  // The server would discard it only with its response, which may wait for the run.
  if (shared !== undefined) discardUploadOf(applying, row, overrides);
  // An event that joins an existing run is not a duplicate.
  if (shared !== undefined) return { type: 'run', run: shared, ...(isEvent ? {} : { isRepeated: true }) };

  const run = requestedRun(applying, row, requested, options);
  const replaces = options.onSameKey === 'replace' && known !== undefined && 'type' in known ? known : undefined;
  const reservesKey = options.keyForMs !== undefined;
  const isBehindRefusal = requested.isBehindRefusal === true;
  const admission = admit(applying, row, run, { targets, replaces, reservesKey, isBehindRefusal });
  if (admission.type === 'reject') return admission.refusal;
  return { type: 'run', run: runView(createRequestedRun(applying, row, requested, options, run, admission)) };
}

function typeRefusal({ name }: Job, type: string): RunOutcome {
  const cause = `no worker takes the type ${type}, and job '${name}' already has waiting runs of ${WAITING_TYPES_MAX} types`;
  const remedy = 'put IDs into the payload instead of the type, and cancel the runs that no worker will take';
  return { type: 'refused', code: 'conflict', message: `${cause}: ${remedy}` };
}

function withEventHeaders(job: Job, requested: Enqueued): Enqueued {
  const { headers, change: overrides } = requested;
  if (headers === undefined) return requested;
  return { ...requested, terms: { headers, ...(requested.terms ?? optionsForEvent(job, overrides)) } };
}

/** A purged or stale run must not absorb a new request, so it ends now, which frees its key. */
export function unpurgedRunWithKey(
  applying: ApplyContext,
  uid: string,
  key: string,
  type?: string,
): ReturnType<typeof runWithKey> {
  const known = runWithKey(applying, uid, key, type);
  if (known === undefined || !('type' in known)) return known;
  if (cancelIfPurged(applying, known)) return undefined;
  // `key_for` may still reserve the key.
  return expireIfStale(applying, known) ? runWithKey(applying, uid, key, type) : known;
}

/** Creates the `runoncreate` run of a put, with the job's default enqueue options. */
export function runOnCreate(applying: ApplyContext, row: JobRow, targets: Enqueued['targets']): void {
  if (row.job.approveWithinMs !== null) return;
  const options = optionsForJob(row.job);
  if (options.key !== undefined && unpurgedRunWithKey(applying, row.uid, options.key) !== undefined) return;
  const run = requestedRun(applying, row, { targets }, options);
  const admission = admit(applying, row, run, { targets, isAccepted: true });
  createRequestedRun(applying, row, { targets }, options, run, admission);
}

/** Applies the job's defaults. Its key is escaped like a caller's, so that it never equals a key of `run again`. */
function optionsForJob(job: Job, given?: EnqueueOptions): EnqueueOptions {
  const key = storedKey(job.key);
  return withEnqueueDefaults(key === job.key ? job : { ...job, key }, given);
}

/** Events within the `gather` window share one delayed run. An event for a specific node (a reboot) is not gathered. */
function optionsForEvent({ gatherMs }: Job, overrides: RunOverrides | undefined): EnqueueOptions {
  if (gatherMs === null || overrides?.node !== undefined) return {};
  return { delayMs: gatherMs, key: '', onSameKey: 'update' };
}

function startTimeOf({ loggedMs }: ApplyContext, { atMs, delayMs = 0 }: EnqueueOptions): number {
  return atMs ?? loggedMs + delayMs;
}

function delayStartOf(
  { loggedMs, pendingJump }: ApplyContext,
  { atMs }: EnqueueOptions,
): Pick<RunRequest, 'delayFromMs' | 'pendingJump'> {
  if (atMs !== undefined) return {};
  return pendingJump === undefined ? { delayFromMs: loggedMs } : { delayFromMs: loggedMs, pendingJump };
}

function requestedRun(applying: ApplyContext, row: JobRow, requested: Enqueued, options: EnqueueOptions): RunRequest {
  const { scheduledAtMs, isEvent, change: overrides, batch, afterBatch, parents, place, schedule, dueMs } = requested;
  const { key, concurrencyKey: line, priority } = options;
  const isBackfill = scheduledAtMs !== undefined && schedule === undefined;
  const cause = isEvent === true ? CAUSE.event : isBackfill ? CAUSE.backfill : CAUSE.hand;
  const startMs = startTimeOf(applying, options);
  const run: Mutable<RunRequest> = requestOf(applying, row, cause);
  if (startMs > applying.loggedMs) Object.assign(run, { beginsMs: startMs }, delayStartOf(applying, options));
  if (scheduledAtMs !== undefined) run.scheduledAtMs = scheduledAtMs;
  if (overrides !== undefined) run.change = overrides;
  if (key !== undefined) run.key = key;
  if (line !== undefined) run.line = line;
  if (priority !== undefined) run.priority = priority;
  if (schedule !== undefined) run.schedule = schedule;
  if (batch !== undefined) run.batch = batch;
  if (afterBatch !== undefined) run.afterBatch = afterBatch;
  if (parents !== undefined) run.parents = parents;
  if (place !== undefined) run.isFilling = true;
  if (dueMs !== undefined && dueMs < applying.loggedMs && hasExpiry(options)) run.expiryFromMs = dueMs;
  // Its other times change as it waits for a key or a retry.
  else if (options.expiresInMs !== undefined && startMs <= applying.loggedMs) run.expiryFromMs = applying.loggedMs;
  Object.assign(run, runOptionsOf(options));
  return startMs > applying.loggedMs || dueMs !== undefined ? run : withExpiryJump(run, applying.pendingJump);
}

function createRequestedRun(
  applying: ApplyContext,
  row: JobRow,
  requested: Enqueued,
  { key, type, keyForMs }: EnqueueOptions,
  admitted: RunRequest,
  admission: Admission,
): RunRow {
  const { scheduledAtMs, place, scope, linedUpMs } = requested;
  if (place !== undefined && scheduledAtMs !== undefined) {
    if (!isRangeUnchanged(applying.state, row.uid, place)) throw new StaleCommand();
    splitForBackfill(applying, row.uid, scheduledAtMs, place);
  }
  const stored: Mutable<RunRequest & RunNotes> = { ...admitted };
  if (linedUpMs !== undefined) stored.linedUpMs = linedUpMs;
  if (admitted.change !== undefined) stored.change = completePayload(applying, row.uid, admitted.change);
  if (scope !== undefined && isDeferred(admission)) stored.request = scope;
  if (requested.isRerun === true) stored.isRerun = true;
  const lineage = requested.lineage ?? rootOf(requested, admitted.beginsMs ?? applying.loggedMs);
  const run = createRun(applying, row, stored, admission, lineage);
  if (admission.type !== 'start') countAdmitted(applying, 1);
  if (key !== undefined) acquireKey(applying, run.id, { key, type, ...definedFields({ keyForMs }) });
  return linedUpMs === undefined ? run : regainPlace(applying, row, run);
}

function rootOf(requested: Enqueued, beginsMs: number): Lineage {
  const { scheduledAtMs } = requested;
  if (scheduledAtMs === undefined || requested.schedule !== undefined)
    return { type: 'root', logicalMs: scheduledAtMs ?? beginsMs, ...offsetOf(requested) };
  return { type: 'root', logicalMs: scheduledAtMs, isBackfill: true, ...offsetOf(requested) };
}
