/**
 * Backpressure: refuses work when disks are nearly full. `backlog-caps.ts` limits the number of waiting runs.
 *
 * A disk shortage is part of the replicated state, so a server can refuse a request before forwarding it. That costs no
 * log entry, and no copy of the request can succeed later. A shortage has two grades (see `isScarce`):
 *
 *   low      requests that add, enable or run jobs are refused; updates, disabling and deletions are accepted
 *   scarce   in addition, due runs are missed (`shed`) and waiting runs are not assigned
 */

import { unreachable } from '../../../base/errors.ts';
import { jobNamed } from '../core/apply-context.ts';
import { storedResponse } from '../core/idempotency.ts';
import type { State } from '../core/state.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { DesiredJob, Intent, WriteCall } from '../model/intent.ts';
import { type ClusterShortage, shortageText } from '../model/meta-fields.ts';

export function setShortage(state: State, found: ClusterShortage | null): void {
  const { shortage: _past, ...meta } = state.meta;
  state.meta = found === null ? meta : { ...meta, shortage: found };
}

export function isDiskScarce({ meta }: Pick<State, 'meta'>): boolean {
  return meta.shortage?.isScarce === true;
}

/** Whether retention removes more than usual, because disk space is low. */
export function isFreeingSpace(state: State): boolean {
  return state.meta.shortage !== undefined && hasFeature(state, 'freeing-space');
}

/** Returns why the request is refused, or null if it is accepted. */
export function refusalFor(state: State, { request, intent }: WriteCall): string | null {
  const { shortage } = state.meta;
  if (shortage === undefined || !addsRows(state, intent)) return null;
  // A repeated request gets its stored response.
  if (storedResponse(state, request) !== undefined) return null;
  return (
    'nothing was done: no job is added, enabled or run while the servers have less disk space than min-free-mib ' +
    `(free: ${shortageText(shortage)}). Free space, delete jobs, lower keep_runs, or purge with --delete-payloads; ` +
    '`carillon cluster disk` lists the largest jobs'
  );
}

/** An existing job may be updated, for example to run less often or keep fewer runs, but not enabled. */
function addsRows(state: State, intent: Intent): boolean {
  switch (intent.type) {
    case 'put-job':
      return addsJob(state, intent);
    // The whole list is refused if any job adds work. The other jobs can still be saved individually.
    case 'put-jobs':
      return intent.jobs.some((wanted) => addsJob(state, wanted));
    case 'toggle-job':
      return intent.disabled !== true && jobNamed(state, intent.name)?.job.disabled === true;
    case 'put-schedules':
    case 'backfill-schedules':
    case 'start-backfill':
    case 'resume-backfill':
    case 'run-job':
    case 'run-jobs':
    case 'retry-workflow':
    case 'stage-payload':
    case 'restore':
      return true;
    case 'mark-step':
      return intent.as !== 'rejected';
    case 'settle-failures':
      return intent.action !== 'discard';
    case 'act-on-runs':
      return intent.action === 'retry';
    case 'delete-job':
    case 'stop-run':
    case 'cancel-backfill':
    case 'drain-node':
    case 'undrain-node':
    case 'set-pause':
    case 'take-job':
    case 'unquarantine-job':
    case 'set-limit':
    case 'set-record':
    case 'change-agents':
    case 'note':
    case 'note-attention':
    case 'note-problem':
    case 'note-deliveries':
    case 'note-stream':
    case 'settle-ranges':
    case 'discard-upload':
    case 'note-results':
    case 'forget-runs':
    case 'promote-runs':
    case 'remove-schedule':
    case 'purge-queue':
    case 'cancel-workflow':
    case 'set-settings':
      return false;
    default:
      return unreachable(intent);
  }
}

function addsJob(state: State, { job, runOnCreate }: DesiredJob): boolean {
  const wasDisabled = jobNamed(state, job.name)?.job.disabled;
  if (wasDisabled === undefined) return true;
  return job.disabled !== true && (wasDisabled || runOnCreate);
}
