/**
 * Limits the damage of bugs in `apply`. Every server applies the same entries, so an uncaught exception would stop all
 * of them, again at each restart. Instead, the failed step is rolled back and its job is quarantined until released.
 *
 *   step throws ──► roll back ──► `apply-failed` ──► job quarantined ──► unquarantine ──► the leader reloads the job's work
 *
 * A step is a client command, or one item of a batched command, so other jobs in the same entry are not affected. A
 * quarantined job starts nothing. Its rows are kept, so after an operator releases it, it catches up as after downtime.
 */

import { CodedError, type ErrorCode, noSuch, stackOf } from '../../../base/errors.ts';
import type { Command } from '../model/command.ts';
import type { Refusal } from '../model/intent.ts';
import { keys } from '../model/row-keys.ts';
import type { Quarantine } from '../model/status-row.ts';
import {
  type Applied,
  type ApplyContext,
  appliedToJob,
  jobNamed,
  jobRow,
  patchStatus,
  refused,
  statusRow,
} from './apply-context.ts';
import type { State } from './state.ts';

/** Failures local to one server (its disk, or data from a newer build). Rolling back would make servers diverge. */
const FATAL: ReadonlySet<ErrorCode> = new Set<ErrorCode>(['storage-failed', 'directory-unusable', 'newer-directory']);

/** The commands that start runs or end their waits. */
const SUSPENDED: ReadonlySet<Command['type']> = new Set<Command['type']>(['fire', 'assign', 'expire', 'end-delays']);

/** Runs `step`. If it throws, rolls it back, quarantines the job `uid` if there is one, and returns false. */
export function contain(applying: ApplyContext, uid: string | undefined, step: () => void): boolean {
  const { state, events, command, loggedMs } = applying;
  const eventsBefore = events.length;
  try {
    state.transact(step);
    return true;
  } catch (error) {
    if (isFatal(error)) throw error;
    events.length = eventsBefore;
    const job = uid === undefined ? null : quarantine(applying, uid);
    if (job === null) state.meta = { ...state.meta, applyFailedMs: loggedMs };
    // The error's text depends on the Node version, so it goes into the event and never into a row.
    events.push({ type: 'apply-failed', index: state.meta.appliedIndex, command, job, stack: stackOf(error) });
    return false;
  }
}

/**
 * Like `contain`, for the leader's own commands; also returns false if the job's quarantine suspends the step. Results
 * of running attempts are still recorded. A command type that has failed for the job is not tried again: during a
 * rolling upgrade to a fixed build it would fail on some servers only.
 */
export function containUnlessSuspended(applying: ApplyContext, uid: string | undefined, step: () => void): boolean {
  const { state, command } = applying;
  const current = uid === undefined ? null : quarantineOf(state, uid);
  // A restore ends the waits of all jobs, since their runs may have started in the lost cluster.
  const isSuspended = SUSPENDED.has(command) && state.meta.restoring === undefined;
  if (current !== null && (isSuspended || current.commands.includes(command))) return false;
  return contain(applying, uid, step);
}

export function isFatal(error: unknown): boolean {
  return error instanceof CodedError && FATAL.has(error.code);
}

export function quarantineOf(state: State, uid: string): Quarantine | null {
  if (state.meta.quarantined === undefined) return null;
  return state.get(keys.status(uid))?.quarantine ?? null;
}

/** Returns the job's name, or null if the job does not exist. */
function quarantine({ state, command, loggedMs }: ApplyContext, uid: string): string | null {
  const row = jobRow(state, uid);
  if (row === undefined) return null;
  const current = statusRow(state, uid).quarantine;
  if (current === null) countQuarantined(state, 1);
  const { sinceMs = loggedMs, index = state.meta.appliedIndex, commands = [] } = current ?? {};
  patchStatus(state, uid, { quarantine: { sinceMs, index, commands: [...new Set([...commands, command])] } });
  return row.job.name;
}

export function unquarantineJob(applying: ApplyContext, name: string): Applied {
  const { state, events } = applying;
  const row = jobNamed(state, name);
  if (row === undefined) return refused('not-found', noSuch('job', name));
  const { uid } = row;
  if (endQuarantine(applying, uid)) events.push({ type: 'due-moved', uid, nextMs: statusRow(state, uid).nextMs });
  return appliedToJob(state, row);
}

/** Returns false if the job was not quarantined. */
export function endQuarantine({ state, events }: ApplyContext, uid: string): boolean {
  if (quarantineOf(state, uid) === null) return false;
  patchStatus(state, uid, { quarantine: null });
  countQuarantined(state, -1);
  events.push({ type: 'quarantine-ended', uid });
  return true;
}

function countQuarantined(state: State, change: number): void {
  const { quarantined = 0, ...meta } = state.meta;
  state.meta = quarantined + change === 0 ? meta : { ...meta, quarantined: quarantined + change };
}

/** The response to a request that hit a bug. `name`: the job that is now quarantined. */
export function failedRequest(name?: string): Refusal {
  const consequence = name === undefined ? '' : `, and job '${name}' is quarantined`;
  const message = `internal error: the request had no effect${consequence}. The server log has the stack trace`;
  return { type: 'refused', code: 'internal', message };
}

/** Returns the refusal for a quarantined job, or undefined if the job may start runs. */
export function refusedByQuarantine(state: State, name: string): Refusal | undefined {
  const row = state.meta.quarantined === undefined ? undefined : jobNamed(state, name);
  if (row === undefined || quarantineOf(state, row.uid) === null) return undefined;
  const message = `job '${name}' is quarantined after an internal error and accepts no runs: release it with carillon job unquarantine`;
  return { type: 'refused', code: 'conflict', message };
}
