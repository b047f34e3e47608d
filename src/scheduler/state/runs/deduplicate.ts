/** Applies `on_same_key` to a request whose deduplication key another run holds. */
import { hasPayload, type RunOverrides } from '../../../jobs/run.ts';
import { type EnqueueOptions, hasExpiry, runOptionsOf } from '../../../jobs/runs/enqueue-options.ts';
import { mergeRunOverrides } from '../../../jobs/runs/merge-overrides.ts';
import type { WithOptions, WithOverrides } from '../../../jobs/runs/stored-names.ts';
import { type ApplyContext, groupOf, nextRunOrder, runRow } from '../core/apply-context.ts';
import { keepPhase, markDelayed } from '../core/transitions.ts';
import { canGather, gatherPayload } from '../events/stored-payloads.ts';
import type { Refusal } from '../model/intent.ts';
import { runView } from '../model/reader.ts';
import type { JobRow } from '../model/rows.ts';
import { expiryStartOf, withExpiryJump } from '../model/run-expiry.ts';
import { type RunRow, stateOf, type Wait } from '../model/run-row.ts';
import type { RunView } from '../model/views.ts';
import { setWait } from '../queue/job-queue.ts';
import { leaveKey, reviewKey } from '../queue/key-turns.ts';
import { baseLaneOf } from '../queue/lanes.ts';
import { updateWorkflowInputs } from '../workflows/membership.ts';
import { overtakeLongWaits } from './apply-ends.ts';
import { dropCheckpoint, hasSameInput } from './checkpoints.ts';

export interface Duplicate extends Pick<RunRow, 'delayFromMs' | 'pendingJump'>, WithOverrides, WithOptions {
  readonly onSameKey: EnqueueOptions['onSameKey'];
  readonly beginsMs: number;
  readonly isEvent?: boolean;
}

/** Returns the run that serves the request, or undefined if a new run is required. */
export function deduplicate(
  applying: ApplyContext,
  job: JobRow,
  known: RunRow | RunView,
  request: Duplicate,
): RunView | Refusal | undefined {
  const { onSameKey = 'keep', isEvent = false } = request;
  const run = 'type' in known ? known : undefined;
  if (onSameKey === 'keep') return run === undefined ? (known as RunView) : runView(run);
  if (onSameKey === 'replace' || run === undefined) return undefined;
  // A started run has already read its payload. Events are gathered only during the delay.
  const isUpdatable = stateOf(run) === 'delayed' || (stateOf(run) === 'pending' && !isEvent);
  if (!isUpdatable || !canGather(applying.state, run, request.change)) return undefined;
  const updated = typeConflict(run, request) ?? updateRun(applying, job, run, request);
  if (typeof updated !== 'string') return updated;
  const message = `run ${run.id} cannot be updated: ${updated}; use on_same_key replace instead`;
  return { type: 'refused', code: 'conflict', message };
}

/** Below level 18 types share their keys, and a merged payload or input would reach the handler of another type. */
function typeConflict(
  { options }: RunRow,
  { terms: enqueueOptions, change: overrides }: Duplicate,
): string | undefined {
  const [own, wanted] = [options?.type, enqueueOptions?.type];
  if (own === wanted || (wanted ?? overrides) === undefined) return undefined;
  const describe = (type: string | undefined): string => (type === undefined ? 'no type' : `the type ${type}`);
  return `it has ${describe(own)}, but the request has ${describe(wanted)}`;
}

/** For a run without a running attempt. If the overrides cannot be merged, returns the reason. */
export function updateRun(applying: ApplyContext, job: JobRow, run: RunRow, request: Duplicate): RunView | string {
  const { state, signature, loggedMs } = applying;
  const { change: overrides, onSameKey, terms: { priority } = {} } = request;
  const merged =
    overrides !== undefined && run.change !== undefined ? mergeRunOverrides(run.change, overrides) : overrides;
  if (typeof merged === 'string') return merged;
  const kept = merged && overrides && withPayloadOf(applying, run, overrides, merged);
  const isPostponed = onSameKey === 'postpone' && postpone(applying, job, run, request);
  const options = runOptionsOf(request.terms, run.options);
  if (!isPostponed && (merged ?? priority ?? options.options) === undefined) return runView(run);
  if (run.checkpoints && kept && !hasSameInput(run.change, kept)) dropCheckpoint(state, runRow(state, run.id));
  const ranked = priority === undefined ? {} : { priority };
  // The reason why no node took the run may not apply to its new tags.
  const { lack: _lack, ...placeable } = runRow(state, run.id);
  const changed: RunRow = {
    ...((overrides?.tags ?? overrides?.node) === undefined ? runRow(state, run.id) : placeable),
    ...(kept === undefined ? {} : { change: kept }),
    ...ranked,
    ...options,
    ...(signature.by === undefined ? {} : { updatedBy: signature.by }),
  };
  // The request's `start_within` or `expires_in` must not be used up by the time that the run has waited already.
  const restartsExpiry = hasExpiry(request.terms) && !isPostponed && expiryStartOf(run) <= loggedMs;
  const updated = restartsExpiry
    ? withExpiryJump({ ...changed, expiryFromMs: loggedMs }, applying.pendingJump)
    : changed;
  // Its lane depends on its priority and its nodes, and it joins another lane at the back.
  const { wait } = updated;
  const changesLane =
    wait?.lane !== undefined && baseLaneOf(state, job, run, wait) !== baseLaneOf(state, job, updated, wait);
  if (wait === undefined) keepPhase(applying, updated);
  else setWait(applying, job, updated, changesLane ? atBackOfLane(applying, job, wait) : wait);
  if (updated.phase !== 'delayed') reviewKey(applying, job, updated);
  updateWorkflowInputs(applying, job, updated);
  return runView(updated);
}

function atBackOfLane(applying: ApplyContext, { uid }: JobRow, wait: Wait): Wait {
  return { ...wait, fromMs: applying.loggedMs, position: groupOf(nextRunOrder(applying, uid)) };
}

/** Gives the merged overrides the stored payload that follows from the request, if any. */
function withPayloadOf(
  applying: ApplyContext,
  run: RunRow,
  overrides: RunOverrides,
  merged: RunOverrides,
): RunOverrides {
  if (!hasPayload(overrides)) return merged;
  const { storedPayload: _replaced, ...others } = merged;
  const storedPayload = gatherPayload(applying, run, overrides);
  return storedPayload === undefined ? others : { ...others, storedPayload };
}

/** Returns false if the run keeps its position: behind its key, or after it was handed back by a node. */
function postpone(
  applying: ApplyContext,
  job: JobRow,
  run: RunRow,
  { beginsMs: untilMs, delayFromMs, pendingJump }: Duplicate,
): boolean {
  const isDelayed = run.phase === 'delayed';
  if (!isDelayed && (untilMs <= applying.loggedMs || run.attempts > 0 || run.wait === undefined)) return false;
  const {
    lack: _lack,
    delayFromMs: _delayFromMs,
    pendingJump: _pendingJump,
    expiryFromMs: _expiryFromMs,
    expiryJump: _expiryJump,
    ...rest
  } = run;
  const delayed = delayFromMs === undefined ? rest : { ...rest, delayFromMs, ...(pendingJump && { pendingJump }) };
  markDelayed(applying, delayed, Math.max(untilMs, applying.loggedMs));
  if (isDelayed) return true;
  leaveKey(applying, job, run);
  // A scheduled run may have waited for this one.
  overtakeLongWaits(applying, job);
  return true;
}
