/**
 * Job versions: an update or deletion keeps the previous definition. Versions are keyed by name, so a deleted job can
 * be restored.
 *
 *   version/<name>/<n>   first ─── next ◄── the replaced definition        job/<uid>   the current version
 */
import { isSameJson } from '../../../base/json/same-json.ts';
import { type Job, shortJob } from '../../../jobs/job.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { ChangeStamp, VersionRow, VersionsRow } from '../model/audit-rows.ts';
import { isAtLevel } from '../model/feature-level.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';

/** Earlier versions kept per job. */
const VERSIONS_MAX = 50;

/** Returns the last entry that changed the job, ignoring puts that changed nothing. */
export function lastChangeOf({ made, modifiedIndex, openedMs, by }: JobRow): ChangeStamp {
  return made ?? { index: modifiedIndex, atMs: openedMs, ...(by === undefined ? {} : { by }) };
}

export function isSameJob(left: Job, right: Job): boolean {
  return isSameJson(shortJob(left), shortJob(right));
}

/** Stores the old version if `job` differs from it, and otherwise returns the `made` field to carry over. */
export function keepVersion(applying: ApplyContext, before: JobRow, job: Job): Pick<JobRow, 'made'> {
  if (!isAtLevel(applying.state, 8)) return {};
  if (isSameJob(before.job, job)) return { made: lastChangeOf(before) };
  addVersion(applying.state, before);
  return {};
}

/** Stores a deleted job's last version. The versions are dropped when the deletion's audit row expires. */
export function keepDeleted({ state, index, loggedMs, signature }: ApplyContext, before: JobRow): void {
  if (isAtLevel(state, 8)) addVersion(state, before, { index, atMs: loggedMs, ...signature });
}

function addVersion(state: State, before: JobRow, deleted?: ChangeStamp): void {
  const { name } = before.job;
  const { first, next } = state.get<VersionsRow>(keys.versions(name)) ?? { first: 1, next: 1 };
  const version = { type: 'version', ...lastChangeOf(before), job: shortJob(before.job) } as const;
  state.create(keys.version(name, next), deleted === undefined ? version : { ...version, deleted });
  const isFull = next - first >= VERSIONS_MAX;
  if (isFull) state.delete(keys.version(name, first));
  state.put(keys.versions(name), { type: 'versions', first: isFull ? first + 1 : first, next: next + 1 });
}

/** Drops the versions created up to `upToIndex`: at most `VERSIONS_MAX` rows. */
export function dropVersions(state: State, name: string, upToIndex: number): void {
  const row = state.get<VersionsRow>(keys.versions(name));
  if (row === undefined) return;
  let { first } = row;
  for (; first < row.next; first += 1) {
    const key = keys.version(name, first);
    if ((state.get<VersionRow>(key)?.index ?? 0) > upToIndex) break;
    state.delete(key);
  }
  if (first === row.next) state.delete(keys.versions(name));
  else if (first > row.first) state.put(keys.versions(name), { ...row, first });
}
