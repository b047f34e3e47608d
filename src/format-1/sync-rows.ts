/**
 * Makes the new state agree with the old one, key by key. The old state may change meanwhile, so whenever a new row is
 * built from several old ones, a change to any of them must build it again (`ownersOf`). The result is then the same
 * as that of one pass over the final rows.
 */
import { type ExecutionIdParts, parseExecutionId, partsOfRun } from '../jobs/ids.ts';
import { findStatus, type Writing } from '../scheduler/state/core/apply-context.ts';
import { deleteRun, storeRun, storeTargetWait } from '../scheduler/state/core/run-store.ts';
import {
  convertMeta,
  DERIVED,
  reserveStatus,
  storeOldRow,
  uidInKey,
} from '../scheduler/state/format-1/convert-rows.ts';
import {
  asQueued,
  convertAttempt,
  convertRun,
  convertWait,
  ordinalOfWait,
  withWait,
} from '../scheduler/state/format-1/convert-runs.ts';
import {
  type OldRow,
  type OldRun,
  type OldStatus,
  type OldWait,
  prefixOf,
} from '../scheduler/state/format-1/old-rows.ts';
import { afterPrefix, type KeyOfKind, keys } from '../scheduler/state/model/row-keys.ts';
import type { ExecutionRow } from '../scheduler/state/model/rows.ts';
import { isFannedOut, numberOfAttempt, type RunRow } from '../scheduler/state/model/run-row.ts';

export interface Syncing extends Writing {
  /** Reads the old state as it is now. */
  readonly read: <Row extends OldRow>(key: string) => Row | undefined;
}

/** Returns the keys to pass to `syncRow` after a change to this one. The caller adds the `open/` rows of a `held/` row. */
export function ownersOf(key: string): readonly string[] {
  const [prefix = '', first = '', run, ordinal] = key.split('/');
  if (prefix === 'wait') return [keys.run(...partsOfRun(first))];
  if (prefix === 'execution' && Number(ordinal) === 0) return [`run/${first}/${run}`];
  return DERIVED.has(prefix) ? [] : [key];
}

/** `old` is undefined if the row has been deleted. */
export function syncRow(syncing: Syncing, key: string, old: OldRow | undefined): void {
  const { state, read } = syncing;
  if (prefixOf(key) === 'run') syncRun(syncing, key as KeyOfKind<'run'>, old as OldRun | undefined);
  else if (old?.type === 'meta') state.meta = convertMeta(syncing, old);
  else if (old?.type === 'open') storeOldRow(syncing, key, read(keys.held(attemptOfOpen(key).run)) && old);
  else storeOldRow(syncing, key, old);
  if (old?.type !== 'status') return;
  const uid = uidInKey(key);
  const before = findStatus(state, uid)?.queued ?? null;
  for (const run of before === old.queued ? [] : [before, old.queued])
    if (run !== null) syncRun(syncing, keys.run(uid, run), read(keys.run(uid, run)));
}

function syncRun(syncing: Syncing, key: KeyOfKind<'run'>, old: OldRun | undefined): void {
  const { state, read } = syncing;
  const before = state.get(key);
  if (before !== undefined) removeFurtherRows(syncing, before);
  if (old === undefined) return before && deleteRun(syncing, before.id);
  const [uid] = partsOfRun(old.id);
  if (!state.has(keys.status(uid)) && read(keys.status(uid)) !== undefined) reserveStatus(state, uid);
  const run = withOwnWait(syncing, convertRun(old, storeEarlierAttempts(syncing, old)));
  storeRun(syncing, run);
  for (let ordinal = 0; isFannedOut(run) && ordinal < run.targets; ordinal += 1) {
    const wait = read<OldWait>(keys.wait(run.id, ordinal));
    if (wait !== undefined) storeTargetWait(syncing, run, ordinal, convertWait(wait));
  }
}

function withOwnWait({ read }: Syncing, run: RunRow): RunRow {
  const ordinal = ordinalOfWait(run);
  const wait = ordinal === undefined ? undefined : read<OldWait>(keys.wait(run.id, ordinal));
  if (wait !== undefined) return withWait(run, wait);
  const [uid, key] = partsOfRun(run.id);
  return ordinal === null && read<OldStatus>(keys.status(uid))?.queued === key ? asQueued(run) : run;
}

/** Stores the attempts of the first target, except the latest, which it returns. */
function storeEarlierAttempts(syncing: Syncing, { id, targets, attempts }: OldRun): ExecutionRow | undefined {
  let latest: ExecutionRow | undefined;
  for (let attempt = 1; targets > 0 && attempt <= attempts; attempt += 1) {
    const old = syncing.read<ExecutionRow>(keys.execution(...partsOfRun(id), 0, attempt));
    if (old === undefined) break;
    if (latest !== undefined) syncing.state.put(keys.execution(...partsOfRun(id), 0, attempt - 1), latest);
    latest = convertAttempt(old);
  }
  return latest;
}

function removeFurtherRows(syncing: Syncing, run: RunRow): void {
  const { state } = syncing;
  for (let attempt = 1; run.attempt !== undefined && attempt < numberOfAttempt(run.attempt); attempt += 1)
    state.delete(keys.execution(...partsOfRun(run.id), 0, attempt));
  for (let ordinal = 0; isFannedOut(run) && ordinal < run.targets; ordinal += 1)
    if (state.has(keys.wait(run.id, ordinal))) storeTargetWait(syncing, run, ordinal, undefined);
}

function attemptOfOpen(key: string): ExecutionIdParts {
  return parseExecutionId(afterPrefix(key)) as ExecutionIdParts;
}
