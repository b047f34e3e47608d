/**
 * Restores a backup into a new cluster through log entries:
 *
 *   begin ──► rows … ──► end ──► the leader ends the backup's active runs ──► restored
 *             in key order       finish lost:restored, expire missed:restored
 *
 * Until then nothing runs and other changes are refused. An interrupted restore resumes after the last row received.
 * A row that exceeds a log entry arrives in parts (`row-parts.ts`).
 */

import type { Explanation } from '../../../base/errors.ts';
import { depthOfJson } from '../../../base/text/json-depth.ts';
import { restoreAgentRow } from '../agents/apply-agents.ts';
import { addAuditNotes } from '../audit/audit.ts';
import { type Applied, type ApplyContext, refused } from '../core/apply-context.ts';
import { restoreResponse } from '../core/response-expiry.ts';
import type { State } from '../core/state.ts';
import { convertMeta } from '../format-1/convert-rows.ts';
import { isOnlyInFormat1, OLD_TYPES, type OldRow } from '../format-1/old-rows.ts';
import { restoreOldRow } from '../format-1/restore-rows.ts';
import { AUDIT_LISTS } from '../model/audit-rows.ts';
import { FORMAT_2_LEVEL, hasFeature, migrationAt, type WrittenRow } from '../model/feature-level.ts';
import {
  isPartial,
  PARTIAL_BACKUP_MESSAGE,
  type RestoredRow,
  type RestoreStep,
  type Restoring,
  type RowPart,
} from '../model/meta-fields.ts';
import type { RecordRow, Records } from '../model/record-rows.ts';
import { readRow } from '../model/row-bytes.ts';
import { keys } from '../model/row-keys.ts';
import { ROW_KINDS } from '../model/row-kinds.ts';
import type { MetaRow } from '../model/rows.ts';
import { INDEX_GAP, idIndex, offsetForNow } from './id-index.ts';
import { nextCalendarVersion, subscribe } from './records.ts';
import { dropParts, isPartInOrder, joinRow, stagePart } from './row-parts.ts';

const KINDS = Object.values(ROW_KINDS);
const KNOWN_TYPES = new Set<string>([...KINDS.map(({ type }) => type), ...OLD_TYPES]);
/** By type, because format 1 has other keys. */
const COPIED_TYPES = new Set(
  KINDS.filter(({ backup }) => backup === 'copied' || backup === 'jobs-only').map(({ type }) => type),
);

/** For each cluster-wide field: whether a restore takes the backup's value or keeps this cluster's own. */
const META: Readonly<Record<keyof MetaRow, 'backup' | 'own'>> = {
  type: 'own',
  appliedIndex: 'own',
  appliedTerm: 'own',
  loggedMs: 'own',
  jumps: 'own',
  gaps: 'own',
  featureLevel: 'own',
  featureVersion: 'own',
  cluster: 'own',
  settings: 'backup',
  jobs: 'backup',
  namesIndex: 'own',
  waits: 'backup',
  lanes: 'backup',
  lateFinishes: 'backup',
  requests: 'own',
  refusals: 'own',
  requestOldest: 'own',
  requestNewest: 'own',
  orphans: 'backup',
  later: 'backup',
  scheduledQueues: 'backup',
  zoneVersion: 'backup',
  quarantined: 'backup',
  purging: 'backup',
  applyFailedMs: 'own',
  shortage: 'own',
  pinnedPayloadBytes: 'backup',
  payloadShortage: 'own',
  pauses: 'backup',
  limits: 'backup',
  goneLimits: 'backup',
  wishes: 'own',
  messages: 'own',
  records: 'own',
  agents: 'own',
  isMigrating: 'backup',
  calendarsChanged: 'own',
  calendarsPlanned: 'own',
  calendarJobs: 'backup',
  subjectsIndex: 'backup',
  audit: 'backup',
  statistics: 'backup',
  indexOffset: 'own',
  ledTerm: 'own',
  restoring: 'own',
  restored: 'own',
  mergedBackupMs: 'own',
  formerClusters: 'own',
};

export const RESTORING_MESSAGE =
  'a backup is being restored, and the cluster changes and runs nothing until that is done';

const UNCONVERTED_MESSAGE =
  'the backup is in data format 1, which the servers no longer convert: restore it into a new cluster with the command line of this version';

const MISLABELLED_MESSAGE =
  'the backup was taken during the switch to data format 2: restore it into a new cluster with the command line of this version';

const MISSING_PARTS_MESSAGE = 'parts of a large row are missing: run the restore again to resume it';

/** Far more than a request may have, and less than what overflows the stack when a row is copied between threads. */
const ROW_DEPTH_MAX = 1_000;

/** Returns the row, or why it cannot be stored. */
export function parseBackupRow(text: string): WrittenRow | string {
  if (text.length > ROW_DEPTH_MAX && depthOfJson(text) > ROW_DEPTH_MAX)
    return `is nested deeper than ${ROW_DEPTH_MAX} levels`;
  const unsupported = 'is not a row that this version supports';
  try {
    const written: WrittenRow = JSON.parse(text);
    return KNOWN_TYPES.has(readRow(written).type) ? written : unsupported;
  } catch {
    return unsupported;
  }
}

/**
 * Returns why the step is refused if it belongs to an unconverted backup. Below level 18, the command line of 0.17 may send
 * those, and `../format-1/` converts their rows. That folder goes with this gate.
 */
export function whyUnconverted(state: State, step: RestoreStep): string | undefined {
  if (!hasFeature(state, 'converted-backups') || step.step === 'end') return undefined;
  const isUnconverted =
    step.step === 'begin'
      ? step.level < FORMAT_2_LEVEL
      : state.meta.restoring?.isFormat1 === true || (step.step === 'rows' && hasFormat1Rows(step.rows));
  return isUnconverted ? UNCONVERTED_MESSAGE : undefined;
}

function hasFormat1Rows(rows: readonly RestoredRow[]): boolean {
  return rows.some(([key, [, row]]) => isOnlyInFormat1(key, row));
}

export function restore(applying: ApplyContext, command: RestoreStep): Applied {
  const { state } = applying;
  const unconverted = whyUnconverted(state, command);
  if (unconverted !== undefined) return refused('conflict', unconverted);
  const { backup } = command;
  const { restoring, restored } = state.meta;
  if (restoring === undefined && restored?.backup === backup && command.step !== 'begin') return progress(state);
  if (restoring === undefined && command.step !== 'begin')
    return refused('conflict', 'no backup is being restored here');
  const isUntouched = restoring?.rows === 0 && isPartial(state.meta);
  if (restoring !== undefined && restoring.backup !== backup && !(isUntouched && command.step === 'begin'))
    return refused('conflict', 'another backup was being restored here: go on with that file, or take a new cluster');
  switch (command.step) {
    case 'begin': {
      const isNew = restoring?.backup !== backup;
      const refusal = isNew ? refusalOf(state, command) : undefined;
      if (refusal !== undefined) return refused('conflict', refusal);
      const keepsWaiting = command.keepsWaiting === true;
      if (!isNew && keepsWaiting !== (restoring.keepsWaiting === true))
        return refused(
          'conflict',
          `this restore started ${keepsWaiting ? 'without' : 'with'} --keep-waiting: resume it the same way, or use a new cluster`,
        );
      dropParts(state);
      if (isNew) startRestore(state, backup, command.level, keepsWaiting);
      break;
    }
    case 'rows':
      if (restoring?.parts === undefined) return restoreRows(applying, command);
      if (command.rows.some(([key]) => key > restoring.after)) return refused('conflict', MISSING_PARTS_MESSAGE);
      break;
    case 'part':
      return restorePart(applying, restoring as Restoring, command);
    case 'end':
      if (restoring?.parts !== undefined) return refused('conflict', MISSING_PARTS_MESSAGE);
      if (restoring?.isComplete === true) break;
      state.meta = { ...state.meta, restoring: { ...(restoring as Restoring), isComplete: true } };
      addAuditNotes(applying, [{ operation: 'restore', about: backup }]);
      applying.events.push({ type: 'restore-complete' });
  }
  return progress(state);
}

function restoreRows(applying: ApplyContext, command: { readonly rows: readonly RestoredRow[] }): Applied {
  const { state } = applying;
  const { restoring } = state.meta;
  if (command.rows.some(isOfPartialState)) return refused('conflict', PARTIAL_BACKUP_MESSAGE);
  if (restoring?.isFormat1 !== true && hasFormat1Rows(command.rows)) return refused('conflict', MISLABELLED_MESSAGE);
  dropParts(state);
  for (const row of command.rows) restoreRow(applying, row);
  return progress(state);
}

function restorePart(applying: ApplyContext, restoring: Restoring, part: RowPart): Applied {
  const { state } = applying;
  const { key, index, count } = part;
  if (restoring.isComplete === true || key <= restoring.after) return progress(state);
  if (!isPartInOrder(restoring, part)) return refused('conflict', MISSING_PARTS_MESSAGE);
  if (index < count - 1) {
    stagePart(state, restoring, part);
    return progress(state);
  }
  const written = parseBackupRow(joinRow(state, part));
  if (typeof written === 'string') return refused('invalid', `the row ${JSON.stringify(key)} ${written}`);
  return restoreRows(applying, { rows: [[key, written]] });
}

function isOfPartialState([key, written]: RestoredRow): boolean {
  return key === keys.meta && isPartial(readRow<MetaRow>(written));
}

function startRestore(state: State, backup: string, level: number, keepsWaiting: boolean): void {
  const { audit, ...meta } = state.meta;
  // Delete this cluster's audit rows, because the backup's use the same keys.
  for (const list of AUDIT_LISTS) {
    const { first, next } = audit?.[list] ?? { first: 0, next: 0 };
    for (let number = first; number < next; number += 1) state.delete(keys.audit(list, number));
  }
  state.meta = {
    ...meta,
    restoring: {
      backup,
      after: '',
      rows: 0,
      ...(level < FORMAT_2_LEVEL && { isFormat1: true }),
      ...(keepsWaiting && { keepsWaiting }),
    },
  };
}

function refusalOf(
  { meta }: State,
  { backup, level, version }: Extract<RestoreStep, { step: 'begin' }>,
): string | Explanation | undefined {
  if (meta.restored?.backup === backup) return 'the cluster was restored from this backup already';
  // Uids of earlier jobs could collide with the backup's, and their rows may remain.
  if (meta.jobs > 0 || meta.namesIndex > 0)
    return {
      reason: 'cluster-not-new',
      message: `the cluster has ${meta.jobs > 0 ? '' : 'had '}jobs, and a whole backup goes into a new one only; --jobs-only adds jobs to this one`,
    };
  if (level <= meta.featureLevel) return undefined;
  return `the backup was made at feature level ${level}, and this cluster works at level ${meta.featureLevel}: it takes carillon ${version} or a newer one on all servers`;
}

function progress({ meta }: State): Applied {
  const { after = '', rows = 0 } = meta.restoring ?? {};
  const result = { type: 'restore', progress: { after, rows, isDone: meta.restoring === undefined } } as const;
  return { result, answer: result };
}

function restoreRow(applying: ApplyContext, [key, written]: RestoredRow): void {
  const { state } = applying;
  const { restoring } = state.meta;
  if (restoring === undefined || restoring.isComplete === true || key <= restoring.after) return;
  const row = readRow(written);
  const { isFormat1 = false } = restoring;
  if (row.type === 'meta') restoreMeta(applying, isFormat1 ? convertMeta({ state, events: [] }, row) : row);
  else if (row.type === 'record') restoreRecord(applying, key, row);
  else if (row.type === 'request') restoreResponse(applying, key, row);
  else if (row.type === 'agent' || row.type === 'join-token' || row.type === 'revoked-agents')
    restoreAgentRow(applying, row);
  else if (COPIED_TYPES.has(row.type) && isFormat1) restoreOldRow(state, key, row as OldRow);
  else if (COPIED_TYPES.has(row.type)) state.put(key, row);
  state.meta = { ...state.meta, restoring: { ...restoring, after: key, rows: restoring.rows + 1 } };
}

function restoreMeta({ state }: ApplyContext, backup: MetaRow): void {
  const { meta } = state;
  const taken = Object.fromEntries(
    Object.entries(backup).filter(([field]) => META[field as keyof MetaRow] === 'backup'),
  ) as Partial<MetaRow>;
  // Cluster time must not precede any row of the backup.
  const loggedMs = Math.max(meta.loggedMs, backup.loggedMs);
  const own = offsetForNow(meta, loggedMs);
  const indexOffset = Math.max(own, idIndex(backup) + INDEX_GAP - meta.appliedIndex);
  state.meta = { ...meta, ...taken, ...migrationAt(backup, meta.featureLevel), loggedMs, indexOffset };
}

/** A record never replaces an existing one, since an admin may be using that token. */
function restoreRecord(applying: ApplyContext, key: string, row: RecordRow): void {
  const { state, index } = applying;
  if (state.has(key)) return;
  state.put(key, row);
  const [kind = ''] = key.split('/');
  if (kind === 'receiver') subscribe(applying, row.name, row.value as Records['receiver']);
  const { records } = state.meta;
  const count = (records as Readonly<Record<string, number>> | undefined)?.[kind] ?? 0;
  state.meta = { ...state.meta, records: { ...records, [kind]: count + 1, index } };
}

/** Finishes a restore once its active runs have ended. Scheduled times up to `untilMs` have unknown outcomes. */
export function endRestore({ state, index, loggedMs, events }: ApplyContext): void {
  const { restoring, ...meta } = state.meta;
  if (restoring?.isComplete !== true) return;
  // A calendar of this cluster may have replaced one that a job was planned with.
  // The backup may also have caught schedules before they followed an edit of their queue.
  const mayInherit = (meta.scheduledQueues ?? 0) > 0;
  const calendars =
    meta.records?.calendar === undefined && !mayInherit
      ? {}
      : { calendarsChanged: nextCalendarVersion(meta, loggedMs) };
  const subjects = meta.subjectsIndex === undefined ? {} : { subjectsIndex: index };
  const { backup, keepsWaiting } = restoring;
  const restored = { backup, untilMs: loggedMs, ...(keepsWaiting && { keepsWaiting }) };
  state.meta = { ...meta, ...calendars, ...subjects, namesIndex: index, restored };
  if (keepsWaiting === true) holdAllJobs(state, loggedMs);
  events.push({ type: 'restored' });
}

/** Replaces any pause of all jobs that the backup has. */
function holdAllJobs(state: State, sinceMs: number): void {
  const reason = 'restored with --keep-waiting: some waiting runs may have run already';
  const hold = { label: null, sinceMs, untilMs: null, reason, isHolding: true };
  state.meta = { ...state.meta, pauses: [...state.pauses.filter(({ label }) => label !== null), hold] };
}

export interface Recovery {
  /** Identifies the state from which the new cluster starts. */
  readonly backup: string;
  readonly term: number;
  /** This build's feature level and version. */
  readonly level: number;
  readonly version: string;
  readonly nowMs: number;
  /** The server's old and new node ids. */
  readonly oldNode: string;
  readonly node: string;
  /** No entry was lost, so no active run or scheduled time has an unknown outcome. */
  readonly keepsRuns?: boolean;
}

/** Turns one server's state into that of a new cluster, like a completed restore. Takes the place of a log entry. */
export function beginRecovery(
  state: State,
  { backup, term, level, version, nowMs, oldNode, node, keepsRuns }: Recovery,
): void {
  const { meta } = state;
  const row = state.get(keys.node(oldNode));
  if (row !== undefined) {
    state.delete(keys.node(oldNode));
    state.put(keys.node(node), { ...row, node });
  }
  state.meta = {
    ...meta,
    // Joining servers run this build or a newer one.
    ...(level > meta.featureLevel ? { featureLevel: level, featureVersion: version } : {}),
    ...migrationAt(meta, level),
    appliedIndex: meta.appliedIndex + 1,
    appliedTerm: term,
    indexOffset: offsetForNow({ ...meta, indexOffset: (meta.indexOffset ?? 0) + INDEX_GAP }, nowMs),
    ...(keepsRuns === true
      ? { restored: { ...meta.restored, backup, untilMs: meta.restored?.untilMs ?? 0 } }
      : { restoring: { backup, after: '', rows: 0, isComplete: true } }),
  };
}

export function isRestoring({ meta }: Pick<State, 'meta'>): boolean {
  return meta.restoring !== undefined;
}
