/**
 * How a cluster spares disks that are nearly full. Its shortage stands in the state, so a server refuses a call before any
 * copy of it has left: that costs no entry, and nothing can come of it later.
 *
 *   low      calls that add, enable or run jobs are refused; those that change, disable or delete them are taken
 *   scarce   what falls due is missed as well (`shed`), and what waits for a place gets none
 */
import { unreachable } from '../../base/errors.ts';
import { jobRow } from './applying.ts';
import type { Intent, WantedJob, WriteCall } from './intent.ts';
import { repeatedAnswer } from './requests.ts';
import { keys } from './row-keys.ts';
import type { NameRow } from './rows.ts';
import { type ClusterShortage, shortageText } from './shortage.ts';
import type { State } from './state.ts';

/** As the leader has found it. */
export function noteShortage(state: State, found: ClusterShortage | null): void {
  const { shortage: _past, ...meta } = state.meta;
  state.meta = found === null ? meta : { ...meta, shortage: found };
}

export function isScarce({ meta }: Pick<State, 'meta'>): boolean {
  return meta.shortage?.isScarce === true;
}

/** Why this call is not taken; null: it is. */
export function refusalFor(state: State, { request, intent }: WriteCall): string | null {
  const { shortage } = state.meta;
  if (shortage === undefined || !addsRows(state, intent)) return null;
  // A repeat learns what came of the first call.
  if (repeatedAnswer(state, request) !== undefined) return null;
  return (
    'nothing was done: no job is added, enabled or run while the servers have so little room on their disks ' +
    `(free: ${shortageText(shortage)}). Make room there, delete jobs, or let them keep fewer runs`
  );
}

/** A job that is there may be changed: to run less often, to keep fewer runs. It may not be enabled. */
function addsRows(state: State, intent: Intent): boolean {
  switch (intent.type) {
    case 'put-job':
      return addsJob(state, intent);
    // Put one by one, those that add nothing are taken.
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

function addsJob(state: State, { job, runOnCreate }: WantedJob): boolean {
  const wasDisabled = isDisabled(state, job.name);
  if (wasDisabled === undefined) return true;
  return job.disabled !== true && (wasDisabled || runOnCreate);
}

/** Undefined: there is no such job. */
function isDisabled(state: State, name: string): boolean | undefined {
  const uid = state.get<NameRow>(keys.name(name))?.uid;
  return uid === undefined ? undefined : jobRow(state, uid)?.job.disabled;
}
