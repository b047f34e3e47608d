/**
 * Protects nearly full disks. The shortage is part of the state, so a server refuses a request before forwarding it:
 * that costs no entry, and no copy of the request can succeed later.
 *
 *   low      requests that add, enable or run jobs are refused; updates, disabling and deletions are accepted
 *   scarce   in addition, due runs are missed (`shed`) and waiting runs are not assigned
 */
import { unreachable } from '../../../base/errors.ts';
import { jobRow } from '../core/apply-context.ts';
import { storedResponse } from '../core/idempotency.ts';
import type { State } from '../core/state.ts';
import { type ClusterShortage, shortageText } from '../model/disk-shortage.ts';
import type { DesiredJob, Intent, WriteCall } from '../model/intent.ts';
import { keys } from '../model/row-keys.ts';
import type { NameRow } from '../model/rows.ts';

/** Stores the shortage that the leader reports. */
export function setShortage(state: State, found: ClusterShortage | null): void {
  const { shortage: _past, ...meta } = state.meta;
  state.meta = found === null ? meta : { ...meta, shortage: found };
}

export function isDiskScarce({ meta }: Pick<State, 'meta'>): boolean {
  return meta.shortage?.isScarce === true;
}

/** Returns why the request is refused, or null if it is accepted. */
export function refusalFor(state: State, { request, intent }: WriteCall): string | null {
  const { shortage } = state.meta;
  if (shortage === undefined || !addsRows(state, intent)) return null;
  // A repeated request gets its stored response.
  if (storedResponse(state, request) !== undefined) return null;
  return (
    'nothing was done: no job is added, enabled or run while the servers have so little room on their disks ' +
    `(free: ${shortageText(shortage)}). Make room there, delete jobs, or let them keep fewer runs`
  );
}

/** An existing job may be updated, for example to run less often or keep fewer runs, but not enabled. */
function addsRows(state: State, intent: Intent): boolean {
  switch (intent.type) {
    case 'put-job':
      return addsJob(state, intent);
    // Jobs that add nothing can still be put individually.
    case 'put-jobs':
      return intent.jobs.some((wanted) => addsJob(state, wanted));
    case 'toggle-job':
      return intent.disabled !== true && isDisabled(state, intent.name) === true;
    case 'run-job':
    case 'run-jobs':
    case 'restore':
      return true;
    case 'delete-job':
    case 'stop-run':
    case 'drain-node':
    case 'undrain-node':
    case 'set-pause':
    case 'take-job':
    case 'unquarantine-job':
    case 'set-limit':
    case 'set-record':
    case 'note':
    case 'note-results':
    case 'forget-runs':
    case 'set-settings':
      return false;
    default:
      return unreachable(intent);
  }
}

function addsJob(state: State, { job, runOnCreate }: DesiredJob): boolean {
  const wasDisabled = isDisabled(state, job.name);
  if (wasDisabled === undefined) return true;
  return job.disabled !== true && (wasDisabled || runOnCreate);
}

/** Returns undefined if the job does not exist. */
function isDisabled(state: State, name: string): boolean | undefined {
  const uid = state.get<NameRow>(keys.name(name))?.uid;
  return uid === undefined ? undefined : jobRow(state, uid)?.job.disabled;
}
