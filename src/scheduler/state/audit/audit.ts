/**
 * The audit log. `apply` writes each record in the entry that makes the change, so a failover cannot lose it and it
 * costs no extra entry.
 *
 *   audit/change/<n>   first ─── next ◄── a change       audit/run/<n> ◄── a run by hand       audit/refusal/<n> ◄── a refusal
 */

import { isSameJson } from '../../../base/json/same-json.ts';
import { MINUTE_MS } from '../../../base/time-units.ts';
import { type Job, shortJob } from '../../../jobs/job.ts';
import { activeTypePauses, hasPauseEnded } from '../../../jobs/pause.ts';
import { type Applied, type ApplyContext, statusRow } from '../core/apply-context.ts';
import { retentionTimeMs } from '../core/retention-time.ts';
import type { State } from '../core/state.ts';
import { commandRules } from '../core/writes.ts';
import { keptStatisticsOf } from '../history/kept-statistics.ts';
import {
  AUDIT_LISTS,
  AUDIT_MAX,
  type AuditCounts,
  type AuditList,
  type AuditNote,
  type ChangeStamp,
  type DeletionStamp,
} from '../model/audit-rows.ts';
import type { ClientCommand } from '../model/command.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { DEFAULT_KEEP_AUDIT_MS } from '../model/settings.ts';
import { type AuditRecord, captureBefore, changesOf, ENQUEUE } from './audit-records.ts';

/** Maximum expired rows that one entry drops per list. */
const DROPPED_PER_ENTRY = 3;
/** Cluster-wide limit on individually recorded refusals. */
export const REFUSALS_PER_MINUTE = 60;

/** Applies a client command and records its changes. */
export function audited(applying: ApplyContext, command: ClientCommand, act: () => Applied): Applied {
  const { state } = applying;
  const before = captureBefore(state, command);
  const applied = act();
  if (applied.result.type === 'refused') return applied;
  const [list, operation] = commandRules(command).audit(command);
  for (const done of changesOf(state, command, { operation, before, result: applied.result })) {
    if (done.operation === ENQUEUE && mergeEnqueue(applying, done)) continue;
    add(applying, list, done);
  }
  return applied;
}

/** Adds the runs to the newest row if this entry wrote it for the same job and caller. Returns false otherwise. */
function mergeEnqueue({ state, index, signature }: ApplyContext, { about, after }: AuditRecord): boolean {
  const { first = 0, next = 0 } = state.meta.audit?.run ?? {};
  if (first === next) return false;
  const key = keys.audit('run', next - 1);
  const row = state.get(key);
  if (row?.index !== index || row.operation !== ENQUEUE || row.about !== about) return false;
  if (!isSameJson(row.by ?? null, signature.by ?? null)) return false;
  state.put(key, { ...row, after: { runs: Number(row.after?.['runs']) + Number(after?.['runs']) } });
  return true;
}

export function addAuditNotes(applying: ApplyContext, notes: readonly AuditNote[]): Applied {
  for (const { isRefused, ...note } of notes) {
    if (isRefused === true) addRefusal(applying, note);
    else add(applying, 'change', note);
  }
  return { result: { type: 'noted' }, answer: { type: 'noted' } };
}

/** Enforces audit retention by cluster time. Called for every entry. */
export function dropOldAudit({ state, loggedMs }: ApplyContext): void {
  const { audit } = state.meta;
  if (audit === undefined) return;
  const keptSinceMs = retentionTimeMs({ state, loggedMs }) - (state.meta.settings.keepAuditMs ?? DEFAULT_KEEP_AUDIT_MS);
  for (const list of AUDIT_LISTS) {
    for (let dropped = 0; dropped < DROPPED_PER_ENTRY; dropped += 1) {
      const ends = state.meta.audit?.[list];
      if (ends === undefined || ends.first === ends.next) break;
      if (ends.sinceMs >= keptSinceMs) break;
      dropFirst(state, list, ends);
    }
  }
}

function dropFirst(state: State, list: AuditList, { first, next }: NonNullable<AuditCounts[AuditList]>): void {
  const key = keys.audit(list, first);
  const row = state.get(key);
  state.delete(key);
  if (row?.operation === 'delete') dropVersions(state, row.about, row.index);
  const following = first + 1 === next ? undefined : state.get(keys.audit(list, first + 1));
  count(state, { [list]: { first: first + 1, next, sinceMs: following?.atMs ?? 0 } });
}

/** Appends a row and returns its number. A full list drops its oldest row now, since an entry may add hundreds. */
function add({ state, index, loggedMs, signature }: ApplyContext, list: AuditList, done: AuditRecord): number {
  const full = state.meta.audit?.[list];
  if (full !== undefined && full.next - full.first >= AUDIT_MAX[list]) dropFirst(state, list, full);
  const { first, next, sinceMs } = state.meta.audit?.[list] ?? { first: 0, next: 0, sinceMs: loggedMs };
  state.create(keys.audit(list, next), { type: 'audit', index, atMs: loggedMs, ...signature, ...done });
  count(state, { [list]: { first, next: next + 1, sinceMs: first === next ? loggedMs : sinceMs } });
  return next;
}

/** Refusals beyond `REFUSALS_PER_MINUTE` share one summary row. */
function addRefusal(applying: ApplyContext, note: Omit<AuditNote, 'isRefused'>): void {
  const { state, loggedMs } = applying;
  const known = state.meta.audit?.minute;
  const minute =
    known === undefined || known.untilMs <= loggedMs ? { untilMs: loggedMs + MINUTE_MS, noted: 0, sum: null } : known;
  if (note.count === undefined && minute.noted < REFUSALS_PER_MINUTE) {
    add(applying, 'refusal', note);
    return count(state, { minute: { ...minute, noted: minute.noted + 1 } });
  }
  const { count: more = 1 } = note;
  const key = minute.sum === null ? undefined : keys.audit('refusal', minute.sum);
  const row = key === undefined ? undefined : state.get(key);
  if (key !== undefined && row !== undefined) return state.put(key, { ...row, count: (row.count ?? 0) + more });
  const { signature: _signature, ...unsigned } = applying;
  const sum = add({ ...unsigned, signature: {} }, 'refusal', { operation: '', about: '', count: more });
  count(state, { minute: { ...minute, sum } });
}

function count(state: State, change: AuditCounts): void {
  state.meta = { ...state.meta, audit: { ...state.meta.audit, ...change } };
}

// Job versions: an update or deletion keeps the previous definition. Versions are keyed by name, so a deleted job can
// be restored.
//
//   version/<name>/<n>   first ─── next ◄── the replaced definition        job/<uid>   the current version

export const VERSIONS_MAX = 50;

/** Returns the last entry that changed the job, ignoring puts that changed nothing. */
export function lastChangeOf({ made, modifiedIndex, openedMs, by }: JobRow): ChangeStamp {
  return made ?? { index: modifiedIndex, atMs: openedMs, ...(by === undefined ? {} : { by }) };
}

/** Stores the old version if `job` differs from it, and otherwise returns the `made` field to carry over. */
export function keepVersion(applying: ApplyContext, before: JobRow, job: Job): Pick<JobRow, 'made'> {
  if (isSameJson(shortJob(before.job), shortJob(job))) return { made: lastChangeOf(before) };
  addVersion(applying.state, before);
  return {};
}

/** Stores a deleted job's last version. The versions are dropped when the deletion's audit row expires. */
export function keepDeleted({ state, index, loggedMs, signature }: ApplyContext, before: JobRow): void {
  const status = statusRow(state, before.uid);
  const { nextMs, paused, streamCursor: cursor, streamLedger: ledger } = status;
  const owedRuns = status.openRuns + status.delayedRuns + status.failedRuns;
  const isDue = nextMs !== null && nextMs <= loggedMs;
  const statistics = keptStatisticsOf(state, before);
  const typePauses = activeTypePauses(status, loggedMs);
  addVersion(state, before, {
    index,
    atMs: loggedMs,
    ...signature,
    ...(isDue && { dueMs: nextMs }),
    ...(statistics && { statistics }),
    ...(paused !== null && !hasPauseEnded(paused, loggedMs) && { pause: paused }),
    ...(typePauses.length > 0 && { typePauses }),
    ...(cursor !== null && { stream: { cursor, ledger }, owedRuns }),
    ...(cursor === null && before.job.natsStream !== '' && { isStreamUnread: true }),
  });
}

function addVersion(state: State, before: JobRow, deleted?: DeletionStamp): void {
  const { name } = before.job;
  const { first, next } = state.get(keys.versions(name)) ?? { first: 1, next: 1 };
  const version = { type: 'version', ...lastChangeOf(before), job: shortJob(before.job) } as const;
  state.create(keys.version(name, next), deleted === undefined ? version : { ...version, deleted });
  const isFull = next - first >= VERSIONS_MAX;
  if (isFull) state.delete(keys.version(name, first));
  state.put(keys.versions(name), { type: 'versions', first: isFull ? first + 1 : first, next: next + 1 });
}

/** Drops the versions created up to `upToIndex`: at most `VERSIONS_MAX` rows. */
export function dropVersions(state: State, name: string, upToIndex: number): void {
  const row = state.get(keys.versions(name));
  if (row === undefined) return;
  let { first } = row;
  for (; first < row.next; first += 1) {
    const key = keys.version(name, first);
    if ((state.get(key)?.index ?? 0) > upToIndex) break;
    state.delete(key);
  }
  if (first === row.next) state.delete(keys.versions(name));
  else if (first > row.first) state.put(keys.versions(name), { ...row, first });
}
